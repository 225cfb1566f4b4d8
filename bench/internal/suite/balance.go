package suite

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/extension/balance"
)

// The cluster that the balancer plans for, and the time that it may take.
const (
	planBrokers    = 100
	planPartitions = 100_000
	planGoal       = 10 * time.Second
)

// planCase is a cluster in which only the first brokers have replicas.
type planCase struct {
	name       string
	used       int
	perTopic   int
	rackOf     func(broker int) int
	goal       balance.Goal
	emptyShare float64 // of the partitions
	// mixed gives the topics one to three replicas, and the brokers disks of four sizes.
	mixed bool
}

// balance measures the planner alone: no broker runs. A plan must be quick, and a second one empty.
func (r *Run) balance() error {
	even, thirds := balance.Goal{Even: true, Leaders: true}, func(b int) int { return b % 3 }
	smallFirst := func(b int) int { return min(b%10, 1+b%2) }
	for range r.rounds("balance", r.o.Pairs) {
		for _, c := range []planCase{
			{name: "20 new brokers, topics of 100", used: 80, perTopic: 100, rackOf: thirds, goal: even},
			{name: "50 new brokers, topics of 10, half empty", used: 50, perTopic: 10, rackOf: thirds, goal: even, emptyShare: 0.5},
			{name: "one small rack, topics of 1,000", used: 90, perTopic: 1000, rackOf: smallFirst, goal: even},
			{name: "one small rack, mixed disks and replicas", used: 90, perTopic: 100, rackOf: smallFirst, goal: even, mixed: true},
			{name: "one broker leaves, topics of 1", used: 100, perTopic: 1, rackOf: thirds, goal: balance.Goal{Leaving: []int32{0}}},
		} {
			if err := r.planTwice(c); err != nil {
				r.fail("balance, "+c.name, err)
			}
		}
	}
	return nil
}

func (r *Run) planTwice(c planCase) error {
	cluster := c.cluster()
	began := time.Now()
	plan := balance.Make(cluster, c.goal)
	took := time.Since(began)
	second := balance.Make(cluster.After(plan.Moves), c.goal)
	copied, _ := balance.Cost(plan.Moves)
	var gained int64 // what no plan with this result could do without
	for _, b := range plan.Brokers {
		gained += max(0, b.After.SizeBytes-b.Before.SizeBytes)
	}
	add := func(metric, unit string, value float64) {
		r.add(report.Series{Row: "balance", Case: c.name, Metric: metric, Unit: unit, System: "tidemark", Less: true}, value)
	}
	add("plan", "s", took.Seconds())
	add("second plan", "moves", float64(len(second.Moves)))
	add("copied per byte gained", "B", float64(copied)/float64(max(1, gained)))
	switch {
	case len(plan.Moves) == 0 || len(plan.Stuck) > 0 || len(second.Moves) > 0:
		return fmt.Errorf("%d moves, %d partitions stuck, and %d moves in a second plan", len(plan.Moves), len(plan.Stuck), len(second.Moves))
	case took > planGoal:
		return fmt.Errorf("the plan took %v, more than %v", took, planGoal)
	}
	return nil
}

// cluster puts the replicas of each partition into different racks. Sizes and writes vary widely.
func (c planCase) cluster() (cluster balance.Cluster) {
	random, racks := rand.New(rand.NewPCG(1, 2)), make([][]int32, 3)
	for id := range planBrokers {
		rack := c.rackOf(id)
		cluster.Brokers = append(cluster.Brokers, balance.Broker{ID: int32(id), Rack: fmt.Sprint(rack), CapacityBytes: 32 << 40, RoomBytes: 16 << 40})
		if c.mixed {
			cluster.Brokers[id].CapacityBytes *= int64(1 + id%4)
		}
		if id < c.used {
			racks[rack] = append(racks[rack], int32(id))
		}
	}
	for i := range planPartitions {
		var on []int32
		for _, rack := range random.Perm(len(racks)) {
			on = append(on, racks[rack][random.IntN(len(racks[rack]))])
		}
		if c.mixed {
			on = on[:1+i/c.perTopic%3]
		}
		p := balance.Partition{Topic: fmt.Sprint("topic-", i/c.perTopic), ID: int32(i % c.perTopic), Replicas: on, ISR: on, Leader: on[0]}
		if random.Float64() >= c.emptyShare {
			p.SizeBytes, p.BytesPerSecond = int64(random.ExpFloat64()*(1<<30)), int64(random.ExpFloat64()*(100<<10))
		}
		cluster.Partitions = append(cluster.Partitions, p)
	}
	return cluster
}
