package suite

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/bigcluster"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

// The cluster that the controller is given, and the time for which it may hold up a heartbeat.
const (
	bigBrokers    = 200
	bigPartitions = 1_000_000
	heartbeatGoal = 200 * time.Millisecond
)

// controller measures the real controller with brokers that only send heartbeats.
func (r *Run) controller() error {
	r.down()
	dir := filepath.Join(r.o.Dir, "controller")
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	defer debug.FreeOSMemory() // the later rows need it for their page cache
	defer os.RemoveAll(dir)
	c, err := bigcluster.Start(dir, bigBrokers, bigPartitions)
	if err != nil {
		return err
	}
	defer c.Close()
	add := func(what, metric, unit string, value float64) {
		r.add(report.Series{Row: "controller", Case: what, Metric: metric, Unit: unit, System: "tidemark", Less: true}, value)
	}
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	add("at rest", "live heap", "MiB", float64(memory.HeapAlloc>>20))
	add("a new controller", "takes over", "s", c.TakeOver().Seconds())

	silence := func(what string, brokers ...int32) error {
		done, err := c.Silence(brokers)
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		add(what, "slowest heartbeat", "ms", float64(done.SlowestHeartbeat.Microseconds())/1000)
		add(what, "out of all ISRs", "s", done.Took.Seconds())
		if len(brokers) == 1 && done.SlowestHeartbeat > heartbeatGoal {
			r.fail("controller, "+what, fmt.Errorf("a heartbeat took %v, more than %v", done.SlowestHeartbeat, heartbeatGoal))
		}
		return nil
	}
	rack := c.Rack()
	for range r.rounds("controller", min(r.o.Pairs, len(rack)/2)) {
		if err := silence("one broker falls silent", rack[0]); err != nil {
			return err
		}
		rack = rack[1:]
	}
	return silence("the rest of its rack falls silent", rack...)
}
