package flusher_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/flusher"
)

// The times are virtual.
func TestPropertyEachLogIsSyncedAtItsFirstDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng, l := rand.New(rand.NewPCG(1, 1)), flusher.New(flusher.Options{})
		defer l.Close()
		logs, due, want := make([]fakeLog, 200), map[int]int{}, make([]int32, 200)
		for nowMs := range 1000 {
			i, delayMs := rng.IntN(len(logs)), rng.IntN(500)
			if delayMs < 50 {
				l.Request(&logs[i])
				due[i] = nowMs
			} else {
				l.Defer(&logs[i], time.Duration(delayMs)*time.Millisecond, 1)
				if at, ok := due[i]; !ok || nowMs+delayMs < at {
					due[i] = nowMs + delayMs
				}
			}
			time.Sleep(time.Millisecond)
			synctest.Wait()
			for i := range logs {
				if at, ok := due[i]; ok && at <= nowMs+1 {
					want[i]++
					delete(due, i)
				}
				if got := logs[i].syncs.Load(); got != want[i] {
					t.Fatalf("after %d ms, log %d has %d syncs, want %d", nowMs+1, i, got, want[i])
				}
			}
		}
	})
}
