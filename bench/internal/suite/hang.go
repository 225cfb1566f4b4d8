package suite

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// A row that hangs must not take the run with it, and a goroutine cannot be killed. So each row
// works on a copy of the Run. If it shows no progress for too long, its processes are killed, and
// the run goes on with new systems in another directory. The row's goroutine ends when it next
// records something.

// overtime is how long after the end of its budget a brief run, or one on volumes, gives up a row.
const overtime = 45 * time.Second

// patience returns how long a row may go without progress. In a brief run that is less than the
// loads wait for a response, or a broker that hangs would cost that wait in every measure.
var patience = func(o Options, row string) time.Duration {
	if o.Volume {
		return 3*time.Minute + o.Time
	}
	if !o.Brief || row == "lasting" { // which writes gigabytes, however slow the disk is
		return 10 * time.Minute
	}
	return min(30*time.Second+briefTime(row), 110*time.Second)
}

// progress is shared by a row and the run that waits for it.
type progress struct {
	mu      sync.Mutex // also guards the series and the failures of the row's results
	last    time.Time
	givenUp bool
}

// record runs f, which may change the results, and counts that as progress. In a row that has been
// given up, it ends the goroutine instead.
func (r *Run) record(f func()) {
	if p := r.progress; p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.givenUp {
			runtime.Goexit()
		}
		p.last = time.Now()
	}
	f()
}

// stillWorking counts a step without a result as progress.
func (r *Run) stillWorking() { r.record(func() {}) }

// one runs a row. A panic or a hang counts as a failure of that row.
func (r *Run) one(row row) {
	own, out := *r, *r.Out
	out.Versions, out.Settings, out.Absent = maps.Clone(out.Versions), maps.Clone(out.Settings), maps.Clone(out.Absent)
	own.o, own.Out, own.progress = r.o.forRow(row.name), &out, &progress{last: time.Now()}
	own.brokers = r.brokersFor(row.name)
	done := make(chan struct{})
	go func() {
		defer close(done)
		own.survive(row)
	}()
	if err := r.await(row.name, own.progress, done); err != nil {
		r.Out.Series, r.Out.Failed = out.Series, out.Failed
		r.fail(row.name, errors.Join(err, r.beginAgain(row.name)))
		return
	}
	*r.Out = out
	own.o, own.Out, own.brokers, own.progress = r.o, r.Out, r.brokers, nil
	*r = own
}

func (r *Run) survive(row row) {
	defer func() {
		if p := recover(); p != nil {
			r.fail(row.name, fmt.Errorf("panic: %v\n%s", p, debug.Stack()))
		}
	}()
	if err := row.f(r); err != nil {
		r.fail(row.name, err)
	}
}

// await returns when the row is done, or with the reason why it has been given up.
func (r *Run) await(row string, p *progress, done <-chan struct{}) (err error) {
	limit := patience(r.o, row)
	tick := time.NewTicker(min(limit, time.Second))
	defer tick.Stop()
	for err == nil {
		select {
		case <-done:
			return nil
		case <-tick.C:
		}
		p.mu.Lock()
		if time.Since(p.last) > limit {
			err = fmt.Errorf("given up after %v without progress", limit)
		} else if (r.o.Brief || r.o.Volume) && time.Since(r.end) > overtime {
			err = fmt.Errorf("given up, the run has %v (-budget)", r.o.Budget)
		}
		p.givenUp = err != nil
		p.mu.Unlock()
	}
	return err
}

// beginAgain leaves the systems to the row that was given up, and makes new ones.
func (r *Run) beginAgain(row string) error {
	r.Abort()
	r.running, r.large = nil, nil
	r.deleting = false
	_ = os.RemoveAll(r.o.Dir) // what stays is removed at the end
	r.o.Dir = filepath.Join(r.o.Dir, "after-"+row)
	if err := os.MkdirAll(r.o.Dir, 0o755); err != nil {
		return err
	}
	return r.findSystems()
}

// Abort ends every process that the run has started, and removes its volumes.
func (r *Run) Abort() {
	if node := r.rabbitNode.Swap(nil); node != nil {
		node.Stop()
	}
	peer.KillDescendants()
	closeVolumes()
}
