package suite

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/queuework"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

const (
	queueRecordBytes = 100
	// slowEvery and slowFor describe the slow records. Their case lasts as long as one of them.
	slowEvery, slowFor = 1000, 10 * time.Second
	// killBacklog is the size of the queue whose broker is killed in the middle.
	killBacklog = 40_000
)

// queueSystem is one or three nodes that serve queues.
type queueSystem interface {
	Name() string
	// queue returns a new queue, of records that were written for workers with this plan. If records is 0,
	// the system chooses what fits its speed.
	queue(p queuework.Plan, records int) (queue, error)
	pids() []int
	// restart starts the first node again after a kill.
	restart() error
}

// queue is a backlog for workers.
type queue struct {
	// measured is how many accepts a measure may take from it.
	measured int
	// whole is set if a measure must take them all, however long that takes.
	whole bool
	work  func(queuework.Plan) (queuework.Result, error)
}

// queueCases returns the plans for so many nodes, by name.
func (r *Run) queueCases(nodes int) (names []string, plans []queuework.Plan) {
	add := func(name string, p queuework.Plan) {
		if name = nodesName(nodes) + ", " + name; strings.Contains(name, r.o.Case) {
			names, plans = append(names, name), append(plans, p)
		}
	}
	for _, batch := range []int{1, 500} {
		for _, workers := range []int{1, 16, 200} {
			add(fmt.Sprintf("batches of %d, workers: %d", batch, workers), queuework.Plan{Workers: workers, Batch: batch, For: measureTime})
		}
	}
	if nodes == 1 {
		add("one record in 1,000 takes 10 s, workers: 200", queuework.Plan{Workers: 200, Batch: 1, For: slowFor, SlowEvery: slowEvery, SlowFor: slowFor})
	}
	return names, plans
}

func nodesName(nodes int) string {
	if nodes == 1 {
		return "one node"
	}
	return "three nodes"
}

// queues compares share groups and RabbitMQ's quorum queue, each with one partition or queue that has a backlog.
func (r *Run) queues() error {
	r.down()
	return errors.Join(r.queuesOn(1), r.queuesOn(3))
}

func (r *Run) queuesOn(nodes int) error {
	names, plans := r.queueCases(nodes)
	killCase := nodesName(nodes) + ", kill -9, batches of 500, workers: 16"
	kill := nodes == 1 && strings.Contains(killCase, r.o.Case)
	if len(plans) == 0 && !kill || r.over("queues, "+nodesName(nodes)) {
		return nil
	}
	defer r.down()
	systems, stop := r.startQueueSystems(nodes)
	defer stop()
	each := func(what string, do func(queueSystem) error) {
		for _, s := range systems {
			if err := do(s); err != nil {
				r.fail(fmt.Sprintf("queues, %s on %s", what, s.Name()), err)
			}
		}
	}
	for round := range r.rounds("queues, "+nodesName(nodes), min(r.o.Pairs, 3)) {
		for i, p := range plans {
			if round == 0 || p.SlowEvery == 0 {
				each(names[i], func(s queueSystem) error { return r.queueCase(s, names[i], p) })
			}
		}
	}
	each("memory", func(s queueSystem) error {
		rss, err := sumOver(s.pids(), peer.RSSMiB)
		if err == nil {
			r.add(report.Series{Row: "queues", Case: nodesName(nodes) + ", after this work", Metric: "memory", Unit: "MiB", System: s.Name(), Less: true}, rss)
		}
		return err
	})
	if kill {
		each(killCase, func(s queueSystem) error { return r.queueKill(s, killCase) })
	}
	return nil
}

func sumOver(pids []int, of func(pid int) (float64, error)) (sum float64, err error) {
	for _, pid := range pids {
		v, err := of(pid)
		if err != nil {
			return 0, err
		}
		sum += v
	}
	return sum, nil
}

// queueRate is the result of a plan.
type queueRate struct{ perSecond, p99Ms, cpuMicros float64 }

// workQueues works on new queues until the time of the plan is used up.
func workQueues(s queueSystem, p queuework.Plan) (queueRate, error) {
	var accepted, seconds, cpu float64
	var p99s []float64
	for long := p.For; p.For > long/10; {
		q, err := s.queue(p, 0)
		if err != nil {
			return queueRate{}, err
		}
		plan := p
		if plan.Accepts = q.measured; q.whole {
			plan.For = time.Minute
		}
		before, err1 := sumOver(s.pids(), peer.CPUSeconds)
		got, err2 := q.work(plan)
		after, err3 := sumOver(s.pids(), peer.CPUSeconds)
		if err := errors.Join(err1, err2, err3); err != nil {
			return queueRate{}, err
		}
		if p.SlowEvery > 0 && got.Accepted >= q.measured {
			return queueRate{}, fmt.Errorf("the backlog of %d records ran out", q.measured)
		}
		accepted, seconds, cpu = accepted+float64(got.Accepted), seconds+got.Took.Seconds(), cpu+after-before
		p99s = append(p99s, got.P99.Seconds()*1e3)
		p.For -= got.Took
	}
	return queueRate{accepted / seconds, report.Median(p99s), cpu / accepted * 1e6}, nil
}

func (r *Run) queueCase(s queueSystem, name string, p queuework.Plan) error {
	if shares, ok := s.(*shareSystem); ok {
		defer r.profile(shares.Cluster[0], "queues "+strings.ReplaceAll(name, ":", ""))()
	}
	got, err := workQueues(s, p)
	if err != nil {
		return err
	}
	if got.perSecond == 0 { // while it is warmed, that may happen to a JVM
		return errors.New("no accept was confirmed")
	}
	r.add(report.Series{Row: "queues", Case: name, Metric: "confirmed accepts", Unit: "thousand/s", System: s.Name()}, got.perSecond/1e3)
	r.add(report.Series{Row: "queues", Case: name, Metric: "p99 delay", Unit: "ms", System: s.Name(), Less: true}, got.p99Ms)
	r.add(report.Series{Row: "queues", Case: name, Metric: "CPU", Unit: "µs a record", System: s.Name(), Less: true}, got.cpuMicros)
	return nil
}

// queueKill counts the records that workers get both before and after a kill. It fails if one is never delivered.
func (r *Run) queueKill(s queueSystem, name string) error {
	p := queuework.Plan{Workers: 16, Batch: 500, For: time.Minute, Note: true}
	q, err := s.queue(p, killBacklog)
	if err != nil {
		return err
	}
	killing := p
	killing.Accepts, killing.KillPID = killBacklog/2, s.pids()[0]
	before, err := q.work(killing)
	if err == nil {
		err = s.restart()
	}
	if err != nil {
		return err
	}
	p.Idle = time.Second
	after, err := q.work(p)
	if err != nil {
		return err
	}
	all := slices.Sorted(slices.Values(slices.Concat(before.Delivered, after.Delivered)))
	deliveries := len(all)
	if n := len(slices.Compact(all)); n != killBacklog {
		return fmt.Errorf("%d of %d records were delivered", n, killBacklog)
	}
	r.add(report.Series{Row: "queues", Case: name, Metric: "repeats", Unit: "records", System: s.Name(), Less: true}, float64(deliveries-killBacklog))
	return nil
}
