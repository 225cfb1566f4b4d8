package allocs

import (
	"sync"
	"testing"
)

const mib = 1 << 20

var kept []byte // so that the compiler allocates on the heap

func TestWhatAnotherGoroutineAllocatesDoesNotCount(t *testing.T) {
	calls := 0
	got := Bytes(2*mib, func() {
		kept = make([]byte, mib)
		if calls++; calls <= 3 {
			var other sync.WaitGroup
			other.Go(func() { kept = make([]byte, 4*mib) })
			other.Wait()
		}
	})
	if got < mib || got > 2*mib {
		t.Errorf("%d bytes for a function that allocates %d", got, mib)
	}
}

func TestAPoolHidesNoAllocation(t *testing.T) {
	pool := sync.Pool{New: func() any { return new([4 * mib]byte) }}
	if got := Bytes(mib, func() { pool.Put(pool.Get()) }); got < 4*mib {
		t.Errorf("%d bytes for a function that needs %d", got, 4*mib)
	}
}
