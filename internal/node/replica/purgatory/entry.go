package purgatory

import (
	"sync/atomic"
	"time"
)

// States of an entry. The goroutine that moves an entry to stateDone calls Finish, and
// no other does:
//
//	state              event                 new state   what happens
//	idle               Complete              checking    the caller runs Ready
//	checking           Complete              recheck     nothing yet
//	checking, recheck  deadline, Close       ending      nothing yet
//	idle               deadline, Close       done        the caller calls Finish
//	any but idle       Ready returns true    done        Finish(Completed)
//	checking           Ready returns false   idle        the entry waits on
//	recheck            Ready returns false   checking    Ready runs again
//	ending             Ready returns false   done        Finish, for the reason in the state
//
// The last four rows are steps of the one goroutine that runs Ready. Others that arrive
// meanwhile only leave it a note in the state, so nobody waits for a slow Ready.
//
// The recheck is necessary. Suppose Complete simply returned when another goroutine is
// in Ready. That goroutine may have read the partition just before the change. It would
// find the operation not ready, and nobody would check again: a Fetch would wait until
// its deadline although its records are there.
//
// stateEnding must be the last state. An entry that is ending has the state stateEnding
// plus the Reason.
const (
	stateIdle     int32 = iota
	stateChecking       // a goroutine is running Ready
	stateRecheck        // that goroutine must run Ready again
	stateDone
	stateEnding
)

// entry is an operation in the purgatory.
type entry[K comparable] struct {
	op       Operation
	state    atomic.Int32
	parked   atomic.Bool // counted in Purgatory.waiting
	watches  []watcher[K]
	one      [1]watcher[K] // backs watches if there is one key; saves an allocation
	deadline time.Duration // in the time of timerHeap.now

	heapIndex int // guarded by the timer's mu; -1 when not in the heap
}

func (e *entry[K]) done() bool { return e.state.Load() == stateDone }

func (e *entry[K]) changed(key int) {
	if op, ok := e.op.(Incremental); ok {
		op.Changed(key)
	}
}

// beginCheck reports whether the caller must run Ready. If another goroutine is running
// it, beginCheck tells that one to run it again.
func (e *entry[K]) beginCheck() bool {
	for {
		switch e.state.Load() {
		case stateIdle:
			if e.state.CompareAndSwap(stateIdle, stateChecking) {
				return true
			}
		case stateChecking:
			if e.state.CompareAndSwap(stateChecking, stateRecheck) {
				return false
			}
		default:
			return false
		}
	}
}

// Results of endCheck.
const (
	checkIdle  = iota // nothing more to do
	checkAgain        // run Ready again
	checkEnded        // finish the entry for the reason returned
)

// endCheck is called by the goroutine that ran Ready, if Ready returned false.
func (e *entry[K]) endCheck() (next int, why Reason) {
	for {
		switch s := e.state.Load(); {
		case s == stateChecking:
			if e.state.CompareAndSwap(stateChecking, stateIdle) {
				return checkIdle, 0
			}
		case s == stateRecheck:
			if e.state.CompareAndSwap(stateRecheck, stateChecking) {
				return checkAgain, 0
			}
		default:
			e.state.Store(stateDone)
			return checkEnded, Reason(s - stateEnding)
		}
	}
}

// beginEnd reports whether the caller must finish e. If a goroutine is running Ready,
// that one finishes e: as completed if Ready returns true, and otherwise for the reason
// why.
func (e *entry[K]) beginEnd(why Reason) bool {
	for {
		switch s := e.state.Load(); s {
		case stateIdle:
			if e.state.CompareAndSwap(stateIdle, stateDone) {
				return true
			}
		case stateChecking, stateRecheck:
			if e.state.CompareAndSwap(s, stateEnding+int32(why)) {
				return false
			}
		default:
			return false
		}
	}
}
