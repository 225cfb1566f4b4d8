// Package sharestate is the core of the share coordinator: it keeps the state of queues in one partition
// of __share_group_state (KIP-932; ShareCoordinatorShard of Apache Kafka 4.4).
//
// A queue's state is a snapshot followed by updates. The topic is not compacted. Instead the log start
// follows the oldest snapshot that is still needed.
//
// Invariants:
//   - Only Replay changes the state.
//   - A write counts only with the state epoch of the last initialization, and with a leader epoch that is
//     not below that of the last read.
//   - Writes may be repeated and may arrive late. Neither lowers the start offset, a delivery count or a
//     state. The exception is a write that replaces the state, which counts only once.
//   - A replay from Needed on gives the same state as one from the beginning.
package sharestate
