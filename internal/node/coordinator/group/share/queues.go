package share

import (
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	rs "github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func partitionsOf(topics []rs.QueueTopic, id types.UUID) (partitions []int32, listed bool) {
	if i := slices.IndexFunc(topics, func(t rs.QueueTopic) bool { return t.TopicID == id }); i >= 0 {
		return topics[i].Partitions, true
	}
	return nil, false
}

// with returns topics with the partitions of t added, and without with those removed. Neither changes topics.
func with(topics []rs.QueueTopic, t rs.QueueTopic) []rs.QueueTopic {
	old, _ := partitionsOf(topics, t.TopicID)
	t.Partitions = slices.Compact(slices.Sorted(slices.Values(slices.Concat(old, t.Partitions))))
	topics = append(withoutTopic(topics, t.TopicID), t)
	slices.SortFunc(topics, func(a, b rs.QueueTopic) int { return slices.Compare(a.TopicID[:], b.TopicID[:]) })
	return topics
}

func without(topics []rs.QueueTopic, t rs.QueueTopic) []rs.QueueTopic {
	old, _ := partitionsOf(topics, t.TopicID)
	gone := slices.Sorted(slices.Values(t.Partitions))
	t.Partitions = slices.DeleteFunc(slices.Clone(old), func(p int32) bool { _, found := slices.BinarySearch(gone, p); return found })
	if topics = withoutTopic(topics, t.TopicID); len(t.Partitions) == 0 {
		return topics
	}
	return with(topics, t)
}

func withoutTopic(topics []rs.QueueTopic, id types.UUID) []rs.QueueTopic {
	return slices.DeleteFunc(slices.Clone(topics), func(t rs.QueueTopic) bool { return t.TopicID == id })
}

func upTo(n int32) []int32 {
	all := make([]int32, n)
	for p := range n {
		all[p] = p
	}
	return all
}

// queuesOf returns a group's queues without the topics that were deleted. The share coordinator drops those
// by itself. former are those of them that were initialized.
func (gs *Groups) queuesOf(g *group, asOf int64) (q rs.ShareGroupQueuesValue, former []rs.QueueTopic) {
	q = valueOf(g.queues, "", asOf)
	gone := func(t rs.QueueTopic) bool { _, ok := gs.metadata().Name(t.TopicID); return !ok }
	for _, t := range q.Initialized {
		if gone(t) {
			former = append(former, t)
		}
	}
	for _, list := range []*[]rs.QueueTopic{&q.Initializing, &q.Initialized, &q.Deleting} {
		if slices.ContainsFunc(*list, gone) {
			*list = slices.DeleteFunc(slices.Clone(*list), gone)
		}
	}
	return q, former
}

func hasName(topics []rs.QueueTopic, name string) bool {
	return slices.ContainsFunc(topics, func(t rs.QueueTopic) bool { return t.Name == name })
}

// stored returns q as it is written. A deleted topic stays until a new one of its name is initialized, because
// that one begins at offset 0.
func stored(q rs.ShareGroupQueuesValue, former []rs.QueueTopic) *rs.ShareGroupQueuesValue {
	for _, t := range former {
		if !hasName(q.Initialized, t.Name) {
			q.Initialized = with(q.Initialized, t)
		}
	}
	return &q
}

// withMissing returns a group's queues with the intent to initialize all partitions of its topics, and the value
// to write if that is a change. It forgets the deleted topics that nobody subscribes to.
func (gs *Groups) withMissing(g *group, topics []string) (q rs.ShareGroupQueuesValue, change *rs.ShareGroupQueuesValue) {
	q, former := gs.queuesOf(g, latest)
	changed := false
	for _, name := range topics {
		t, ok := gs.metadata().Topic(name)
		ready, _ := partitionsOf(q.Initialized, t.ID)
		if _, deleting := partitionsOf(q.Deleting, t.ID); !ok || deleting || len(ready) >= int(t.Partitions) {
			continue
		}
		missing := without([]rs.QueueTopic{{TopicID: t.ID, Partitions: upTo(t.Partitions)}}, rs.QueueTopic{TopicID: t.ID, Name: name, Partitions: ready})[0]
		if begun, _ := partitionsOf(q.Initializing, t.ID); !slices.Equal(begun, missing.Partitions) {
			q.Initializing, changed = with(withoutTopic(q.Initializing, t.ID), missing), true
		}
	}
	next := stored(q, slices.DeleteFunc(former, func(t rs.QueueTopic) bool { return !slices.Contains(topics, t.Name) }))
	if old := valueOf(g.queues, "", latest); !changed && entries(next) == entries(&old) {
		return q, nil
	}
	return q, next
}

func entries(q *rs.ShareGroupQueuesValue) int {
	return len(q.Initializing) + len(q.Initialized) + len(q.Deleting)
}

// startWork is the effect that follows an intent.
type startWork struct {
	gs    *Groups
	group string
}

// Deliver implements coordinator.Effect.
func (w startWork) Deliver(_ coordinator.Now, err error) coordinator.Output {
	if err == nil {
		w.gs.cfg.StartWork(w.group)
	}
	return coordinator.Output{}
}

// Work is what a group has to ask of the share coordinator.
type Work struct {
	// Epoch is the group's. It is the state epoch of what is initialized.
	Epoch              int32
	Initialize, Delete []rs.QueueTopic
	// FromZero are those to initialize that begin at offset 0: new partitions of a topic that the group has, as
	// in Apache Kafka 4.4, and those of a topic that has replaced one. The others begin where the group's settings say.
	FromZero map[types.PartitionKey]bool

	givenBy *Groups
}

