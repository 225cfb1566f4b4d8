package sharestate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/timeline"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Env is what a shard knows of the world.
type Env struct {
	UpdatesPerSnapshot int
	// Exists reports whether the cluster has a partition. It must not wait.
	Exists func(types.PartitionKey) bool
	// LeaderEpoch returns that of a partition which exists. It must not wait. If it is nil, a reset stores no notes.
	LeaderEpoch func(types.PartitionKey) int32
}

// State is the stored state of a queue. Do not change its batches or notes.
type State struct {
	recordschema.ShareSnapshotValue
	snapshotOffset int64
	updates        int // since the snapshot
}

// Served reports whether a leader of ours has written the state since its last reset.
func (st State) Served() bool { return serial(st.Notes) > 0 }

// Shard holds the queues of one partition of the topic. The caller makes one call at a time.
type Shard struct {
	env       Env
	history   timeline.Registry
	states    timeline.Map[types.QueueKey, State]
	committed int64
}

// NewShard returns a shard without queues.
func NewShard(env Env) *Shard {
	s := &Shard{env: env}
	s.states = timeline.NewMap[types.QueueKey, State](&s.history)
	return s
}

// Replay applies the record at offset. It skips an update without a snapshot: the log start has passed that
// one because a newer snapshot or a tombstone follows.
func (s *Shard) Replay(offset, _ int64, key, value []byte) error {
	kind, k, err := recordschema.ParseShareStateKey(key)
	switch {
	case err != nil:
	case kind == recordschema.ShareSnapshotType && value == nil:
		s.states.Delete(offset, k)
	case kind == recordschema.ShareSnapshotType:
		st := State{snapshotOffset: offset}
		if err = recordschema.ParseConsumerGroupValue(value, &st.ShareSnapshotValue); err == nil {
			st.Batches, st.Notes = combine(nil, st.Batches, st.StartOffset), slices.Clone(st.Notes)
			s.states.Set(offset, k, st)
		}
	case kind == recordschema.ShareUpdateType && value != nil:
		var u recordschema.ShareUpdateValue
		err = recordschema.ParseConsumerGroupValue(value, &u)
		if st, ok := s.latest(k); ok && err == nil {
			s.states.Set(offset, k, st.with(&u))
		}
	}
	if err != nil {
		return fmt.Errorf("state record of share group %q at offset %d: %w", k.Group, offset, err)
	}
	return nil
}

// with returns the state after an update. Release 4.3 of Apache Kafka writes -1 for what does not change.
func (st State) with(u *recordschema.ShareUpdateValue) State {
	st.updates++
	st.LeaderEpoch, st.Finished = max(st.LeaderEpoch, u.LeaderEpoch), u.Finished
	if u.Notes == nil && (u.StartOffset > st.StartOffset || len(u.Batches) > 0) && st.notesBehind() {
		st.Notes = nil
	}
	if u.StartOffset != -1 {
		st.StartOffset = u.StartOffset
	}
	st.Batches = combine(st.Batches, u.Batches, st.StartOffset)
	if u.Notes != nil {
		st.Notes = slices.Clone(u.Notes)
	}
	return st
}

// notesBehind reports whether the notes are from an earlier leader. Our leaders renew them with their first write,
// so one that does not is Apache Kafka. Kept notes would make the next leader rewind to the end of their epoch.
func (st State) notesBehind() bool {
	n, err := sharereport.ParseNotes(st.Notes)
	return err == nil && n.LeaderEpoch < st.LeaderEpoch
}

// ReplayEndTransaction ignores a marker. No client can write to the topic.
func (s *Shard) ReplayEndTransaction(int64, int64, bool) error { return nil }

// Commit makes the records below offset final.
func (s *Shard) Commit(offset int64) {
	s.committed = offset
	s.history.Commit(offset)
}

// Revert undoes the records from offset on.
func (s *Shard) Revert(offset int64) { s.history.Revert(offset) }

func (s *Shard) latest(k types.QueueKey) (State, bool) { return s.states.Get(k, timeline.Latest) }

// Proof returns a record that changes nothing: a tombstone for a key that no queue can have.
func Proof() coordinator.Record { return tombstone(types.QueueKey{}) }

func tombstone(k types.QueueKey) coordinator.Record {
	return coordinator.Record{Key: recordschema.AppendShareStateKey(nil, recordschema.ShareSnapshotType, k)}
}

func snapshot(k types.QueueKey, st State) coordinator.Record {
	return coordinator.Record{Key: tombstone(k).Key, Value: recordschema.AppendConsumerGroupValue(nil, &st.ShareSnapshotValue)}
}

// minColdRecords is how many records a snapshot may lie behind the end of the log. With many queues it is ten
// times their number, so that new snapshots of idle ones stay a small part of what is written.
const minColdRecords = 10_000

// Sweep returns records that let the log start move on: a new snapshot for each queue whose last one is far
// behind, and a tombstone for each whose topic is gone.
func (s *Shard) Sweep(now coordinator.Now) []coordinator.Record {
	var records []coordinator.Record
	cold := s.committed - max(minColdRecords, 10*int64(s.states.Len()))
	for k, st := range s.states.All(timeline.Latest) {
		if !s.env.Exists(types.PartitionKey{TopicID: k.TopicID, Partition: k.Partition}) {
			records = append(records, tombstone(k))
		} else if st.snapshotOffset < cold {
			st.SnapshotEpoch, st.WriteMs = st.SnapshotEpoch+1, now.WallMs
			records = append(records, snapshot(k, st))
		}
	}
	slices.SortFunc(records, func(a, b coordinator.Record) int { return cmp.Compare(string(a.Key), string(b.Key)) })
	return records
}

// Needed returns the offset of the oldest committed record that a replay needs.
func (s *Shard) Needed() int64 {
	needed := s.committed
	for _, st := range s.states.All(s.committed) {
		needed = min(needed, st.snapshotOffset)
	}
	return needed
}
