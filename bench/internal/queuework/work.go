package queuework

import (
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
)

// patience is how long the workers wait for their first record.
const patience = time.Minute

// Worker is one connection to a queue whose records are numbered from 0.
type Worker interface {
	// Next accepts what the last call has returned. When that is confirmed, it appends the numbers of the next
	// records to into. There may be none.
	Next(into []int64) ([]int64, error)
	// Close also ends a call of Next.
	Close()
}

// Plan says how a queue is worked on, and when that ends.
type Plan struct {
	Workers, Batch int
	// The work ends after Accepts, after For from the first delivery on, or after Idle without a record. Zero
	// turns the first and the last off.
	Accepts   int
	For, Idle time.Duration
	// One record in SlowEvery keeps its worker for SlowFor.
	SlowEvery int64
	SlowFor   time.Duration
	// KillPID is a process that gets kill -9 at the end, while the workers are still at it.
	KillPID int
	// Note asks for Result.Delivered.
	Note bool
}

// Result is what the workers have done.
type Result struct {
	Accepted int
	Took     time.Duration
	// P99 is that of the time from an accept until the worker has its confirmation and its next records.
	P99       time.Duration
	Delivered []int64
}

// crew is the workers of one Run.
type crew struct {
	plan Plan
	// begun is closed with the first delivery, and over at the end.
	begun, over chan struct{}

	mu          sync.Mutex
	first, last time.Time // deliveries
	delays      latency.Histogram
	result      Result
	err         error
	ended       bool
}

// Run connects the workers, and lets them work.
func Run(p Plan, connect func(i int) (Worker, error)) (Result, error) {
	c := &crew{plan: p, begun: make(chan struct{}), over: make(chan struct{})}
	var workers []Worker
	var running sync.WaitGroup
	for i := range p.Workers {
		w, err := connect(i)
		if err != nil {
			c.end(err)
			break
		}
		workers = append(workers, w)
	}
	for _, w := range workers {
		running.Go(func() { c.work(w) })
	}
	c.await()
	for _, w := range workers {
		running.Go(w.Close)
	}
	running.Wait()
	return c.result, c.err
}

func (c *crew) await() {
	select {
	case <-c.begun:
	case <-c.over:
	case <-time.After(patience):
		c.end(errors.New("no record was delivered"))
	}
	select {
	case <-c.over:
	case <-time.After(c.plan.For):
		c.end(nil)
	}
}

// end stops the clock. Only the first call counts.
func (c *crew) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return
	}
	c.ended, c.err = true, err
	c.result.Took, c.result.P99 = time.Since(c.first), c.delays.Quantile(0.99)
	if err == nil && c.plan.KillPID > 0 {
		c.err = syscall.Kill(c.plan.KillPID, syscall.SIGKILL)
	}
	close(c.over)
}

// work goes on after the end until the connection is closed, so that a kill meets accepts that are under way.
func (c *crew) work(w Worker) {
	var held []int64
	for {
		accepted, at := len(held), time.Now()
		var err error
		if held, err = w.Next(held[:0]); err != nil {
			c.end(err)
			return
		}
		if c.count(accepted, at, held) {
			c.end(nil)
		}
		for _, n := range held {
			if c.plan.SlowEvery > 0 && (n+1)%c.plan.SlowEvery == 0 {
				select {
				case <-time.After(c.plan.SlowFor):
				case <-c.over:
					return
				}
			}
		}
	}
}

// count notes a call of Next that began at a time, and reports whether the work is done.
func (c *crew) count(accepted int, at time.Time, delivered []int64) (done bool) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.plan.Note {
		c.result.Delivered = append(c.result.Delivered, delivered...)
	}
	if len(delivered) > 0 {
		if c.last = now; c.first.IsZero() {
			c.first = now
			close(c.begun)
		}
	}
	if accepted > 0 && !c.ended {
		c.result.Accepted += accepted
		c.delays.Add(now.Sub(at))
	}
	return c.plan.Accepts > 0 && c.result.Accepted >= c.plan.Accepts || c.plan.Idle > 0 && !c.last.IsZero() && now.Sub(c.last) > c.plan.Idle
}
