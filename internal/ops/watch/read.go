package watch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
)

// read makes the next snapshot.
func (w *Watcher) read(ctx context.Context, prev *Snapshot) *Snapshot {
	began := time.Now()
	s, err := Once(ctx, w.from)
	if err != nil {
		failed := *prev // show what was known, with its age
		failed.Gaps = cover.Gaps{cluster.GapOf("the cluster, which does not answer", err)}
		return &failed
	}
	s.readEligible(ctx, w.from)
	s.readQuorum(ctx, w.from)
	s.readBackups(ctx, w.from)
	s.readLosses(ctx, w.from, prev.Losses)
	groups := w.groups.Survey(ctx, survey.Scope{}, w.o.Lines)
	views, _ := cover.Seen(groups)
	for _, v := range views {
		s.Groups = append(s.Groups, groupOf(v))
	}
	unlisted := survey.Unlisted(groups)
	s.Gaps, s.Unlisted, s.groups = append(s.Gaps, unlisted...), len(unlisted) > 0, survey.Judge(groups)
	s.ListFailed = len(unlisted.Failures()) > 0
	s.Took = time.Since(began)
	s.compare(prev)
	return s
}

// Once reads the brokers and topics with their offsets and sizes, for a command that does
// not keep watching. The snapshot has no groups, quorum or rates.
func Once(ctx context.Context, from *cluster.Reader) (*Snapshot, error) {
	reading, err := from.Layout(ctx, nil)
	if err != nil {
		return nil, err
	}
	layout, gaps := cover.Seen(reading)
	s := &Snapshot{Gaps: slices.Clone(gaps), TopicGaps: gaps, Cluster: clusterOf(layout.Nodes)}
	var names []string
	for _, t := range layout.Topics {
		if s.addTopic(t); t.Err == nil {
			names = append(names, t.Name)
		}
	}
	logs, gaps := cover.Seen(from.Bounds(ctx, names...))
	s.At = time.Now() // of the offsets, so that a slow answer below does not distort the rates
	s.Gaps = append(s.Gaps, gaps...)
	for i := range s.Topics {
		s.Topics[i].bound(logs)
		s.Topics[i].tier(logs)
	}
	s.readDirs(ctx, from, layout.IDs())
	return s, nil
}

// Disks reads only the data directories of the brokers.
func Disks(ctx context.Context, from *cluster.Reader, nodes cluster.Nodes) *Snapshot {
	s := &Snapshot{Cluster: clusterOf(nodes)}
	s.readDirs(ctx, from, nodes.IDs())
	s.At = time.Now()
	return s
}

func clusterOf(nodes cluster.Nodes) Cluster {
	c := Cluster{ID: nodes.ID}
	for _, b := range nodes.Brokers {
		c.Brokers = append(c.Brokers, Broker{ID: b.ID, Address: b.Address(), Rack: b.Rack})
	}
	return c
}

func (s *Snapshot) addTopic(d cluster.Topic) {
	t := Topic{Name: d.Name, ID: d.ID, Internal: d.Internal, Size: -1}
	if d.Err != nil {
		t.Err = d.Err.Error()
	}
	for _, p := range d.Partitions {
		t.Replicas = max(t.Replicas, len(p.Replicas))
		t.Partitions = append(t.Partitions, Partition{
			ID: p.ID, Leader: p.Leader, Epoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR, Offline: p.Offline,
			Start: -1, Stable: -1, End: -1, Size: -1,
		})
		s.Cluster.count(p)
	}
	s.Topics = append(s.Topics, t)
}

// count adds a partition to the brokers that hold it.
func (c *Cluster) count(p cluster.Partition) {
	for i := range c.Brokers {
		b := &c.Brokers[i]
		if p.Leader == b.ID {
			b.Leaders++
		}
		if slices.Contains(p.Replicas, b.ID) {
			b.Replicas++
			if !slices.Contains(p.ISR, b.ID) {
				b.Behind++
			}
		}
	}
}

func (t *Topic) bound(b *logbounds.Bounds) {
	for i := range t.Partitions {
		p := &t.Partitions[i]
		start, err := b.Find(b.LogStart, t.Name, p.ID)
		end, err2 := b.Find(b.HighWatermark, t.Name, p.ID)
		if cmp.Or(err, err2) != nil {
			t.Partial = true
			continue
		}
		p.Start, p.End = start.Offset, end.Offset
		if stable, err := b.Find(b.LastStable, t.Name, p.ID); err == nil {
			p.Stable = stable.Offset
		}
		t.Records += max(0, p.End-p.Start)
		t.ends += p.End
	}
}

