package remote

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/tidemark-io/tidemark/internal/wait"
)

// limiter bounds how many transfers run at once, and their rate.
type limiter struct {
	mu             sync.Mutex
	threads        int
	slots          *semaphore.Weighted
	bytesPerSecond int64
	paidUntil      time.Time
}

// set changes the limits. Transfers that are under way do not count for a new number of threads.
func (l *limiter) set(threads int, bytesPerSecond int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.slots == nil || threads != l.threads {
		l.slots = semaphore.NewWeighted(int64(max(threads, 1)))
	}
	if bytesPerSecond != l.bytesPerSecond {
		l.paidUntil = time.Time{}
	}
	l.threads = threads
	l.bytesPerSecond = bytesPerSecond
}

// enter waits for a thread, and for the rate. Call leave with the bytes that were transferred.
func (l *limiter) enter(ctx context.Context) (leave func(sizeBytes int64), err error) {
	l.mu.Lock()
	slots := l.slots
	l.mu.Unlock()
	if err := slots.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	for debt := l.debt(); debt > 0; debt = l.debt() {
		if wait.Sleep(ctx, min(debt, time.Second)) != nil { // the rate may be raised meanwhile
			slots.Release(1)
			return nil, ctx.Err()
		}
	}
	began := time.Now()
	return func(sizeBytes int64) {
		l.pay(began, sizeBytes)
		slots.Release(1)
	}, nil
}

func (l *limiter) debt() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Until(l.paidUntil)
}

func (l *limiter) pay(began time.Time, sizeBytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytesPerSecond <= 0 {
		return
	}
	if l.paidUntil.Before(began) {
		l.paidUntil = began
	}
	l.paidUntil = l.paidUntil.Add(time.Duration(float64(sizeBytes) / float64(l.bytesPerSecond) * float64(time.Second)))
}

// Pauses after a failure grow from the first to the longest.
const (
	firstPause   = 100 * time.Millisecond
	longestPause = 10 * time.Second
)

// pauseAfter returns how long to wait when attempts have failed since some time. It is random, so that the partitions
// do not all come back at once.
func pauseAfter(since time.Time) time.Duration {
	pause := min(max(time.Since(since)/2, firstPause), longestPause)
	return pause/2 + rand.N(pause/2)
}
