package vfs

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
)

// ErrLocked means that the file is already locked. errors.Is also matches it with the
// system's EWOULDBLOCK, for callers that do not know this package.
var ErrLocked error = lockedError{}

type lockedError struct{}

func (lockedError) Error() string { return "another process holds the lock" }

func (lockedError) Is(target error) bool { return target == syscall.EWOULDBLOCK }

// IsShortage reports whether an operation failed because something ran out that may
// become available again: disk space, quota, inodes, descriptors or memory.
//
// A write may then be repeated. An fsync may not, because the kernel may have dropped the
// data that it could not write. The exception is an fsync that never began: see
// MayRepeatSync.
func IsShortage(err error) bool {
	return IsNotOpened(err) || IsFull(err) || errors.Is(err, syscall.ENOMEM)
}

// IsFull reports whether an operation failed for lack of disk space, quota or inodes.
func IsFull(err error) bool { return isAny(err, syscall.ENOSPC, syscall.EDQUOT) }

// IsNotOpened reports whether a file could not be opened because the process or the
// machine was out of descriptors or memory. Nothing was done to the file yet, so it is
// safe to try again.
func IsNotOpened(err error) bool {
	if err == nil {
		return false // called after every sync, and path below costs an allocation
	}
	var path *fs.PathError
	return isAny(err, syscall.EMFILE, syscall.ENFILE) ||
		errors.Is(err, syscall.ENOMEM) && errors.As(err, &path) && path.Op == "open"
}

func isAny(err error, targets ...syscall.Errno) bool {
	return slices.ContainsFunc(targets, func(t syscall.Errno) bool { return errors.Is(err, t) })
}

// BeforeSync is for the error of a write that had to come before an fsync, which has therefore not
// begun.
func BeforeSync(err error) error { return beforeSyncError{err} }

type beforeSyncError struct{ error }

func (e beforeSyncError) Unwrap() error { return e.error }

// MayRepeatSync reports whether an fsync never began because something ran out: its file could
// not be opened, or a write before it found no room.
func MayRepeatSync(err error) bool {
	return err != nil && (IsNotOpened(err) || IsShortage(err) && errors.As(err, new(beforeSyncError)))
}

// Final is for the error of a step that must not be repeated, such as an fsync. The result
// does not count as a shortage, unless the step never began (MayRepeatSync).
func Final(err error) error {
	if !IsShortage(err) || MayRepeatSync(err) {
		return err
	}
	return errors.New(err.Error())
}
