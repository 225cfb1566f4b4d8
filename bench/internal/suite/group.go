package suite

import (
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

const (
	groupMembers = 1000
	groupConns   = 50
	groupJoins   = 5 // many, because the result depends on how far the next heartbeat is away
	groupEvery   = time.Second
	groupPatient = time.Minute
)

// group measures how long one large KIP-848 consumer group takes to settle, and how many
// heartbeats the broker can handle.
func (r *Run) group() error {
	for range r.rounds("large-group", r.o.Slow) {
		if r.large == nil {
			r.down()
			r.large = map[string][]string{}
		}
		r.onEach("large-group", r.brokers, r.groupOnce)
		r.down()
	}
	return nil
}

// groupOnce takes the broker of many-partitions, or else starts one.
func (r *Run) groupOnce(p peer.Peer) error {
	defer p.Kill()
	if r.large[p.Name()] == nil {
		p.Kill()
		r.running = append(r.running, p)
		if err := peer.Start(p); err != nil {
			return err
		}
		if err := r.createLarge(p); err != nil {
			return err
		}
		time.Sleep(quiet)
	}
	before, err := peer.RSSMiB(p.PID())
	if err != nil {
		return err
	}
	g, err := load.StartGroup(load.GroupOptions{
		Addr: p.Addr(), Group: "large", Topics: r.large[p.Name()], Partitions: manyTopics * manyEach, Conns: groupConns, Every: groupEvery,
	})
	if err != nil {
		return err
	}
	defer g.Close()
	if err := r.joined(p, g, groupMembers, "1,000 members join at once"); err != nil {
		return err
	}
	joins := groupJoins
	if r.short() {
		joins = 2
	}
	for range joins {
		time.Sleep(2*groupEvery + groupEvery/3) // the next assignment comes a second after the last at the earliest (KIP-1263)
		if err := r.joined(p, g, 1, "one more joins, heartbeats each second"); err != nil {
			return err
		}
	}
	after, err := peer.RSSMiB(p.PID())
	if err != nil {
		return err
	}
	r.addGroup(p, "1,000 members, 10,000 partitions", "memory", "MiB", after, true)
	r.addGroup(p, "1,000 members, 10,000 partitions", "of it since the first member joined", "MiB", after-before, true)
	cpu, err := cores(p.PID(), r.calm())
	if err != nil {
		return err
	}
	r.addGroup(p, "at rest, 1,000 heartbeats/s", "CPU", "cores", cpu, true)
	return r.beatNonstop(p, g)
}

// joined adds members. It measures how long it takes until all have their partitions, and
// the CPU time.
func (r *Run) joined(p peer.Peer, g *load.Group, n int, what string) error {
	cpu, err := peer.CPUSeconds(p.PID())
	if err != nil {
		return err
	}
	at := time.Now()
	g.Join(n)
	settled, err := g.AwaitSettled(groupPatient)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	after, err := peer.CPUSeconds(p.PID())
	if err != nil {
		return err
	}
	r.addGroup(p, what, "time until settled", "s", settled.Sub(at).Seconds(), true)
	r.addGroup(p, what, "CPU", "s", after-cpu, true)
	return nil
}

// beatNonstop measures how many heartbeats the broker handles if every member always has
// one in flight.
func (r *Run) beatNonstop(p peer.Peer, g *load.Group) error {
	g.Nonstop(true)
	defer g.Nonstop(false)
	time.Sleep(2*groupEvery + quiet) // until all members take part and a just-in-time compiler is warm
	defer r.profile(p, "large-group heartbeats")()
	cpu, err := peer.CPUSeconds(p.PID())
	if err != nil {
		return err
	}
	at, beats := time.Now(), g.Beats()
	time.Sleep(r.calm())
	took, done := time.Since(at), g.Beats()-beats
	after, err := peer.CPUSeconds(p.PID())
	if err != nil {
		return err
	}
	r.addGroup(p, "1,000 members, heartbeats without pause", "heartbeats", "thousand/s", float64(done)/took.Seconds()/1e3, false)
	r.addGroup(p, "1,000 members, heartbeats without pause", "CPU", "µs a heartbeat", (after-cpu)/float64(done)*1e6, true)
	return r.joined(p, g, 1, "one more joins, heartbeats without pause")
}

func (r *Run) addGroup(p peer.Peer, what, metric, unit string, value float64, less bool) {
	r.add(report.Series{Row: "large-group", Case: what, Metric: metric, Unit: unit, System: p.Name(), Less: less}, value)
}
