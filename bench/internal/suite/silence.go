package suite

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

// impatience is how long the producers let a broker take, and then wait for its answer. A client waits
// for a silent leader until its own timeouts end, whoever leads by then, and the default ones would hide
// the cluster's share.
const impatience = 250 * time.Millisecond

// silence measures the time from SIGSTOP of a node until all partitions acknowledge records again.
func (r *Run) silence() error {
	r.down()
	for _, p := range r.brokers {
		if r.over("silence on " + p.Name()) {
			continue
		}
		if err := r.silenceOf(p); err != nil {
			r.fail("silence on "+p.Name(), err)
		}
	}
	return nil
}

func (r *Run) silenceOf(p peer.Peer) error {
	defer r.down()
	// One record at a time, because franz-go lets the requests to a silent broker time out one after the other.
	c, producers, err := r.numberedCluster(p, kgo.MaxBufferedRecords(1), kgo.ProduceRequestTimeout(impatience), kgo.RequestTimeoutOverhead(impatience))
	defer closeAll(producers)
	if err != nil {
		return err
	}
	for range r.rounds("silence on "+p.Name(), r.o.Pairs) {
		for after, what := range []string{"the active controller", "another node"} {
			if err := restore(producers); err != nil {
				return err
			}
			active, err := producers[0].ActiveController()
			if err != nil {
				return err
			}
			pause, err := silenceNode(c[(int(active)-1+after)%len(c)], producers)
			if err != nil {
				return fmt.Errorf("%s: %w", what, err)
			}
			r.add(report.Series{Row: "silence", Case: what, Metric: "pause", Unit: "s", System: p.Name(), Less: true}, pause.Seconds())
		}
	}
	return r.verify("silence", p, producers)
}

// silenceNode stops a node until each producer has an acknowledgement. The node leads the topic of one of them,
// and follows those of the others.
func silenceNode(node peer.Peer, producers []*load.Numbered) (time.Duration, error) {
	if err := syscall.Kill(node.PID(), syscall.SIGSTOP); err != nil {
		return 0, err
	}
	stopped := time.Now()
	time.Sleep(impatience) // what it had answered before is no sign of recovery
	var err error
	for _, p := range producers {
		err = errors.Join(err, p.AwaitAck())
	}
	return time.Since(stopped), errors.Join(err, syscall.Kill(node.PID(), syscall.SIGCONT))
}
