// Package vfs is the interface between storage and the operating system.
//
// Everything that storage does to a disk goes through FS and File, so that tests can cut
// the power after any operation, make any operation fail, or fill the disk. OS returns
// the real file system, NewMem one in memory that can lose power, and errfs.Wrap injects
// errors.
//
// Invariants:
//
//   - Bytes written to a file are durable only after File.Sync.
//   - A created, renamed or removed name is durable only after SyncDir of its directory.
//
// All implementations are safe for concurrent use.
package vfs
