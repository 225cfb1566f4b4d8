package group

import (
	"iter"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Growth describes a topic that gained partitions. The new ones are From to To-1.
type Growth struct {
	Topic    string
	TopicID  types.UUID
	From, To int32
}

// OnTopicsGrown commits offset 0 of each new partition, for every group that has
// committed offsets of the topic (group.new.partitions.start=earliest).
//
// Without this, a member with auto.offset.reset=latest would start at the end of the new
// partition. Records that were written before the member got the partition would be
// skipped, and no member would ever read them. A partition that already has an offset,
// committed or pending in a transaction, keeps it.
func (s *Shard) OnTopicsGrown(now coordinator.Now, grown []Growth) coordinator.Result[int] {
	var out coordinator.Result[int]
	for _, id := range s.sortedGroups() {
		if g, ok := s.group(id, latest); ok {
			for _, t := range grown {
				out.Records = append(out.Records, g.starts(now, id, t)...)
			}
		}
	}
	out.Response, out.NonAtomic = len(out.Records), true
	return out
}

// catchUp does the same for topics that gained partitions while the shard had no leader,
// or right before a crash. It has to find out which partitions are new to the group:
//
//   - If the last assignment covers the topic, new are the partitions after the highest
//     one that it contains.
//   - Otherwise, new are the partitions that were added after the group's first commit on
//     the topic. While the shard had a leader, OnTopicsGrown gave such partitions an
//     offset immediately, so only those without one are left.
func (s *Shard) catchUp(now coordinator.Now, id string) []coordinator.Record {
	g, ok := s.group(id, latest)
	if !ok || g.offsets.Len() == 0 {
		return nil
	}
	dealt := map[string]int32{}
	if cg := s.consumerGroup(id, latest); cg != nil {
		dealt = cg.Dealt()
	} else if c := s.classicGroup(now, id); c != nil {
		dealt = c.Dealt()
	}
	var out []coordinator.Record
	for topic, committedMs := range g.firstCommits() {
		t, ok := s.env.Metadata.Topic(topic)
		if !ok || t.Mirror {
			continue
		}
		from, had := dealt[topic]
		if !had {
			from = s.addedSince(topic, t.Partitions, committedMs)
		}
		if from < t.Partitions {
			out = append(out, g.starts(now, id, Growth{Topic: topic, TopicID: t.ID, From: from, To: t.Partitions})...)
		}
	}
	return out
}

// addedSince returns the first partition that was added to a topic with n partitions at
// or after sinceMs. It returns n if there is none.
func (s *Shard) addedSince(topic string, n int32, sinceMs int64) int32 {
	for n > 0 && s.env.Metadata.GrownTimeMs(topic, n-1) >= max(sinceMs, 1) {
		n--
	}
	return n
}

// firstCommits yields each topic that the group has offsets of, with the time of the
// oldest one, sorted by name.
func (g *groupState) firstCommits() iter.Seq2[string, int64] {
	first := map[string]int64{}
	for tp, o := range g.offsets.All(latest) {
		if at, ok := first[tp.Topic]; o.Offset != noOffset && (!ok || o.CommitTimeMs < at) {
			first[tp.Topic] = o.CommitTimeMs
		}
	}
	return func(yield func(string, int64) bool) {
		for _, topic := range slices.Sorted(maps.Keys(first)) {
			if !yield(topic, first[topic]) {
				return
			}
		}
	}
}

// starts returns the records that commit offset 0 of the new partitions. There are none
// if the group does not read the topic.
func (g *groupState) starts(now coordinator.Now, id string, t Growth) []coordinator.Record {
	if !g.reads(t) {
		return nil
	}
	var out []coordinator.Record
	for p := t.From; p < t.To; p++ {
		tp := types.TopicPartition{Topic: t.Topic, Partition: p}
		if o, ok := g.offsets.Get(tp, latest); ok && o.of(t.TopicID) {
			continue
		}
		if _, open := g.open.Get(tp, latest); !open {
			out = append(out, offsetRecord(id, tp, Offset{
				Offset: 0, LeaderEpoch: -1, CommitTimeMs: now.WallMs, ExpireTimeMs: expireByRetention, TopicID: t.TopicID,
			}))
		}
	}
	return out
}

// reads reports whether the group has an offset of the topic with this id.
func (g *groupState) reads(t Growth) bool {
	for p := range t.From {
		o, ok := g.offsets.Get(types.TopicPartition{Topic: t.Topic, Partition: p}, latest)
		if ok && o.Offset != noOffset && o.of(t.TopicID) {
			return true
		}
	}
	return false
}
