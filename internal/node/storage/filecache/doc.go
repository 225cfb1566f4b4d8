// Package filecache limits how many files storage keeps open.
//
// A broker has tens of thousands of segment and index files, and most are idle. A Slot
// stands for one such file and opens it when needed. The Cache closes the files that were
// not used for longest when there are too many. A Handle is a counted reference to an
// open file. It stays valid until Release, even if the file is evicted, renamed or
// removed meanwhile. A Handle can hold small appends in memory, and write them in one piece.
//
// Invariants:
//
//   - A Slot has at most one open file.
//   - A file is evicted only if nobody holds a Handle. So keep a Handle from a write
//     until its fsync: after closing and reopening the file, fsync may not report a
//     failed write.
//   - The limit is soft. Files with a Handle may exceed it.
//
// Take Cache.mu before Slot.mu. Neither is held while a file is read, written or fsynced.
// Slot.mu is held while a file is opened. The lock of what is held is a leaf, and is
// held while that is written.
package filecache
