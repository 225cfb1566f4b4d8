package change

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/outbox"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/evidence"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// act changes the cluster. It may run again after a crash, and then finds its own work done.
func (c *Change) act(ctx context.Context, t Tools, facts staged.Facts, now *evidence.Evidence) error {
	if err := c.write(staged.Entry{Step: staged.Switch, Event: staged.Acting, Facts: facts}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	switch c.Plan.Kind {
	case staged.Partitions:
		return c.grow(ctx, t, now)
	case staged.Replicas:
		return reassign(ctx, t.Client, c.Plan.Topic, c.Plan.Assignment)
	case staged.Unclean:
		return c.elect(ctx, t, now)
	}
	settings := map[string]*string{}
	for key, value := range c.Plan.Settings {
		settings[key] = &value
	}
	return alter(ctx, t.Client, c.Plan.Topic, settings)
}

// undo takes back what act did, as far as that is possible.
func (c *Change) undo(ctx context.Context, t Tools) error {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	m, err := kadm.NewClient(t.Client).BrokerMetadata(ctx)
	switch {
	case err != nil:
		return err
	case m.Cluster != c.Plan.Cluster:
		return ErrOtherCluster
	case c.Plan.Kind == staged.Replicas:
		return reassign(ctx, t.Client, c.Plan.Topic, make([][]int32, len(c.Plan.Assignment)))
	case len(c.State.Old) > 0:
		return alter(ctx, t.Client, c.Plan.Topic, c.State.Old)
	}
	return nil
}

// reassign moves each partition to its replicas. Nil cancels a move that is under way (KIP-455).
func reassign(ctx context.Context, cl *kgo.Client, topic string, assignment [][]int32) error {
	moves := map[int32][]int32{}
	for partition, replicas := range assignment {
		moves[int32(partition)] = replicas
	}
	answers, err := kadm.NewClient(cl).AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{topic: moves})
	if err != nil {
		return err
	}
	for _, a := range answers.Sorted() {
		if a.Err != nil && !errors.Is(a.Err, kerr.NoReassignmentInProgress) {
			return fmt.Errorf("%s/%d: %w %s", a.Topic, a.Partition, a.Err, a.ErrMessage)
		}
	}
	return nil
}

// alter sets settings of a topic. With nil, the topic inherits the value of the cluster.
func alter(ctx context.Context, cl *kgo.Client, topic string, settings map[string]*string) error {
	var changes []kadm.AlterConfig
	for key, value := range settings {
		op := kadm.SetConfig
		if value == nil {
			op = kadm.DeleteConfig
		}
		changes = append(changes, kadm.AlterConfig{Op: op, Name: key, Value: value})
	}
	answers, err := kadm.NewClient(cl).AlterTopicConfigs(ctx, changes, topic)
	if err != nil {
		return err
	}
	for _, a := range answers {
		if a.Err != nil {
			return fmt.Errorf("%w %s", a.Err, a.ErrMessage)
		}
	}
	return nil
}

// grow adds the partitions. Then it commits their start for the groups that have no members
// now. A consumer that starts with auto.offset.reset=latest would otherwise skip what was
// written to them before it came (KAFKA-20030).
func (c *Change) grow(ctx context.Context, t Tools, now *evidence.Evidence) error {
	adm := kadm.NewClient(t.Client)
	if len(now.PartitionsOf(c.Plan.Topic)) < int(c.Plan.To) {
		answers, err := adm.UpdatePartitions(ctx, int(c.Plan.To), c.Plan.Topic)
		if err := cmp.Or(err, answers.Error()); err != nil {
			return fmt.Errorf("add partitions: %w", err)
		}
	}
	first := int32(len(c.before.PartitionsOf(c.Plan.Topic)))
	for _, g := range now.Groups {
		if members, ok := g.Members.Get(); !ok || members > 0 || len(g.Lines) == 0 {
			continue
		}
		commits := kadm.Offsets{}
		for partition := first; partition < c.Plan.To; partition++ {
			if !slices.ContainsFunc(g.Lines, func(l line.Line) bool { return l.Partition == partition && l.Committed.Present() }) {
				commits.AddOffset(c.Plan.Topic, partition, 0, -1)
			}
		}
		if len(commits) == 0 {
			continue
		}
		if err := commitNew(ctx, t, g.Group, commits); err != nil {
			return fmt.Errorf("commit the start of the new partitions for group %s: %w", g.Group, err)
		}
	}
	return nil
}

// commitNew commits offsets of partitions that the group's coordinator may not have heard of yet.
func commitNew(ctx context.Context, t Tools, group string, commits kadm.Offsets) error {
	for {
		err := kadm.NewClient(t.Client).CommitAllOffsets(ctx, group, commits)
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || !t.pause(ctx) {
			return err
		}
	}
}

func (c *Change) elect(ctx context.Context, t Tools, now *evidence.Evidence) error {
	set := kadm.TopicsSet{}
	for _, p := range now.PartitionsOf(c.Plan.Topic) {
		if p.Leader < 0 {
			set.Add(p.Topic, p.Partition)
		}
	}
	if len(set) == 0 {
		return nil
	}
	answers, err := kadm.NewClient(t.Client).ElectLeaders(ctx, kadm.ElectLiveReplica, set)
	if err != nil {
		return err
	}
	for _, partitions := range answers {
		for _, a := range partitions {
			if a.Err != nil && !errors.Is(a.Err, kerr.ElectionNotNeeded) {
				return fmt.Errorf("%s/%d: %w %s", a.Topic, a.Partition, a.Err, a.ErrMessage)
			}
		}
	}
	return nil
}

// hold stops the publisher of the outbox, if the plan names one.
func (c *Change) hold(ctx context.Context) error {
	return c.withOutbox(func(db *sql.DB) error { return outbox.Hold(ctx, db, c.Plan.OutboxScope, "tidemark change") })
}

func (c *Change) release(ctx context.Context) error {
	return c.withOutbox(func(db *sql.DB) error { _, err := outbox.Release(ctx, db, c.Plan.OutboxScope); return err })
}

func (c *Change) withOutbox(do func(*sql.DB) error) error {
	if c.Plan.Outbox == "" {
		return nil
	}
	at, err := source.Locate(c.Plan.Outbox)
	if err != nil {
		return err
	}
	name := at.Name
	switch {
	case at.Kind != source.Database:
		return fmt.Errorf("%s is not a database", c.Plan.Outbox)
	case at.Driver == "sqlite": // Locate opens it for reading only
		name = "file:" + strings.TrimPrefix(c.Plan.Outbox, "sqlite:") + "?mode=rw&_pragma=busy_timeout(10000)"
	}
	db, err := sql.Open(at.Driver, name)
	if err != nil {
		return err
	}
	return errors.Join(do(db), db.Close())
}
