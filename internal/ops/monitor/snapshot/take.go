package snapshot

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/offsets"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/txns"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/lag"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/lag/partitionlag"
)

// Options of Take.
type Options struct {
	// Surveyor reads the groups, and its reader everything else.
	Surveyor *lag.Surveyor
	Lines    partitionlag.Options
	// Topics and Groups restrict what is read. Nil means all.
	Topics []string
	Groups []string
	Why    string
	// Timeout bounds each step, so that one broker that does not answer does not keep the
	// tool from the others.
	Timeout time.Duration
	// NoMarks leaves out the first records of the epochs, for those who read again and again.
	NoMarks bool
	// Waiting is called before Take watches groups whose verdict depends on how they move. It
	// does that last, so that all else is read at once. If Waiting is nil, it does not watch.
	Waiting func(time.Duration)
}

// Take reads the state of a cluster. It returns an error only if no broker describes the
// partitions, or ctx has ended. Everything else that could not be read is listed in the
// manifest.
//
// The order matters, because the cluster goes on in the meantime. Commits are read before
// the log ends, so that no commit can seem to be beyond an end. A group that is watched has
// a later time, and its lines have the log ends of that time.
func Take(ctx context.Context, o Options) (*Evidence, error) {
	e := &Evidence{Manifest: Manifest{Format: Format, Why: o.Why, Topics: o.Topics, Groups: o.Groups, FromMs: time.Now().UnixMilli(), Missing: []Missing{}}}
	t := taker{e, o, o.Surveyor.Reader()}
	first, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	if err := t.partitions(first); err != nil {
		return nil, err
	}
	limited := func(steps ...func(context.Context)) {
		for _, step := range steps {
			ctx, cancel := context.WithTimeout(ctx, o.Timeout)
			step(ctx)
			cancel()
		}
	}
	limited(t.fenced, t.quorum)
	scope := lag.Scope{Groups: o.Groups, Topics: o.Topics}
	groups := o.Surveyor.Survey(ctx, scope, o.Lines) // the surveyor bounds each of its parts, and there may be thousands of groups
	limited(t.bounds, t.ends, t.epochs, t.marks, t.producers, t.settings, t.tiers)
	e.Manifest.ToMs = time.Now().UnixMilli()
	if o.Waiting != nil {
		groups = o.Surveyor.Confirm(ctx, groups, scope, o.Lines, o.Waiting)
	}
	t.groups(groups)
	return e, ctx.Err()
}

// taker fills an evidence.
type taker struct {
	e *Evidence
	o Options
	r *cluster.Reader
}

func (t taker) partitions(ctx context.Context) error {
	read, err := t.r.Partitions(ctx, t.o.Topics)
	if err != nil {
		return err
	}
	e := t.e
	layout, gaps := coverage.Seen(read)
	e.Manifest.Cluster, e.Cluster.ID, e.Cluster.Nodes = layout.ID, layout.ID, layout.Brokers
	for _, g := range gaps {
		if !strings.HasPrefix(g.What, oneTopic) { // those are noted below, also if the topic does not exist
			e.Manifest.miss(g)
		}
	}
	for _, topic := range layout.Topics {
		if i := slices.IndexFunc(topic.Partitions, func(p cluster.Partition) bool { return len(p.Replicas) == 0 }); i >= 0 {
			topic.Err = fmt.Errorf("the broker has not described partition %d", topic.Partitions[i].ID) // each has a replica
		}
		if topic.Err != nil {
			e.Manifest.miss(cluster.GapOf(oneTopic+topic.Name, topic.Err))
			continue
		}
		e.Topics = append(e.Topics, Topic{Name: topic.Name, ID: topic.ID, Settings: map[string]string{}})
		for _, p := range topic.Partitions {
			e.Partitions = append(e.Partitions, Partition{
				Topic: topic.Name, TopicID: topic.ID, Partition: p.ID, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
				Replicas: p.Replicas, ISR: p.ISR, ELR: p.ELR, LastKnownELR: p.LastKnownELR, Offline: p.Offline,
			})
		}
	}
	return nil
}

