package replica

import (
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/extension/trafficreport"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// consumerIdleMs is how long a consumer must have received nothing before a new one may evict it.
const consumerIdleMs = 60_000

// zone is where the receiver of some bytes is, as seen from this broker.
type zone uint8

const (
	unknownZone zone = iota
	sameZone
	otherZone
	zones
)

// flow counts bytes by zone.
type flow [zones]atomic.Int64

func (f *flow) addTo(sum *trafficreport.Flow) {
	sum.SameZone += f[sameZone].Load()
	sum.CrossZone += f[otherZone].Load()
	sum.Unknown += f[unknownZone].Load()
}

// generation tells a group of counters from one that has replaced it. It is drawn when it is first reported.
type generation struct{ value atomic.Uint32 }

func (g *generation) get() uint32 {
	g.value.CompareAndSwap(0, rand.Uint32()|1)
	return g.value.Load()
}

// partitionTraffic counts the record bytes of one replica.
type partitionTraffic struct {
	generation             generation
	producedBytes, batches atomic.Int64
	replicated, consumed   flow
	viaBucketBytes         atomic.Int64
}

// brokerTraffic has the counters that belong to no partition.
type brokerTraffic struct {
	generation generation
	racks      atomic.Pointer[rackSet]

	mu        sync.Mutex // guards the fields below, and is a leaf
	consumers map[trafficreport.ConsumerID]*consumerTraffic
	sweptMs   int64
}

// rackSet has the racks of the brokers in one image. It never changes.
type rackSet struct {
	of    image.Cluster
	names map[string]bool
}

type consumerTraffic struct {
	generation generation
	consumed   flow
	lastMs     int64
}

// countProduced counts a batch that has arrived, even if it will be rejected.
func (p *Partition) countProduced(sizeBytes int) {
	p.traffic.producedBytes.Add(int64(sizeBytes))
	p.traffic.batches.Add(1)
}

// countDirect counts record bytes that this broker sends to another replica itself. CountFetched calls it for the
// response to a Fetch request.
func (p *Partition) countDirect(follower int32, sizeBytes int) {
	p.traffic.replicated[p.m.zoneOfBroker(follower)].Add(int64(sizeBytes))
}

// countViaBucket counts record bytes that a follower receives through the bucket. Call it once for each follower.
func (p *Partition) countViaBucket(sizeBytes int) { p.traffic.viaBucketBytes.Add(int64(sizeBytes)) }

// CountFetched counts the response to a Fetch request. Fetch cannot do that, because a quota may withhold its results.
func (m *Manager) CountFetched(in *FetchInput, results []FetchResult) {
	t := m.table.Load()
	where, located := unknownZone, false
	for i := range results {
		res := &results[i]
		sizeBytes := res.Records.SizeBytes()
		if sizeBytes == 0 {
			continue
		}
		p := t.get(res.TP.Topic, res.TP.Partition)
		if p == nil {
			continue
		}
		if in.fromFollower() {
			p.countDirect(in.ReplicaID, sizeBytes)
			continue
		}
		if !located {
			where, located = m.zoneOfClient(in.RackID), true
		}
		p.traffic.consumed[where].Add(int64(sizeBytes))
		if where != sameZone && !in.Client.Unlisted && p.tp.Topic != types.LossesTopic { // every broker reads that one
			m.traffic.countConsumer(in, p.tp.Topic, where, sizeBytes)
		}
	}
}

// CountShared counts record bytes for a share consumer. Its requests have no rack.
func (m *Manager) CountShared(tp types.TopicIDPartition, sizeBytes int) {
	if p := m.table.Load().get(tp.Topic, tp.Partition); p != nil {
		p.traffic.consumed[unknownZone].Add(int64(sizeBytes))
	}
}

func (m *Manager) rackOf(broker int32) string {
	if b, ok := m.image.Load().Cluster.Broker(broker); ok && b.Rack != nil {
		return *b.Rack
	}
	return ""
}

func (m *Manager) zoneOfBroker(id int32) zone {
	switch own, other := m.rackOf(m.opts.NodeID), m.rackOf(id); {
	case own == "" || other == "":
		return unknownZone
	case own == other:
		return sameZone
	}
	return otherZone
}

// zoneOfClient does not trust a rack that no broker has. It may be another name for this broker's zone, as use1-az1 can
// be for us-east-1a.
func (m *Manager) zoneOfClient(rack string) zone {
	if rack == "" {
		return unknownZone
	}
	switch m.rackOf(m.opts.NodeID) {
	case "":
		return unknownZone
	case rack:
		return sameZone
	}
	if m.racks().names[rack] {
		return otherZone
	}
	return unknownZone
}

// racks caches its result, because iterating over the brokers allocates.
func (m *Manager) racks() *rackSet {
	cluster := m.image.Load().Cluster
	if set := m.traffic.racks.Load(); set != nil && set.of == cluster {
		return set
	}
	set := &rackSet{of: cluster, names: map[string]bool{}}
	for b := range cluster.All() {
		if b.Rack != nil {
			set.names[*b.Rack] = true
		}
	}
	m.traffic.racks.Store(set)
	return set
}

// countConsumer attributes bytes to a consumer, unless the table is full of active ones.
func (t *brokerTraffic) countConsumer(in *FetchInput, topic string, where zone, sizeBytes int) {
	id := trafficreport.ConsumerID{Topic: topic, ClientID: truncateName(in.Client.ID), Host: in.Client.Host, Rack: truncateName(in.RackID)}
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.consumers[id]
	if c == nil {
		if !t.makeRoom(in.nowMs) {
			return
		}
		id.ClientID, id.Rack = strings.Clone(id.ClientID), strings.Clone(id.Rack) // a substring would keep the whole name
		c = &consumerTraffic{}
		t.consumers[id] = c
	}
	c.consumed[where].Add(int64(sizeBytes))
	c.lastMs = in.nowMs
}

func truncateName(name string) string { return name[:min(len(name), trafficreport.MaxNameBytes)] }

// makeRoom reports whether another consumer fits. It scans a full table at most once per second.
func (t *brokerTraffic) makeRoom(nowMs int64) bool {
	if t.consumers == nil {
		t.consumers = map[trafficreport.ConsumerID]*consumerTraffic{}
	}
	if len(t.consumers) >= trafficreport.MaxConsumers && nowMs-t.sweptMs >= 1000 {
		t.sweptMs = nowMs
		maps.DeleteFunc(t.consumers, func(_ trafficreport.ConsumerID, c *consumerTraffic) bool { return nowMs-c.lastMs >= consumerIdleMs })
	}
	return len(t.consumers) < trafficreport.MaxConsumers
}

// Traffic returns the counters. It lists the partitions of one topic, which may be empty.
func (m *Manager) Traffic(topic string) *trafficreport.Report {
	r := &trafficreport.Report{
		Generation: m.traffic.generation.get(), ClockMs: m.opts.SteadyMs(),
		Rack: m.rackOf(m.opts.NodeID), FollowerFetching: m.opts.Config.Selector == rackAwareSelector,
		Consumers: m.traffic.reportConsumers(),
	}
	_, r.PackFault = m.opts.Transit.Fault()
	r.PackPuts, r.PackGets = m.opts.Transit.Requests()
	for h := range m.table.Load().topics() {
		sum := h.traffic()
		switch {
		case sum == trafficreport.Topic{Name: sum.Name, Generation: sum.Generation, UsesBucket: sum.UsesBucket}: // idle
		case len(r.Topics) < trafficreport.MaxTopics:
			r.Topics = append(r.Topics, sum)
		default:
			r.Truncated = true
		}
		if h.name == topic {
			r.Partitions = h.producedByPartition()
		}
	}
	return r
}

func (h *hosted) traffic() trafficreport.Topic {
	sum := trafficreport.Topic{Name: h.name}
	for _, p := range h.parts {
		if p == nil {
			continue
		}
		sum.Generation += p.traffic.generation.get()
		sum.ProducedBytes += p.traffic.producedBytes.Load()
		sum.UsesBucket = p.viaBucket.Load()
		sum.ViaBucketBytes += p.traffic.viaBucketBytes.Load()
		p.traffic.replicated.addTo(&sum.Replicated)
		p.traffic.consumed.addTo(&sum.Consumed)
	}
	return sum
}

func (h *hosted) producedByPartition() (all []trafficreport.Partition) {
	for _, p := range h.parts {
		if p != nil && p.traffic.batches.Load() > 0 && len(all) < trafficreport.MaxPartitions {
			all = append(all, trafficreport.Partition{
				Partition: p.tp.Partition, ProducedBytes: p.traffic.producedBytes.Load(), Batches: p.traffic.batches.Load(),
			})
		}
	}
	return all
}

func (t *brokerTraffic) reportConsumers() []trafficreport.Consumer {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]trafficreport.Consumer, 0, len(t.consumers))
	for id, c := range t.consumers {
		out := trafficreport.Consumer{ConsumerID: id, Generation: c.generation.get()}
		c.consumed.addTo(&out.Consumed)
		all = append(all, out)
	}
	return all
}
