package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/tidemark-io/tidemark/internal/sim/run"
)

// longestPlay ends a player in which a goroutine computes for ever.
const longestPlay = 10 * time.Minute

// Outcome is one run that has been played.
type Outcome struct {
	Spec run.Spec
	run.Result
	CPU time.Duration
	// ReachedSabotage is set if the run has got to the code that its sabotage changes.
	ReachedSabotage bool
}

// Failed reports whether the cluster has broken a promise, or the player has crashed.
func (o Outcome) Failed() bool { return o.Violated != "" }

// String says what has failed, and gives the command that replays it.
func (o Outcome) String() string {
	return fmt.Sprintf("violated after %v: %s: %s\nreplay it with the logs of all nodes:\n    go run ./internal/sim/cmd/sim replay %s",
		o.Simulated.Round(time.Millisecond), o.Violated, o.Why, strings.Join(o.Spec.Args(), " "))
}

// Play plays one run. story gets the faults and the logs of all nodes, unless it is nil. gcPercent is the player's GOGC,
// which must not change the history.
func (p Player) Play(ctx context.Context, spec run.Spec, story io.Writer, gcPercent int) (Outcome, error) {
	dir, err := os.MkdirTemp("", "sim-run") // for the keys and client files of the run
	if err != nil {
		return Outcome{}, err
	}
	defer os.RemoveAll(dir)
	limited, cancel := context.WithTimeout(ctx, longestPlay)
	defer cancel()
	cmd := exec.CommandContext(limited, string(p), append(spec.Args(), fmt.Sprint("-story=", story != nil))...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // which prints the goroutines
	cmd.Dir = dir
	cmd.Env = []string{"GOMAXPROCS=1", fmt.Sprint("GOGC=", gcPercent)}
	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err = cmd.Run()
	if ctx.Err() != nil || cmd.ProcessState == nil {
		return Outcome{}, fmt.Errorf("play seed %d: %w", spec.Seed, err)
	}
	o := Outcome{Spec: spec, CPU: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}
	o.ReachedSabotage = strings.Contains(stderr.String(), run.SabotageIsReached)
	lines := stdout.Bytes()
	if err == nil {
		last := bytes.LastIndexByte(bytes.TrimSpace(lines), '\n') + 1
		if err := json.Unmarshal(lines[last:], &o.Result); err != nil {
			return o, fmt.Errorf("the result of seed %d: %w", spec.Seed, err)
		}
		lines = lines[:last]
	} else {
		o.Violated = "no panic"
		o.Why = fmt.Sprintf("%v\n%.3000s", err, stderr.String())
	}
	if story != nil {
		_, err = story.Write(lines)
		return o, err
	}
	return o, nil
}

// UsualGC is the GOGC with which runs are quickest.
const UsualGC = 400

// Search plays first and the seeds after it, jobs at a time. It calls see with each outcome in the order of the seeds,
// until see returns false.
func (p Player) Search(ctx context.Context, first run.Spec, jobs int, see func(Outcome) bool) error {
	type played struct {
		outcome Outcome
		err     error
	}
	var players sync.WaitGroup
	defer players.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	slots := make(chan struct{}, jobs)
	ordered := make(chan chan played, 4*(jobs-1)) // a single job does not run ahead of see, which may end the search
	players.Go(func() {
		for spec := first; ; spec.Seed++ {
			result := make(chan played, 1)
			select {
			case ordered <- result:
			case <-ctx.Done():
				close(ordered)
				return
			}
			slots <- struct{}{}
			players.Go(func() {
				outcome, err := p.Play(ctx, spec, nil, UsualGC)
				result <- played{outcome, err}
				<-slots
			})
		}
	})
	for result := range ordered {
		if r := <-result; r.err != nil || !see(r.outcome) {
			return r.err
		}
	}
	return ctx.Err()
}

// Totals adds outcomes up.
type Totals struct {
	Runs, Failures int
	Simulated, CPU time.Duration
	Counts         map[string]int
	Marks          Marks
}

// Add counts one run.
func (t *Totals) Add(o Outcome) {
	if t.Counts == nil {
		t.Counts = map[string]int{}
		t.Marks = Marks{}
	}
	t.Runs++
	if o.Failed() {
		t.Failures++
	}
	t.Simulated += o.Simulated
	t.CPU += o.CPU
	for what, n := range o.Counts {
		t.Counts[what] += n
	}
	for mark, n := range o.Marks {
		t.Marks[mark] += min(n, 1)
	}
}

func (t Totals) String() string {
	percent := func(what string) int { return 100 * t.Counts[what] / max(1, t.Counts[run.Partitions]) }
	return fmt.Sprintf("%d runs, %d failed: %v simulated in %v of CPU, with %d %s, %d %s, %d %s and %d %s\n"+
		"of %d partitions, %d%% ended without the check for a loss, and another %d%% without that for repeats",
		t.Runs, t.Failures, t.Simulated.Round(time.Second), t.CPU.Round(time.Second),
		t.Counts[run.Crashes], run.Crashes, t.Counts[run.Recoveries], run.Recoveries, t.Counts[run.Acknowledged], run.Acknowledged,
		t.Counts[run.Pointers], run.Pointers,
		t.Counts[run.Partitions], percent(run.UncheckedForLoss), percent(run.UncheckedForRepeats))
}

// Repeat plays a run again, with a garbage collector that runs at other moments. It returns an error unless the history
// is the same.
func (p Player) Repeat(ctx context.Context, first Outcome) error {
	second, err := p.Play(ctx, first.Spec, nil, UsualGC/2)
	if err == nil && (second.History != first.History || second.Violated != first.Violated) {
		return fmt.Errorf("%s has had the history %016x, and then %016x", strings.Join(first.Spec.Args(), " "), first.History, second.History)
	}
	return err
}
