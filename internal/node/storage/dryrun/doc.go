// Package dryrun is a file system that reads the machine's disks and keeps every change in memory. "tidemark server
// --check" runs the real steps of a start on it, so the check refuses what the start would refuse.
//
// Invariants:
//   - Files on the disk are opened only for reading. Nothing is created, changed, removed or locked there.
//   - A change fails if the disk would refuse it to this user, or if the disk is mounted read-only.
//   - No file has a descriptor, and no result of Stat has system data, so no caller can reach the disk around this package.
//   - At most MaxChangedBytes are kept.
//
// Locks: FS.mu guards the tree and the contents of all files.
package dryrun
