// Package errfs wraps a vfs.FS so that a test can observe every operation and make any of
// them fail. "An I/O error at operation i, for all i" and "a power cut after operation i,
// for all i" (fault scenarios D19 and D20) each become a loop.
//
// Every operation of FS and File gets a number, in the order of arrival. An operation
// that fails does nothing, with two exceptions: a write can stop halfway, and Close
// always closes the file. No lock is held while a hook runs, so hooks may call the
// wrapped file system.
package errfs
