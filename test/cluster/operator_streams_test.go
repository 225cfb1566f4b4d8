package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

// streamsSettings keep the members of a streams group however long a step takes.
const streamsSettings = `group.streams.max.session.timeout.ms=3600000
group.streams.session.timeout.ms=3600000
group.streams.initial.rebalance.delay.ms=0
group.streams.num.standby.replicas=1
`

// streamsApplication is the threads of a streams group, which send their heartbeats in turn.
type streamsApplication struct {
	*operator
	id      string
	threads []*streamsapp.Member
}

func (a *streamsApplication) join(process string) *streamsapp.Member {
	m := &streamsapp.Member{Group: a.id, ID: fmt.Sprint("thread-", len(a.threads)), Process: process, Topology: streamsapp.Counting(a.id, a.id)}
	counter := &m.Topology.Subtopologies[1]
	counter.RepartitionSourceTopics[0].ReplicationFactor, counter.StateChangelogTopics[0].ReplicationFactor = 3, 3
	a.threads = append(a.threads, m)
	a.await("a thread to join "+a.id, func(ctx context.Context) error { return a.beat(ctx, m) })
	return m
}

// beat sends a heartbeat. The group must know every member that it has answered, and give no task to two.
func (a *streamsApplication) beat(ctx context.Context, m *streamsapp.Member) error {
	err := m.Send(ctx, a.cl, m.Heartbeat())
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.GroupIDNotFound) {
		a.t.Fatalf("%s has lost %s: %v", a.id, m.ID, err)
	}
	var held []string
	for _, thread := range a.threads {
		held = append(held, streamsapp.Names(thread.Active)...)
		for _, task := range streamsapp.Names(slices.Concat(thread.Active, thread.Standby)) {
			held = append(held, task+" in "+thread.Process)
		}
	}
	if slices.Sort(held); len(slices.Compact(slices.Clone(held))) < len(held) {
		a.t.Fatalf("two threads of %s have the same task: %q", a.id, held)
	}
	return err
}

// settle waits until each thread runs its share of the four tasks.
func (a *streamsApplication) settle() {
	a.await("the tasks of "+a.id, func(ctx context.Context) (err error) {
		total := 0
		for _, m := range a.threads {
			err = cmp.Or(err, a.beat(ctx, m))
			n := len(streamsapp.Names(m.Active))
			if total += n; n < 4/len(a.threads) {
				err = cmp.Or(err, fmt.Errorf("%s has %d tasks; %+v", m.ID, n, m.Status))
			}
		}
		if total < 4 {
			err = cmp.Or(err, fmt.Errorf("%d tasks run", total))
		}
		return err
	})
}

// commit waits for the outcome want of a commit in partition 1.
func (a *streamsApplication) commit(m *streamsapp.Member, epoch int32, offset int64, want error) {
	a.await(fmt.Sprint("the commit of ", offset), func(ctx context.Context) error {
		topics, err := a.admin.ListTopics(ctx, a.id)
		if err != nil {
			return err
		}
		req := &kmsg.OffsetCommitRequest{Group: a.id, MemberID: m.ID, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: a.id, TopicID: topics[a.id].ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 1, Offset: offset, LeaderEpoch: -1}},
		}}}
		resp, err := req.RequestWith(ctx, a.cl)
		if err != nil {
			return err
		}
		if got := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); !errors.Is(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
}

func (a *streamsApplication) strikeCoordinator() {
	var id int32
	a.await("the coordinator of "+a.id, func(ctx context.Context) (err error) {
		id, err = a.threads[0].Coordinator(ctx, a.cl)
		return err
	})
	a.strike(a.nodes[id-1])
}

// rebalanceStreamsThroughFaults strikes the coordinator of a streams group in the middle of a rebalance. The
// next one must go on with it, and refuse the commit of a thread whose task has moved.
func rebalanceStreamsThroughFaults(o *operator) *node {
	a := &streamsApplication{operator: o, id: fmt.Sprint("streamed-", o.checks)}
	o.placement[a.id] = [][]int32{o.anyReplicas(3), o.anyReplicas(3)}
	o.tell("stream %s from %v", a.id, o.placement[a.id])
	o.createPlaced(a.id, o.placement[a.id])
	first := a.join("one")
	a.settle()
	epoch := first.Epoch
	a.commit(first, epoch, 7, nil)
	a.join("two")
	a.join(pick(o.random, "one", "two", "three"))
	o.await("the first thread to give up tasks", func(ctx context.Context) error {
		if err := a.beat(ctx, first); err != nil || len(streamsapp.Names(first.Active)) < 4 {
			return err
		}
		return errors.New("it has all")
	})
	a.strikeCoordinator()
	a.settle()
	a.commit(first, epoch, 8, kerr.StaleMemberEpoch) // a thread keeps the low partitions
	o.await("the offset of "+a.id, func(ctx context.Context) error {
		if offsets, err := o.admin.FetchOffsets(ctx, a.id); err != nil || offsets[a.id][1].At != 7 {
			return errors.Join(err, fmt.Errorf("it has %v", offsets))
		}
		return nil
	})
	for _, m := range a.threads {
		o.await("a thread to leave "+a.id, func(ctx context.Context) error {
			if err := m.Send(ctx, o.cl, m.Leave()); !errors.Is(err, kerr.UnknownMemberID) {
				return err
			}
			return nil
		})
	}
	for _, suffix := range []string{"", "-repartition", "-changelog"} {
		o.dropTopic(a.id + suffix)
	}
	return o.anyNode()
}
