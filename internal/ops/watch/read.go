package watch

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/types"
)

// Bounds of one request.
const (
	maxPartitions  = 2000 // of a listing of offsets
	maxGroups      = 100
	requestTimeout = 15 * time.Second
)

// read makes the next snapshot. The order matters: the commits come before the log ends.
func (w *Watcher) read(ctx context.Context, prev *Snapshot) *Snapshot {
	began := time.Now()
	s := &Snapshot{Since: prev.Since}
	if err := w.readTopics(ctx, s); err != nil {
		failed := *prev // show what was known, with its age
		failed.Problems = []string{"the cluster does not answer: " + err.Error()}
		return &failed
	}
	w.readGroups(ctx, s)
	w.readBounds(ctx, s)
	s.At = time.Now() // of the offsets, so that a slow answer below does not distort the rates
	w.readDirs(ctx, s)
	w.readEligible(ctx, s)
	w.readQuorum(ctx, s)
	for i := range s.Groups {
		s.Groups[i].bound(s)
	}
	s.Took = time.Since(began)
	w.skipMarkers(ctx, s)
	s.compare(prev)
	w.readAges(ctx, s)
	for i := range s.Groups {
		s.Groups[i].summarize(s.At)
	}
	return s
}

// Once reads the brokers and topics with their offsets and sizes, for a command that does
// not keep watching. The snapshot has no groups, quorum or rates.
func Once(ctx context.Context, cl *kgo.Client) (*Snapshot, error) {
	w, s := New(cl, Options{}), &Snapshot{}
	if err := w.readTopics(ctx, s); err != nil {
		return nil, err
	}
	w.readBounds(ctx, s)
	w.readDirs(ctx, s)
	s.At = time.Now()
	return s, nil
}

// Disks reads only the data directories of the brokers with these ids. It asks them side by
// side, so that one that is down does not use up the time of the others.
func Disks(ctx context.Context, cl *kgo.Client, brokers []int32) *Snapshot {
	each := make([]Snapshot, len(brokers))
	var asking sync.WaitGroup
	for i, id := range brokers {
		each[i].Cluster.Brokers = []Broker{{ID: id}}
		asking.Go(func() { New(cl, Options{}).readDirs(ctx, &each[i]) })
	}
	asking.Wait()
	s := &Snapshot{At: time.Now()}
	for i := range each {
		s.Cluster.Brokers, s.Problems = append(s.Cluster.Brokers, each[i].Cluster.Brokers...), append(s.Problems, each[i].Problems...)
	}
	return s
}

// request waits for its turn and returns a context for one request.
func (w *Watcher) request(ctx context.Context) (context.Context, context.CancelFunc) {
	_ = w.pace.wait(ctx) // if ctx has ended, the request fails at once
	return context.WithTimeout(ctx, requestTimeout)
}

func (s *Snapshot) problem(format string, args ...any) {
	const most = 20
	if text := fmt.Sprintf(format, args...); len(s.Problems) < most && !slices.Contains(s.Problems, text) {
		s.Problems = append(s.Problems, text)
	}
}

func (w *Watcher) readTopics(parent context.Context, s *Snapshot) error {
	ctx, cancel := w.request(parent)
	defer cancel()
	meta, err := w.adm.Metadata(ctx)
	if err != nil {
		return err
	}
	s.Cluster = Cluster{ID: meta.Cluster}
	for _, b := range meta.Brokers {
		row := Broker{ID: b.NodeID, Address: net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))}
		if b.Rack != nil {
			row.Rack = *b.Rack
		}
		s.Cluster.Brokers = append(s.Cluster.Brokers, row)
	}
	slices.SortFunc(s.Cluster.Brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	for _, d := range meta.Topics.Sorted() {
		t := Topic{Name: d.Topic, ID: types.UUID(d.ID), Internal: d.IsInternal, Replicas: d.Partitions.NumReplicas(), Size: -1}
		if d.Err != nil {
			t.Err = d.Err.Error()
		}
		for _, p := range d.Partitions.Sorted() {
			t.Partitions = append(t.Partitions, Partition{
				ID: p.Partition, Leader: p.Leader, Epoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR, Offline: p.OfflineReplicas,
				Start: -1, Stable: -1, End: -1, Size: -1,
			})
			s.Cluster.count(p)
		}
		s.Topics = append(s.Topics, t)
	}
	return nil
}

// count adds a partition to the brokers that hold it.
func (c *Cluster) count(p kadm.PartitionDetail) {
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

// readBounds reads where the logs start and end, some topics at a time. Partitions without
// a leader are left out, because the client would wait for one.
func (w *Watcher) readBounds(parent context.Context, s *Snapshot) {
	some, n := map[string]logbounds.Topic{}, 0
	flush := func() {
		if n == 0 {
			return
		}
		ctx, cancel := w.request(parent)
		defer cancel()
		b := logbounds.Of(ctx, w.cl, some)
		for name := range some {
			s.Topic(name).bound(s, b)
		}
		some, n = map[string]logbounds.Topic{}, 0
	}
	for i := range s.Topics {
		t := &s.Topics[i]
		ask := logbounds.Topic{ID: t.ID}
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				ask.Partitions = append(ask.Partitions, p.ID)
			}
		}
		if len(ask.Partitions) == 0 {
			continue
		}
		some[t.Name] = ask
		if n += len(ask.Partitions); n >= maxPartitions {
			flush()
		}
	}
	flush()
}

