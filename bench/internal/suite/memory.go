package suite

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

// quiet is how long a system rests before it counts as idle.
const quiet = 4 * time.Second

// calm returns quiet, or less in a shorter run.
func (r *Run) calm() time.Duration {
	if r.short() {
		return quiet / 2
	}
	return quiet
}

// memory measures the resident memory of a new node, and of one with idle partitions.
func (r *Run) memory() error {
	defer r.down()
	for range r.rounds("memory", r.o.Slow) {
		r.down()
		r.running = slices.Clone(r.brokers)
		up := r.onEach("memory", r.brokers, peer.Start)
		r.addIdle(up, "idle, no topic")
		if r.o.Brief {
			continue
		}
		r.addIdle(r.onEach("memory", up, func(p peer.Peer) error {
			return load.CreateTopics(p.Addr(), load.Topic{Name: r.topic(), Partitions: 1000})
		}), "1,000 partitions, idle")
	}
	return nil
}

// onEach does a step of a row on each system in turn, and returns those on which it worked.
func (r *Run) onEach(row string, systems []peer.Peer, step func(peer.Peer) error) (worked []peer.Peer) {
	for _, p := range systems {
		if r.over(row + " on " + p.Name()) {
			continue
		}
		if err := step(p); err != nil {
			r.fail(row+" on "+p.Name(), err)
			continue
		}
		worked = append(worked, p)
	}
	return worked
}

// addIdle lets the systems rest, and then records their CPU use and their memory. Anonymous memory
// is a process's own. Pages of files are in the page cache, and the kernel may take them back.
func (r *Run) addIdle(systems []peer.Peer, what string) {
	rest := quiet
	if r.o.Quick {
		rest /= 2
	}
	time.Sleep(rest)
	r.addCores(systems, report.Series{Row: "memory", Case: what}, rest)
	r.onEach("memory", systems, func(p peer.Peer) error {
		for _, m := range [][2]string{{"memory", "VmRSS"}, {"of it anonymous", "RssAnon"}, {"of it mapped files", "RssFile"}} {
			mib, err := peer.StatusMiB(p.PID(), m[1])
			if err != nil {
				return err
			}
			r.add(report.Series{Row: "memory", Case: what, Metric: m[0], Unit: "MiB", System: p.Name(), Less: true}, mib)
		}
		return nil
	})
}

// addCores records the CPU that resting systems use, all over the same period.
func (r *Run) addCores(systems []peer.Peer, s report.Series, long time.Duration) {
	used, errs := make([]float64, len(systems)), make([]error, len(systems))
	var all sync.WaitGroup
	for i, p := range systems {
		all.Go(func() { used[i], errs[i] = cores(p.PID(), long) })
	}
	all.Wait()
	for i, p := range systems {
		if errs[i] != nil {
			r.fail(s.Row+" on "+p.Name(), errs[i])
			continue
		}
		s.Metric, s.Unit, s.System, s.Less = "CPU", "cores", p.Name(), true
		r.add(s, used[i])
	}
}

// cores measures how much CPU a process uses over a period.
func cores(pid int, long time.Duration) (float64, error) {
	before, err := peer.CPUSeconds(pid)
	if err != nil {
		return 0, err
	}
	at := time.Now()
	time.Sleep(long)
	after, err := peer.CPUSeconds(pid)
	if err != nil {
		return 0, fmt.Errorf("the process is gone: %w", err)
	}
	return (after - before) / time.Since(at).Seconds(), nil
}
