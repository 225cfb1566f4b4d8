package consume

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

// assignment has the partitions that the command reads, and the offsets at which it began.
type assignment map[partition]int64

// kgoOffsets are franz-go's form of an assignment.
type kgoOffsets = map[string]map[int32]kgo.Offset

// alone returns the options of a client that reads all partitions, without a group.
func (r *reader) alone() []kgo.Opt {
	all, starts := assignment{}, kgoOffsets{}
	for p, s := range r.spans {
		all[p] = s.start
		if r.o.exitAtEnd && s.start >= s.limit() {
			continue
		}
		if starts[p.topic] == nil {
			starts[p.topic] = map[int32]kgo.Offset{}
		}
		starts[p.topic][p.id] = kgo.NewOffset().At(s.start)
	}
	r.assigned.Store(&all)
	return []kgo.Opt{kgo.ConsumePartitions(starts)}
}

// member returns the options of a client that gets its partitions from the group.
func (r *reader) member() []kgo.Opt {
	topics := map[string]bool{}
	for p := range r.spans {
		topics[p.topic] = true
	}
	unassign := func(context.Context, *kgo.Client, map[string][]int32) { r.assigned.Store(nil) }
	return []kgo.Opt{
		kgo.ConsumerGroup(r.o.group),
		kgo.ConsumeTopics(slices.Collect(maps.Keys(topics))...),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(), // until what was polled is printed and committed
		// These assignors hand out all partitions at once. A cooperative one first gives a
		// new member none, which --exit-at-end would take for the end.
		kgo.Balancers(kgo.RangeBalancer(), kgo.RoundRobinBalancer()),
		kgo.OnPartitionsRevoked(unassign),
		kgo.OnPartitionsLost(unassign),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, got map[string][]int32) {
			if len(got) == 0 { // then the client does not call resume
				r.assigned.Store(&assignment{})
			}
		}),
		kgo.AdjustFetchOffsetsFn(r.resume),
	}
}

// resume gets the commits of a new assignment, and applies --from where there is none.
func (r *reader) resume(_ context.Context, commits kgoOffsets) (kgoOffsets, error) {
	got := assignment{}
	for topic, partitions := range commits {
		for id, commit := range partitions {
			p := partition{topic, id}
			seeks := r.o.like == app.Kcat && r.o.fromGiven // in kcat, -o overrides the commits
			if got[p] = commit.EpochOffset().Offset; got[p] < 0 || seeks {
				got[p] = r.spans[p].start // 0 for a partition that was added meanwhile
				partitions[id] = kgo.NewOffset().At(got[p])
			}
		}
	}
	r.assigned.Store(&got)
	return commits, nil
}

// isFenced reports whether the group has dropped the member, as after a live reset or an expired session.
func isFenced(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration)
}

// rejoin lets a fenced member continue from the group's offsets. It fails if the command is about to end, and with
// --exit-at-end, because an export must not repeat records.
func (r *reader) rejoin(ctx context.Context, cause error) error {
	if r.o.exitAtEnd || r.enough() || ctx.Err() != nil {
		return app.Failed("group %s has fenced this member: %w", r.o.group, cause).
			Fix("run the command again to resume at the committed offsets; records may repeat")
	}
	if !r.fenced {
		r.a.Note("note: group %s has fenced this member; it rejoins at the committed offsets, so records may repeat", r.o.group)
	}
	r.fenced = true
	return nil
}

// commit commits printed records, also if the user has just interrupted the command.
func (r *reader) commit(parent context.Context, cl *kgo.Client, printed []*kgo.Record) error {
	if r.o.group == "" || r.o.noCommits || len(printed) == 0 {
		return nil
	}
	ctx, cancel := r.a.Request(context.WithoutCancel(parent))
	defer cancel()
	switch err := cl.CommitRecords(ctx, printed...); {
	case isFenced(err):
		return r.rejoin(parent, err)
	case err != nil:
		return app.Explain(err, "", "group %s may re-read the last records: commit", r.o.group)
	}
	r.fenced = false
	return nil
}

// commitIdle commits the start offsets of the partitions from which nothing was read, as the Java consumer does when it
// closes. The group's next run then gets what was written in between.
func (r *reader) commitIdle(ctx context.Context, cl *kgo.Client) error {
	assigned := r.assigned.Load()
	if assigned == nil {
		return nil
	}
	var before []*kgo.Record
	for p, start := range *assigned {
		if _, read := r.next[p]; !read {
			before = append(before, &kgo.Record{Topic: p.topic, Partition: p.id, Offset: start - 1, LeaderEpoch: -1})
		}
	}
	return r.commit(ctx, cl, before)
}