func (t *Topic) tier(b *logbounds.Bounds) {
	t.Tiered = len(b.Tiers[t.Name]) > 0
	if !t.Tiered {
		return
	}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		p.Tier = b.Tier(t.Name, p.ID)
		if _, known := logbounds.TieredSize(p.Tier); known && t.RemoteSize >= 0 {
			t.RemoteSize += p.Tier.RemoteBytes
		} else {
			t.RemoteSize = -1
		}
	}
}

// readDirs reads the sizes of the logs. That of a partition is its leader's.
func (s *Snapshot) readDirs(ctx context.Context, from *cluster.Reader, brokers []int32) {
	dirs, gaps := cover.Seen(from.LogDirs(ctx, brokers))
	s.DirsForbidden = len(gaps.Forbidden()) > 0
	s.Gaps = append(s.Gaps, gaps...)
	for _, d := range dirs {
		row := Dir{Path: d.Path, Size: d.Size, Total: d.Total, Usable: d.Usable}
		if d.Err != nil {
			row.Err = d.Err.Error()
		}
		b := &s.Cluster.Brokers[slices.Index(brokers, d.Broker)]
		b.Dirs = append(b.Dirs, row)
		for at, size := range d.Sizes {
			t := s.Topic(at.Topic)
			if t == nil {
				continue
			}
			if p := t.Partition(at.Partition); p != nil && p.Leader == d.Broker {
				p.Size, t.Size = size, max(0, t.Size)+size
			}
		}
	}
}

// readEligible reads the eligible leader replicas of the topics that have an unhealthy
// partition. The others have none (KIP-966).
func (s *Snapshot) readEligible(ctx context.Context, from *cluster.Reader) {
	var weak []string
	for _, t := range s.Topics {
		if slices.ContainsFunc(t.Partitions, func(p Partition) bool { return !p.Healthy() }) {
			weak = append(weak, t.Name)
		}
	}
	if len(weak) == 0 {
		return
	}
	reading, err := from.Partitions(ctx, weak)
	layout, gaps := cover.Seen(reading)
	if err != nil {
		gaps = cover.Gaps{cluster.GapOf("eligible leader replicas", err)}
	}
	s.Gaps = append(s.Gaps, gaps...)
	for _, d := range layout.Topics {
		t := s.Topic(d.Name)
		for _, described := range d.Partitions {
			if t != nil && t.Partition(described.ID) != nil {
				t.Partition(described.ID).ELR = described.ELR
			}
		}
	}
}

// readQuorum reads the metadata quorum and the feature levels. Clusters that do not know
// these requests show neither.
func (s *Snapshot) readQuorum(ctx context.Context, from *cluster.Reader) {
	switch q, err := from.Quorum(ctx); {
	case err == nil:
		s.Cluster.Quorum = quorum(q)
	case !cluster.Unsupported(err):
		s.Gaps = append(s.Gaps, cluster.GapOf("the metadata quorum", err))
	}
	s.Cluster.Features, _ = from.Features(ctx) // no verdict depends on them
}

func (s *Snapshot) readBackups(ctx context.Context, from *cluster.Reader) {
	var brokers []int32
	for _, b := range s.Cluster.Brokers {
		brokers = append(brokers, b.ID)
	}
	backups, gaps := cover.Seen(from.Backups(ctx, brokers))
	s.Cluster.Backups = backups
	s.Gaps = append(s.Gaps, gaps...)
}

func quorum(read *cluster.Quorum) *Quorum {
	q := &Quorum{Leader: read.Leader, Epoch: read.LeaderEpoch, HighWatermark: read.HighWatermark, Late: read.Behind(time.Now().UnixMilli())}
	end := read.HighWatermark
	for _, r := range read.Replicas {
		if r.ID == read.Leader {
			end = max(end, r.LogEnd)
		}
	}
	slices.SortFunc(read.Replicas, func(a, b cluster.QuorumReplica) int { return cmp.Compare(a.ID, b.ID) })
	for _, r := range read.Replicas {
		m := QuorumMember{ID: r.ID, Behind: max(0, end-r.LogEnd)}
		if slices.Contains(read.Voters, r.ID) {
			q.Voters = append(q.Voters, m)
		} else {
			q.Observers = append(q.Observers, m)
		}
	}
	return q
}
