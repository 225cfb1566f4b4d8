// Package sharepartition decides who gets which records of one partition in a share group, and keeps
// share sessions (KIP-932; SharePartition and ShareSessionCache of Apache Kafka 4.4).
//
// A Queue is a sorted slice of runs without gaps, from the first unfinished offset to the last one that
// was delivered. The inputs are batch headers, acknowledgements, the end of a session, the log's start,
// the results of writes and of dead letters, and the time. After each, the caller asks for the outputs:
// NextWrite, NextLetters and NextDeadline.
//
// Invariants:
//   - An offset has at most one holder.
//   - An acknowledgement is settled only when the write that has it is stored. A write is never taken
//     back, because it may have been stored although it seemed to fail; the caller repeats it.
//   - A run whose write is pending cannot be acquired, and has no lock that could expire.
//   - The start of a queue is stored before its first delivery.
//   - An offset is finished only if it was accepted, has no record to deliver, or is counted in the notes
//     as given up or expired. With dead letters it is given up only after its letter is written. Its
//     rejection is settled before that only if it is stored as archiving, so that the next leader writes the letter.
//   - A finished offset stays finished for a new leader only if its log has the same record there. The leader epochs
//     of the two logs tell that, except at offsets that one of them had deleted.
//   - Only unfinished records count against the limit of locks, so one slow record stops nothing.
//
// The package has no clock, lock or I/O.
package sharepartition