// CheckOwn refuses work from before this shard was loaded. Another coordinator has found its intent since, and has done
// it in its own way: it knows neither the position of a reset, nor when the first one is done.
func (gs *Groups) CheckOwn(w Work) error {
	if w.givenBy != gs {
		return kerrors.New(kerrors.NotCoordinator, "the group has had another coordinator meanwhile")
	}
	return nil
}

// Work returns the work of a group, which is empty if it has none.
func (gs *Groups) Work(id string) Work {
	g := gs.orNew(id)
	q, former := gs.queuesOf(g, latest)
	w := Work{Epoch: valueOf(g.meta, "", latest).Epoch, Initialize: q.Initializing, FromZero: map[types.PartitionKey]bool{}, givenBy: gs}
	for _, t := range q.Initializing {
		_, read := partitionsOf(q.Initialized, t.TopicID)
		recreated := gs.cfg.NewPartitionsEarliest && hasName(former, t.Name)
		for _, p := range t.Partitions {
			w.FromZero[types.PartitionKey{TopicID: t.TopicID, Partition: p}] = read || recreated
		}
	}
	for _, t := range q.Deleting {
		name, _ := gs.metadata().Name(t.TopicID)
		topic, _ := gs.metadata().Topic(name)
		w.Delete = append(w.Delete, rs.QueueTopic{TopicID: t.TopicID, Name: name, Partitions: upTo(topic.Partitions)})
	}
	return w
}

// Done returns the records that say that w was carried out.
func (gs *Groups) Done(id string, w Work) []coordinator.Record {
	if !gs.Has(id, latest) {
		return nil
	}
	g := gs.orNew(id)
	q, former := gs.queuesOf(g, latest)
	for _, t := range w.Initialize {
		if _, wanted := partitionsOf(q.Initializing, t.TopicID); wanted {
			q.Initializing, q.Initialized = without(q.Initializing, t), with(q.Initialized, t)
		}
	}
	for _, t := range w.Delete {
		q.Deleting = withoutTopic(q.Deleting, t.TopicID)
	}
	return []coordinator.Record{g.record(rs.ShareGroupQueuesType, "", stored(q, former)), g.nextEpoch()}
}

func (g *group) checkEmpty() error {
	if g.members.Len() > 0 {
		return kerrors.NonEmptyGroup
	}
	return nil
}

// BeginReset stores the intent to give partitions a new start. It creates the group if there is none. Until
// Done, they are assigned to nobody.
func (gs *Groups) BeginReset(id string, topics []rs.QueueTopic) (out coordinator.Result[Work], err error) {
	g := gs.orNew(id)
	if id == "" || len(id) > maxIDBytes {
		return out, kerrors.InvalidGroupID
	}
	q, former := gs.queuesOf(g, latest)
	for _, t := range topics {
		q.Initializing, q.Initialized = with(q.Initializing, t), without(q.Initialized, t)
	}
	out.Records = []coordinator.Record{g.nextEpoch(), g.record(rs.ShareGroupQueuesType, "", stored(q, former))}
	out.Response = Work{Epoch: valueOf(g.meta, "", latest).Epoch + 1, Initialize: topics, givenBy: gs}
	return out, g.checkEmpty()
}

// BeginDelete stores the intent to delete the state of some topics, or of all if names is nil. The response
// has the names of those that had one.
func (gs *Groups) BeginDelete(id string, names []string) (out coordinator.Result[[]string], err error) {
	if id == "" {
		return out, kerrors.InvalidGroupID
	}
	if !gs.Has(id, latest) {
		return out, NotFound(id)
	}
	g := gs.orNew(id)
	q, former := gs.queuesOf(g, latest)
	former = slices.DeleteFunc(former, func(t rs.QueueTopic) bool { return names == nil || slices.Contains(names, t.Name) })
	for _, t := range slices.Concat(q.Initializing, q.Initialized, q.Deleting) {
		if name, _ := gs.metadata().Name(t.TopicID); names == nil || slices.Contains(names, name) {
			q.Initializing, q.Initialized = withoutTopic(q.Initializing, t.TopicID), withoutTopic(q.Initialized, t.TopicID)
			q.Deleting, out.Response = with(q.Deleting, rs.QueueTopic{TopicID: t.TopicID, Name: name}), append(out.Response, name)
		}
	}
	out.Records = []coordinator.Record{g.record(rs.ShareGroupQueuesType, "", stored(q, former))}
	return out, g.checkEmpty()
}

// Delete returns the tombstones of a group that has neither members nor queues, in the order that Apache Kafka
// needs to load them.
func (gs *Groups) Delete(id string) (records []coordinator.Record, err error) {
	g := gs.orNew(id)
	if q, _ := gs.queuesOf(g, latest); g.members.Len()+entries(&q) > 0 {
		return nil, kerrors.NonEmptyGroup
	}
	gs.cfg.History.Forget(id)
	for _, member := range slices.Sorted(maps.Keys(maps.Collect(g.targets.All(latest)))) {
		records = append(records, g.record(rs.ShareGroupTargetMemberType, member, nil))
	}
	return append(records, g.record(rs.ShareGroupTargetMetadataType, "", nil), g.record(rs.ShareGroupQueuesType, "", nil), g.record(rs.ShareGroupMetadataType, "", nil)), nil
}

// Queues returns the partitions for which the group has a state.
func (gs *Groups) Queues(id string, asOf int64) []rs.QueueTopic {
	g, ok := gs.all.Get(id, asOf)
	if !ok {
		return nil
	}
	q, _ := gs.queuesOf(g, asOf)
	for _, t := range q.Initializing { // a reset that has failed leaves them with their state
		q.Initialized = with(q.Initialized, t)
	}
	return q.Initialized
}
