package evidence

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// Options of Take.
type Options struct {
	Client   *kgo.Client
	Surveyor *survey.Surveyor
	Lines    line.Options
	// Topics and Groups restrict what is read. Nil means all.
	Topics []string
	Groups []string
	Why    string
	// Timeout bounds each step, so that one broker that does not answer does not keep the
	// tool from the others.
	Timeout time.Duration
}

// Take reads the state of a cluster. It returns an error only if the cluster or its
// partitions cannot be described, or ctx has ended. Everything else that could not be
// read is listed in the manifest.
//
// The order matters, because the cluster goes on in the meantime. Commits are read before
// the log ends, so that no commit can seem to be beyond an end.
func Take(ctx context.Context, o Options) (*Evidence, error) {
	e := &Evidence{Manifest: Manifest{Format: Format, Why: o.Why, Topics: o.Topics, Groups: o.Groups, FromMs: time.Now().UnixMilli(), Missing: []Missing{}}}
	adm := kadm.NewClient(o.Client)
	step := func(do func(context.Context)) {
		ctx, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		do(ctx)
	}
	var err error
	step(func(ctx context.Context) { err = e.readCluster(ctx, adm) })
	if err != nil {
		return nil, err
	}
	step(func(ctx context.Context) {
		if e.Cluster.Quorum, err = ReadQuorum(ctx, o.Client); err != nil {
			e.Manifest.miss("metadata quorum", err)
		}
	})
	step(func(ctx context.Context) { err = e.describe(ctx, o.Client, o.Topics) })
	if err != nil {
		return nil, fmt.Errorf("describe the partitions: %w", err)
	}
	step(func(ctx context.Context) { e.readGroups(ctx, o) })
	step(func(ctx context.Context) { e.readLogs(ctx, o.Client) })
	step(func(ctx context.Context) { e.readEpochs(ctx, adm) })
	step(func(ctx context.Context) { e.readProducers(ctx, adm) })
	step(func(ctx context.Context) { e.readSettings(ctx, adm) })
	e.Manifest.ToMs = time.Now().UnixMilli()
	return e, ctx.Err()
}

func (e *Evidence) readCluster(ctx context.Context, adm *kadm.Client) error {
	m, err := adm.BrokerMetadata(ctx)
	if err != nil {
		return err
	}
	e.Manifest.Cluster, e.Cluster.ID, e.Cluster.Nodes = m.Cluster, m.Cluster, []Node{}
	for _, b := range m.Brokers {
		n := Node{ID: b.NodeID, Host: b.Host, Port: b.Port}
		if b.Rack != nil {
			n.Rack = *b.Rack
		}
		e.Cluster.Nodes = append(e.Cluster.Nodes, n)
	}
	slices.SortFunc(e.Cluster.Nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	return nil
}

func (e *Evidence) readGroups(ctx context.Context, o Options) {
	names := o.Groups
	if names == nil {
		var err error
		if names, err = o.Surveyor.Names(ctx); err != nil {
			e.Manifest.miss(listOfGroups, err)
		}
	}
	e.Groups = o.Surveyor.ReadAll(ctx, names, o.Lines)
	for i := range e.Groups {
		g := &e.Groups[i]
		if g.Err != nil {
			e.Manifest.miss("group "+g.Group, g.Err)
		}
		if o.Topics != nil {
			g.Lines = slices.DeleteFunc(g.Lines, func(l line.Line) bool { return !slices.Contains(o.Topics, l.Topic) })
		}
		for _, l := range g.Lines {
			for _, p := range l.Problems {
				e.Manifest.Missing = append(e.Manifest.Missing, Missing{fmt.Sprintf("group %s, %s/%d", g.Group, l.Topic, l.Partition), p})
			}
		}
	}
}

func (e *Evidence) readProducers(ctx context.Context, adm *kadm.Client) {
	e.Producers = []Producer{}
	led := kadm.TopicsSet{}
	for _, p := range e.Partitions {
		if p.Leader >= 0 {
			led.Add(p.Topic, p.Partition)
		}
	}
	if len(led) == 0 { // an empty set would mean all topics
		return
	}
	found, err := adm.DescribeProducers(ctx, led)
	if err != nil {
		e.Manifest.miss("producers", err)
	}
	for _, p := range found.SortedPartitions() {
		if p.Err != nil {
			e.Manifest.miss(fmt.Sprintf("producers of %s/%d", p.Topic, p.Partition), p.Err)
		}
		for _, d := range p.ActiveProducers.Sorted() {
			out := Producer{Topic: p.Topic, Partition: p.Partition, ID: d.ProducerID, Epoch: int32(d.ProducerEpoch), LastSequence: d.LastSequence, LastMs: d.LastTimestamp}
			if d.CurrentTxnStartOffset >= 0 {
				out.OpenTxnOffset = boundary.At(d.CurrentTxnStartOffset)
			}
			e.Producers = append(e.Producers, out)
		}
	}
}

// keptSettings are always saved, because they decide what can be lost. Others are saved
// if they were set for the topic.
var keptSettings = []string{
	"cleanup.policy", "delete.retention.ms", "max.message.bytes", minISR, "retention.bytes", "retention.ms", "unclean.leader.election.enable",
}

const minISR = "min.insync.replicas"

func (e *Evidence) readSettings(ctx context.Context, adm *kadm.Client) {
	topics := map[string]*Topic{}
	for _, p := range e.Partitions {
		topics[p.Topic] = &Topic{Name: p.Topic, ID: p.TopicID, Settings: map[string]string{}}
	}
	names := slices.Sorted(maps.Keys(topics))
	if len(names) == 0 {
		return
	}
	found, err := adm.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		e.Manifest.miss("settings of topics", err)
	}
	for _, r := range found {
		if r.Err != nil {
			e.Manifest.miss("settings of topic "+r.Name, r.Err)
		}
		t := topics[r.Name]
		for _, c := range r.Configs {
			own := c.Source == kmsg.ConfigSourceDynamicTopicConfig
			if t == nil || c.Value == nil || c.Sensitive || !own && !slices.Contains(keptSettings, c.Key) {
				continue
			}
			t.Settings[c.Key] = *c.Value
			if !own {
				t.Inherited = append(t.Inherited, c.Key)
			}
		}
	}
	for _, name := range names {
		e.Topics = append(e.Topics, *topics[name])
	}
	for i := range e.Partitions {
		p := &e.Partitions[i]
		p.MinISR = number(topics[p.Topic].Settings[minISR])
	}
}
