package replica

import (
	"hash/maphash"
	"iter"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// tableShards is how many maps a table has. A change copies only those of its topics.
const tableShards = 256

// table is an immutable index of the local partitions. A change copies the topics it
// touches and publishes a new table, so lookups need no lock.
type table struct {
	shards [tableShards]map[string]*hosted
}

var tableSeed = maphash.MakeSeed()

func shardOf(topic string) uint64 { return maphash.String(tableSeed, topic) % tableShards }

func (t *table) topic(name string) *hosted { return t.shards[shardOf(name)][name] }

// topics yields every topic, in no particular order.
func (t *table) topics() iter.Seq[*hosted] {
	return func(yield func(*hosted) bool) {
		for i := range t.shards {
			for _, h := range t.shards[i] {
				if !yield(h) {
					return
				}
			}
		}
	}
}

// hosted holds the local partitions of one topic.
type hosted struct {
	id    types.UUID
	name  string
	parts []*Partition // indexed by partition id; nil if not on this broker
}

func (t *table) get(topic string, id int32) *Partition { return t.topic(topic).get(id) }

func (h *hosted) get(id int32) *Partition {
	if h == nil || id < 0 || int(id) >= len(h.parts) {
		return nil
	}
	return h.parts[id]
}

// all returns every partition, in no particular order.
func (t *table) all() []*Partition {
	var out []*Partition
	for h := range t.topics() {
		for _, p := range h.parts {
			if p != nil {
				out = append(out, p)
			}
		}
	}
	return out
}

// tableEdit collects changes to a table. It copies each changed shard once and each changed topic
// once.
type tableEdit struct {
	next    table
	copied  [tableShards]bool
	changed map[string]bool
}

func editTable(t *table) *tableEdit { return &tableEdit{next: *t, changed: map[string]bool{}} }

func (e *tableEdit) own(name string) *hosted {
	h := e.next.topic(name)
	if e.changed[name] {
		return h
	}
	e.changed[name] = true
	fresh := &hosted{name: name}
	if h != nil {
		fresh.id, fresh.parts = h.id, slices.Clone(h.parts)
	}
	i := shardOf(name)
	if !e.copied[i] {
		shard := make(map[string]*hosted, len(e.next.shards[i])+1)
		maps.Copy(shard, e.next.shards[i])
		e.next.shards[i], e.copied[i] = shard, true
	}
	e.next.shards[i][name] = fresh
	return fresh
}

func (e *tableEdit) get(tp types.TopicIDPartition) *Partition {
	h := e.next.topic(tp.Topic)
	if h == nil || h.id != tp.TopicID {
		return nil
	}
	return h.get(tp.Partition)
}

func (e *tableEdit) put(p *Partition) {
	h := e.own(p.tp.Topic)
	if h.id != p.tp.TopicID {
		h.id, h.parts = p.tp.TopicID, nil
	}
	for len(h.parts) <= int(p.tp.Partition) {
		h.parts = append(h.parts, nil)
	}
	h.parts[p.tp.Partition] = p
}

// remove removes a partition. It keeps the partition of a newer topic with the same name.
func (e *tableEdit) remove(tp types.TopicIDPartition) {
	if e.get(tp) == nil {
		return
	}
	h := e.own(tp.Topic)
	h.parts[tp.Partition] = nil
	for len(h.parts) > 0 && h.parts[len(h.parts)-1] == nil {
		h.parts = h.parts[:len(h.parts)-1]
	}
	if len(h.parts) == 0 {
		delete(e.next.shards[shardOf(tp.Topic)], tp.Topic)
		delete(e.changed, tp.Topic)
	}
}

func (e *tableEdit) table() *table { return new(e.next) }

// lookup finds a partition by name, and compares the topic id if the request has one. It
// returns mismatch if the ids differ.
func (m *Manager) lookup(tp types.TopicIDPartition, mismatch kerrors.Code) (*Partition, kerrors.Code) {
	h := m.table.Load().topic(tp.Topic)
	if h == nil {
		return nil, m.absent(tp)
	}
	if !tp.TopicID.IsZero() && h.id != tp.TopicID {
		return nil, mismatch
	}
	p := h.get(tp.Partition)
	if p == nil {
		return nil, m.absent(tp)
	}
	return p, kerrors.None
}

// absent returns the error for a partition that is not on this broker: either the cluster
// does not have it or only other brokers do.
func (m *Manager) absent(tp types.TopicIDPartition) kerrors.Code {
	im := m.image.Load()
	topic, ok := im.Topics.ByName(tp.Topic)
	if !ok || (!tp.TopicID.IsZero() && topic.ID != tp.TopicID) {
		if !tp.TopicID.IsZero() {
			return kerrors.UnknownTopicID
		}
		return kerrors.UnknownTopicOrPartition
	}
	if tp.Partition < 0 || int(tp.Partition) >= len(topic.Partitions) {
		return kerrors.UnknownTopicOrPartition
	}
	return kerrors.NotLeaderOrFollower
}
