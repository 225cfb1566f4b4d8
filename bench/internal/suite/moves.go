package suite

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

const (
	// moveSeconds is how long a move should take at the default rate, and the producers are measured without it.
	moveSeconds     = 8
	movedPartitions = 4
)

// moves gives the partitions of one node a second replica, at the default of replication.move.rate. Meanwhile
// a producer writes to a topic that the same node leads, with replicas on all three. Apache Kafka has no
// such default, so it is left out.
func (r *Run) moves() error {
	r.down()
	for _, p := range r.brokers {
		if p.Name() == peer.Kafka || r.over("moves on "+p.Name()) {
			continue
		}
		if err := r.movesOf(p); err != nil {
			r.fail("moves on "+p.Name(), err)
		}
	}
	return nil
}

// mover has the topic that moves, and the one that must not notice.
type mover struct {
	c            peer.Cluster
	admin        *kadm.Client
	moved, other string
	sizeBytes    int64
}

func (r *Run) movesOf(p peer.Peer) error {
	defer r.down()
	c, err := r.startCluster(p)
	if err != nil {
		return err
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
	if err != nil {
		return err
	}
	defer cl.Close()
	m, rate := &mover{c: c, admin: kadm.NewClient(cl), moved: r.topic()}, config.Defaults().Moves.Rate
	if m.other, err = r.ledTopic(c, 0, 1); err == nil {
		err = m.fill(moveSeconds * rate)
	}
	if err != nil {
		return err
	}
	for range r.rounds("moves on "+p.Name(), r.o.Pairs) {
		got, err := m.round(r)
		if err != nil {
			return err
		}
		add := func(metric, unit string, less bool, value float64) {
			what := fmt.Sprintf("%d MiB at %d MiB/s", m.sizeBytes>>20, rate>>20)
			r.add(report.Series{Row: "moves", Case: what, Metric: metric, Unit: unit, System: p.Name(), Less: less}, value)
		}
		add("rate, of the setting (goal: 0.9 to 1.1)", "×", false, float64(m.sizeBytes)/got.took.Seconds()/float64(rate))
		add("replicas that left an ISR (goal: 0)", "", true, got.shrinks)
		add("p99 of others before", "ms", true, got.before.Seconds()*1e3)
		add("p99 of others meanwhile", "ms", true, got.during.Seconds()*1e3)
		add("p99 meanwhile, of before (goal: 1.5)", "×", true, got.during.Seconds()/got.before.Seconds())
	}
	return nil
}

func (m *mover) fill(sizeBytes int64) error {
	batch, err := load.Build(load.Shape{RecordBytes: 100, BatchBytes: 16 << 10}, 1)
	if err != nil {
		return err
	}
	if err := load.CreateTopics(m.c[0].Addr(), load.Topic{Name: m.moved, Partitions: movedPartitions, Replicas: []int32{1}}); err != nil {
		return err
	}
	written, err := load.Saturate(load.SaturateOptions{
		Addr: m.c[0].Addr(), Topic: m.moved, Partitions: movedPartitions, Conns: 4, InFlight: inFlight, Batch: batch, For: time.Minute, Limit: sizeBytes,
	})
	m.sizeBytes = written.Bytes
	return err
}

// moveRound is what one move has shown. before and during are the p99 of the other producer.
type moveRound struct {
	took, before, during time.Duration
	shrinks              float64
}

func (m *mover) round(r *Run) (got moveRound, err error) {
	// The records of the fill, or the deletion of the last round's copy, would slow the producer before the move.
	time.Sleep(deletionTime)
	syscall.Sync()
	time.Sleep(deletionTime)
	shrinks, err := m.shrinks()
	if err != nil {
		return got, err
	}
	if got.before, err = m.p99(moveSeconds*time.Second, nil); err != nil {
		return got, err
	}
	defer r.profile(m.c[0], "moves, leader")()
	defer r.profile(m.c[1], "moves, follower")()
	moving, done := context.WithCancelCause(context.Background())
	go func() {
		began := time.Now()
		err := m.assign(1, 2)
		got.took = time.Since(began)
		done(err)
	}()
	during, err := m.p99(time.Minute, func() bool { return moving.Err() != nil })
	<-moving.Done()
	if cause := context.Cause(moving); !errors.Is(cause, context.Canceled) {
		return got, cause
	}
	after, unread := m.shrinks()
	got.during, got.shrinks = during, after-shrinks
	return got, errors.Join(err, unread, m.assign(1))
}

func (m *mover) p99(long time.Duration, until func() bool) (time.Duration, error) {
	h, err := load.Paced(load.PacedOptions{
		Addr: m.c[0].Addr(), Topic: m.other, Partitions: 1, RecordBytes: 100, PerSecond: 1000, For: long, InFlight: inFlight, Until: until,
	})
	if err != nil {
		return 0, err
	}
	return h.Quantile(.99), nil
}

// assign moves the partitions, and returns when they have arrived.
func (m *mover) assign(replicas ...int32) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var req kadm.AlterPartitionAssignmentsReq
	var all kadm.TopicsSet
	for p := range int32(movedPartitions) {
		req.Assign(m.moved, p, replicas)
		all.Add(m.moved, p)
	}
	resp, err := m.admin.AlterPartitionAssignments(ctx, req)
	for err = errors.Join(err, resp.Error()); err == nil; time.Sleep(50 * time.Millisecond) {
		var open kadm.ListPartitionReassignmentsResponses
		if open, err = m.admin.ListPartitionReassignments(ctx, all); len(open[m.moved]) == 0 {
			break
		}
	}
	return err
}

// shrinks reads the counter of the node that leads both topics.
func (m *mover) shrinks() (float64, error) {
	admin, _ := peer.Admin(m.c[0])
	text, err := rig.Metric(context.Background(), admin, "tidemark_isr_shrinks_total")
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(text, 64)
}
