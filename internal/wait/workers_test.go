package wait

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestNoFunctionWaitsForAWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Workers
		defer w.Close()
		for range 2 { // the second time, some goroutines are used again
			var begun atomic.Int32
			release := make(chan struct{})
			for range 3 * maxIdleWorkers {
				w.Go(func() { begun.Add(1); <-release })
			}
			synctest.Wait()
			if begun.Load() != 3*maxIdleWorkers {
				t.Errorf("%d functions have begun", begun.Load())
			}
			close(release)
			synctest.Wait()
			if len(w.idle) != maxIdleWorkers {
				t.Errorf("%d goroutines are kept", len(w.idle))
			}
		}
	})
}

// The bubble fails if a goroutine is left.
func TestClosedWorkersFinishAndKeepNoGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Workers
		var isClosed, ranLate atomic.Bool
		release := make(chan struct{})
		w.Go(func() { <-release })
		w.Go(func() {})
		synctest.Wait()
		go func() { w.Close(); isClosed.Store(true) }()
		synctest.Wait()
		if isClosed.Load() {
			t.Error("Close has not waited")
		}
		close(release)
		w.Go(func() { ranLate.Store(true) })
		synctest.Wait()
		if !isClosed.Load() || !ranLate.Load() {
			t.Errorf("closed: %v; the late function has run: %v", isClosed.Load(), ranLate.Load())
		}
	})
}