func (t taker) fenced(ctx context.Context) {
	fenced, gaps := coverage.Seen(t.r.Fenced(ctx))
	t.e.Cluster.Fenced = fenced
	t.e.Manifest.miss(gaps...)
}

func (t taker) quorum(ctx context.Context) {
	var err error
	if t.e.Cluster.Quorum, err = t.r.Quorum(ctx); err != nil {
		t.e.Manifest.miss(cluster.GapOf("metadata quorum", err))
	}
}

func (t taker) groups(read coverage.Reading[[]lag.View]) {
	e := t.e
	e.Groups, _ = coverage.Seen(read)
	unread := lag.Unlisted(read)
	for _, g := range e.Groups {
		for _, gap := range g.Gaps {
			if !slices.Contains(unread, gap) {
				unread = append(unread, gap)
			}
		}
	}
	e.Manifest.missIn(listOfGroups, unread)
	for _, gap := range coverage.GapsOf(read) {
		if !slices.Contains(unread, gap) { // a value of a line, which is UNKNOWN
			gap.What = "in a group, " + gap.What
			e.Manifest.miss(gap)
		}
	}
}

// led returns the partitions that have a leader.
func (e *Evidence) led() []*Partition {
	var led []*Partition
	for i := range e.Partitions {
		if p := &e.Partitions[i]; p.Leader >= 0 {
			led = append(led, p)
		}
	}
	return led
}

func places(partitions []*Partition) []cluster.TopicPartition {
	out := make([]cluster.TopicPartition, len(partitions))
	for i, p := range partitions {
		out[i] = p.Place()
	}
	return out
}

func (e *Evidence) topicNames() []string {
	names := make([]string, len(e.Topics))
	for i, topic := range e.Topics {
		names[i] = topic.Name
	}
	return names
}

func (t taker) producers(ctx context.Context) {
	found, gaps := coverage.Seen(txns.Producers(ctx, t.r, places(t.e.led())))
	t.e.Manifest.miss(gaps...)
	t.e.Producers = make([]Producer, len(found))
	for i, p := range found {
		t.e.Producers[i] = Producer{Topic: p.Topic, Partition: p.Partition, ID: p.ProducerID, Epoch: p.ProducerEpoch, LastSequence: p.LastSequence, LastMs: p.LastTimestamp}
		if p.CurrentTxnStartOffset >= 0 {
			t.e.Producers[i].OpenTxnOffset = offsets.At(p.CurrentTxnStartOffset)
		}
	}
}

// settings saves those that decide what can be lost, and those that were set for the topic.
func (t taker) settings(ctx context.Context) {
	e := t.e
	found, gaps := coverage.Seen(t.r.TopicSettings(ctx, e.topicNames()))
	e.Manifest.miss(gaps...)
	least := map[string]Offset{}
	for i := range e.Topics {
		topic := &e.Topics[i]
		for _, s := range found[topic.Name] {
			own := s.Source == kmsg.ConfigSourceDynamicTopicConfig.String()
			if s.Value == nil || s.Sensitive || !own && safety[s.Name] == nil && s.Name != MaxBatchBytes {
				continue
			}
			topic.Settings[s.Name] = *s.Value
			if s.Name == minISR {
				topic.HasDefaultMinISR = s.Source == kmsg.ConfigSourceDefaultConfig.String()
			}
			if !own {
				topic.Inherited = append(topic.Inherited, s.Name)
			}
		}
		if n, err := strconv.ParseInt(topic.Settings[minISR], 10, 64); err == nil {
			least[topic.Name] = offsets.At(n)
		}
	}
	for i := range e.Partitions {
		e.Partitions[i].MinISR = least[e.Partitions[i].Topic]
	}
}

// MaxBatchBytes is the setting that bounds a batch of records. It is always saved.
const MaxBatchBytes = "max.message.bytes"
