package diskwatch

import (
	"fmt"
	"sync/atomic"
	"time"
)

// refusesAfter is how long a write must have run until a disk that has its share refuses requests. It is less than
// hangsAfter, because the requests for all other disks may be waiting for that memory.
const refusesAfter = 2 * time.Second

// Share limits the memory of the requests that are being appended to one disk.
//
// A request keeps its memory until its append returns, and nothing can take it out of a system call. So the requests
// for a disk that hangs would soon have all memory, and stop the other disks too. Those beyond the share therefore wait
// outside the kernel, where they can give up. A disk that is only busy refuses none.
type Share struct {
	disk       *Disk
	limitBytes int64
	heldBytes  atomic.Int64
	// room wakes one request that waits. That one wakes the next, if it has left room.
	room chan struct{}
}

// Shares divides the memory of all requests among some watched directories, and returns the shares by directory. A
// single directory needs none.
func (f *FS) Shares(dirs []string, requestMemoryBytes int64) map[string]*Share {
	if len(dirs) < 2 {
		return nil
	}
	shares := map[string]*Share{}
	for _, dir := range dirs {
		// A request's buffer may be twice as large as the request.
		shares[dir] = &Share{disk: f.named[dir], limitBytes: max(1, requestMemoryBytes/2/int64(len(dirs))), room: make(chan struct{}, 1)}
	}
	return shares
}

// Hold waits until the share is not used up, and adds sizeBytes to it. So one request may exceed it, and a large one
// waits no longer than a small one. Hold returns an error instead if the disk is stuck.
func (s *Share) Hold(sizeBytes int64) error {
	if s.tryHold(sizeBytes) {
		return nil
	}
	stuck := time.NewTimer(refusesAfter)
	defer stuck.Stop()
	for !s.tryHold(sizeBytes) {
		slow := s.disk.slowest()
		left := refusesAfter - slow.waited()
		if left <= 0 {
			return fmt.Errorf("requests of %d bytes wait for the disk of %s already: %s", s.heldBytes.Load(), s.disk.Path, slow.describe())
		}
		stuck.Reset(left)
		select {
		case <-s.room:
		case <-stuck.C:
		}
	}
	s.offerRoom()
	return nil
}

func (s *Share) tryHold(sizeBytes int64) bool {
	for held := s.heldBytes.Load(); held < s.limitBytes; held = s.heldBytes.Load() {
		if s.heldBytes.CompareAndSwap(held, held+sizeBytes) {
			return true
		}
	}
	return false
}

func (s *Share) offerRoom() {
	if s.heldBytes.Load() >= s.limitBytes {
		return
	}
	select {
	case s.room <- struct{}{}:
	default:
	}
}

// Release gives back what Hold has added.
func (s *Share) Release(sizeBytes int64) {
	s.heldBytes.Add(-sizeBytes)
	s.offerRoom()
}