func (t *Topic) bound(s *Snapshot, b *logbounds.Bounds) {
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if p.Leader < 0 {
			continue
		}
		start, err := b.Find(b.LogStart, t.Name, p.ID)
		end, err2 := b.Find(b.HighWatermark, t.Name, p.ID)
		if err := cmp.Or(err, err2); err != nil {
			s.problem("the offsets of topic %s could not be read: %v", t.Name, err)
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

// readDirs reads the sizes of the logs, broker by broker.
func (w *Watcher) readDirs(parent context.Context, s *Snapshot) {
	for i := range s.Cluster.Brokers {
		b := &s.Cluster.Brokers[i]
		ctx, cancel := w.request(parent)
		dirs, err := w.adm.DescribeBrokerLogDirs(ctx, b.ID, nil)
		cancel()
		if err != nil {
			s.problem("broker %d does not tell the sizes of its logs: %v", b.ID, err)
			continue
		}
		for _, d := range dirs.Sorted() {
			row := Dir{Path: d.Dir, Size: d.Size(), Total: d.TotalBytes, Usable: d.UsableBytes}
			if d.Err != nil {
				row.Err = d.Err.Error()
			}
			b.Dirs = append(b.Dirs, row)
			d.Topics.Each(func(l kadm.DescribedLogDirPartition) {
				if t := s.Topic(l.Topic); t != nil && !l.IsFuture {
					t.sized(b.ID, l)
				}
			})
		}
	}
}

// sized sets the size of a partition if the broker leads it.
func (t *Topic) sized(broker int32, l kadm.DescribedLogDirPartition) {
	if p := t.Partition(l.Partition); p != nil && p.Leader == broker {
		p.Size = l.Size
		t.Size = max(0, t.Size) + l.Size
	}
}

// maxEligible bounds for how many topics the eligible leader replicas are read.
const maxEligible = 100

// readEligible reads the eligible leader replicas of the topics that have an unhealthy
// partition. The others have none (KIP-966).
func (w *Watcher) readEligible(parent context.Context, s *Snapshot) {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.ResponsePartitionLimit = maxPartitions
	for _, t := range s.Topics {
		if len(req.Topics) < maxEligible && slices.ContainsFunc(t.Partitions, func(p Partition) bool { return !p.Healthy() }) {
			rt := kmsg.NewDescribeTopicPartitionsRequestTopic()
			rt.Topic = t.Name
			req.Topics = append(req.Topics, rt)
		}
	}
	if len(req.Topics) == 0 {
		return
	}
	ctx, cancel := w.request(parent)
	defer cancel()
	resp, err := req.RequestWith(ctx, w.cl)
	if err != nil {
		return // the cluster is older than Kafka 3.7 and has none
	}
	for _, rt := range resp.Topics {
		if rt.Topic == nil || s.Topic(*rt.Topic) == nil {
			continue
		}
		for _, rp := range rt.Partitions {
			if p := s.Topic(*rt.Topic).Partition(rp.Partition); p != nil {
				p.ELR = rp.EligibleLeaderReplicas
			}
		}
	}
}

// readQuorum reads the metadata quorum and the feature levels. Clusters that do not know
// these requests show neither.
func (w *Watcher) readQuorum(parent context.Context, s *Snapshot) {
	ctx, cancel := w.request(parent)
	defer cancel()
	req := kmsg.NewPtrDescribeQuorumRequest()
	t := kmsg.NewDescribeQuorumRequestTopic()
	t.Topic = "__cluster_metadata"
	t.Partitions = append(t.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, w.cl)
	if err == nil && resp.ErrorCode == 0 && len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 && resp.Topics[0].Partitions[0].ErrorCode == 0 {
		s.Cluster.Quorum = quorum(&resp.Topics[0].Partitions[0])
	}
	versions := kmsg.NewPtrApiVersionsRequest()
	versions.ClientSoftwareName, versions.ClientSoftwareVersion = "tidemark", "1"
	if v, err := versions.RequestWith(ctx, w.cl); err == nil && v.ErrorCode == 0 {
		s.Cluster.Features = features(v)
	}
}

func quorum(p *kmsg.DescribeQuorumResponseTopicPartition) *Quorum {
	q := &Quorum{Leader: p.LeaderID, Epoch: p.LeaderEpoch, HighWatermark: p.HighWatermark}
	end := p.HighWatermark
	for _, v := range p.CurrentVoters {
		if v.ReplicaID == p.LeaderID {
			end = max(end, v.LogEndOffset)
		}
	}
	rows := func(members []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) []QuorumMember {
		var out []QuorumMember
		for _, m := range members {
			out = append(out, QuorumMember{ID: m.ReplicaID, Behind: max(0, end-m.LogEndOffset), CaughtUpMs: m.LastCaughtUpTimestamp})
		}
		slices.SortFunc(out, func(a, b QuorumMember) int { return cmp.Compare(a.ID, b.ID) })
		return out
	}
	q.Voters, q.Observers = rows(p.CurrentVoters), rows(p.Observers)
	return q
}

func features(v *kmsg.ApiVersionsResponse) []Feature {
	var out []Feature
	for _, f := range v.SupportedFeatures {
		row := Feature{Name: f.Name, Max: f.MaxVersion}
		for _, l := range v.FinalizedFeatures {
			if l.Name == f.Name {
				row.Level = l.MaxVersionLevel
			}
		}
		out = append(out, row)
	}
	slices.SortFunc(out, func(a, b Feature) int { return cmp.Compare(a.Name, b.Name) })
	return out
}
