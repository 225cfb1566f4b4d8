// Package diskwatch notices disks that are full, that hang or that stay slow, and keeps the space that it
// takes to free a full one.
//
// Neither trouble is an error of one operation that somebody could report. On a full disk many
// writes fail, each for its own caller, and all are tried again. A call that hangs fails
// nowhere. So FS passes every operation on to another vfs.FS, and remembers for each data
// directory which calls are running and whether a write was refused for lack of space.
// Once a second Run looks at that. It logs when a trouble begins and when it ends, and Err
// returns it to the readiness probe. A Share keeps a disk that hangs from holding the memory of all requests.
//
// Deleting a topic is a write too. Two things keep space for it:
//   - The logs ask Admit before they take records, and it refuses below a limit (space.go).
//   - Other programs do not ask. So a file holds some space back, and the first refused write
//     frees it (reserve.go).
//
// A full disk counts as full until it takes the reserve and probeBytes again. Nobody else may write
// meanwhile: a broker that is not ready may get no requests.
//
// Locks: Disk.mu guards the state of one data directory. It is never held during I/O.
// Disk.reserveMu comes before it, and is held while the reserve file is made or removed. Nothing is locked or
// called under lane.mu.
//
// The reserve is allocated after the start, and never written. Once it is freed it still counts as taken, or
// producers would use it up. Free space is what df shows as available. While a directory is short of it, retention
// runs every second, and deleted segments leave the disk at once.
package diskwatch
