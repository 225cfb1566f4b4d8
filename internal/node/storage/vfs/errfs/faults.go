package errfs

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
)

// Match selects operations. A nil Match selects all.
type Match func(Op) bool

// Kinds matches operations of the given kinds.
func Kinds(kinds ...Kind) Match { return func(op Op) bool { return slices.Contains(kinds, op.Kind) } }

// Changing matches operations that change the disk.
func Changing(op Op) bool { return op.Kind.Changes() }

// PathSuffix matches operations on paths with the given suffix.
func PathSuffix(suffix string) Match {
	return func(op Op) bool { return strings.HasSuffix(op.Path, suffix) }
}

// All matches operations that all of ms match.
func All(ms ...Match) Match {
	return func(op Op) bool {
		return !slices.ContainsFunc(ms, func(m Match) bool { return !m(op) })
	}
}

// FailNth returns a Before hook that fails only the n-th matching operation, counted from
// 0, with err.
func FailNth(n int64, err error, match Match) func(Op) *Fault {
	var seen atomic.Int64
	return func(op Op) *Fault {
		if (match == nil || match(op)) && seen.Add(1)-1 == n {
			return &Fault{Err: err}
		}
		return nil
	}
}

// FailFrom returns a Before hook that fails the n-th matching operation, counted from 0,
// and all later ones.
func FailFrom(n int64, err error, match Match) func(Op) *Fault {
	var seen atomic.Int64
	return func(op Op) *Fault {
		if (match == nil || match(op)) && seen.Add(1)-1 >= n {
			return &Fault{Err: err}
		}
		return nil
	}
}

// Switch is a Before hook that a test can turn on and off, for example to fill a disk and
// free space again.
type Switch struct {
	mu    sync.Mutex
	match Match
	fault *Fault
}

// NoSpace returns a switch for a full disk. It is off at first. When on, operations that
// need space fail with ENOSPC, and writes stop halfway.
func NoSpace() *Switch { return &Switch{match: Kinds(Create, Write, MkdirAll)} }

// On makes matching operations fail with err. If match is nil, the switch keeps its own.
func (s *Switch) On(err error, match Match) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if match != nil {
		s.match = match
	}
	s.fault = &Fault{Err: err}
}

// Fill turns the switch on with ENOSPC.
func (s *Switch) Fill() { s.On(syscall.ENOSPC, nil) }

// Off turns the switch off.
func (s *Switch) Off() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = nil
}

// Before is the hook to put into Hooks.
func (s *Switch) Before(op Op) *Fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fault == nil || (s.match != nil && !s.match(op)) {
		return nil
	}
	f := *s.fault
	if op.Kind == Write {
		f.ShortBytes = op.SizeBytes / 2
	}
	return &f
}
