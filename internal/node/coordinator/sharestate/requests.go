package sharestate

import (
	"math"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Outcome is the result of a request. Its response is the state before the records.
type Outcome = coordinator.Result[State]

// NotBegun is the start offset of a queue until its first leader has stored one.
const NotBegun int64 = -1

// Change is a write of a queue's leader.
type Change struct {
	StateEpoch, LeaderEpoch int32
	Start                   int64
	Finished                int32
	Batches                 []recordschema.StateBatch
	// Notes has sharereport.Notes, or is nil if they stay as they are.
	Notes []byte
	// Replace makes this the whole state. It needs Notes, whose serial tells a late copy.
	Replace bool
}

func (s *Shard) checkKey(k types.QueueKey) error {
	switch {
	case k.Group == "" || len(k.Group) > math.MaxInt16:
		return kerrors.New(kerrors.InvalidRequest, "the group id is empty or too long")
	case k.Partition < 0:
		return kerrors.New(kerrors.InvalidRequest, "The partition id cannot be a negative number.")
	case !s.env.Exists(types.PartitionKey{TopicID: k.TopicID, Partition: k.Partition}):
		return kerrors.UnknownTopicOrPartition
	}
	return nil
}

// Initialize gives a queue a new state, and fences its leader's writes. start may be NotBegun. A repeated
// call with the same state epoch changes nothing; in Apache Kafka it would undo what was done since.
func (s *Shard) Initialize(now coordinator.Now, k types.QueueKey, stateEpoch int32, start int64) (Outcome, error) {
	old, known := s.latest(k)
	if err := s.checkKey(k); err != nil {
		return Outcome{}, err
	}
	switch {
	case stateEpoch < 0 || start < NotBegun:
		return Outcome{}, kerrors.New(kerrors.InvalidRequest, "the state epoch or the start offset is negative")
	case known && stateEpoch < old.StateEpoch:
		return Outcome{}, kerrors.FencedStateEpoch
	case known && stateEpoch == old.StateEpoch:
		return Outcome{}, nil
	}
	var st State
	st.StateEpoch, st.LeaderEpoch, st.StartOffset, st.CreateMs, st.WriteMs = stateEpoch, old.LeaderEpoch, start, now.WallMs, now.WallMs
	if start == NotBegun {
		st.Finished = -1
	}
	if start > 0 && s.env.LeaderEpoch != nil { // so that a leader who has lost the records below start goes back
		epoch := s.env.LeaderEpoch(types.PartitionKey{TopicID: k.TopicID, Partition: k.Partition})
		st.Notes = (&sharereport.Notes{LeaderEpoch: epoch, CompleteFrom: start}).Append(nil)
	}
	if known {
		st.SnapshotEpoch = old.SnapshotEpoch + 1
	}
	return Outcome{Records: []coordinator.Record{snapshot(k, st)}}, nil
}

// forLeader returns the state of a queue, unless it has none or a newer leader has read it.
func (s *Shard) forLeader(k types.QueueKey, leaderEpoch int32) (State, error) {
	st, known := s.latest(k)
	switch {
	case leaderEpoch < 0:
		return st, kerrors.New(kerrors.InvalidRequest, "The leader epoch cannot be a negative number.")
	case !known:
		return st, kerrors.New(kerrors.InvalidRequest, "the share group has no state for this partition")
	case leaderEpoch < st.LeaderEpoch:
		return st, kerrors.FencedLeaderEpoch
	}
	return st, s.checkKey(k)
}

// Read returns the state to a leader, and fences the earlier ones.
func (s *Shard) Read(now coordinator.Now, k types.QueueKey, leaderEpoch int32) (Outcome, error) {
	st, err := s.forLeader(k, leaderEpoch)
	if err != nil || leaderEpoch == st.LeaderEpoch {
		return Outcome{Response: st}, err
	}
	u := recordschema.ShareUpdateValue{LeaderEpoch: leaderEpoch, StartOffset: st.StartOffset, Finished: st.Finished}
	return Outcome{Records: s.update(now, k, st, u), Response: st}, nil
}

// Summary returns the state, and fences nobody. A queue without one has not begun.
func (s *Shard) Summary(k types.QueueKey) (Outcome, error) {
	st, known := s.latest(k)
	if !known {
		st.StartOffset, st.Finished = NotBegun, -1
	}
	return Outcome{Response: st}, s.checkKey(k)
}

// Write stores a change.
func (s *Shard) Write(now coordinator.Now, k types.QueueKey, c Change) (Outcome, error) {
	if c.StateEpoch < 0 && c.LeaderEpoch >= 0 {
		return Outcome{}, kerrors.New(kerrors.InvalidRequest, "The state epoch cannot be a negative number.")
	}
	st, err := s.forLeader(k, c.LeaderEpoch)
	if err != nil {
		return Outcome{}, err
	}
	if c.StateEpoch != st.StateEpoch { // a higher one is from a group of this name that was deleted
		return Outcome{}, kerrors.FencedStateEpoch
	}
	u := recordschema.ShareUpdateValue{LeaderEpoch: c.LeaderEpoch, StartOffset: max(c.Start, st.StartOffset), Finished: c.Finished}
	if serial(c.Notes) > serial(st.Notes) {
		u.Notes = c.Notes
	}
	switch {
	case c.Replace && u.Notes == nil:
		return Outcome{}, nil
	case c.Replace:
		u.StartOffset, u.Batches, st.Batches, st.updates = c.Start, c.Batches, nil, math.MaxInt32
		return Outcome{Records: s.update(now, k, st, u)}, nil
	case c.Start == st.StartOffset:
		u.Finished = max(c.Finished, st.Finished)
	case c.Start < st.StartOffset:
		u.Finished = st.Finished
	}
	u.Batches = combine(nil, c.Batches, u.StartOffset)
	return Outcome{Records: s.update(now, k, st, u)}, nil
}

func serial(notes []byte) int64 {
	if n, err := sharereport.ParseNotes(notes); err == nil {
		return n.Serial
	}
	return 0
}

// update returns the record for a change: the change itself, or a snapshot if one is due.
func (s *Shard) update(now coordinator.Now, k types.QueueKey, st State, u recordschema.ShareUpdateValue) []coordinator.Record {
	if st.updates >= s.env.UpdatesPerSnapshot {
		st = st.with(&u)
		st.SnapshotEpoch, st.CreateMs, st.WriteMs = st.SnapshotEpoch+1, now.WallMs, now.WallMs
		return []coordinator.Record{snapshot(k, st)}
	}
	u.SnapshotEpoch = st.SnapshotEpoch
	return []coordinator.Record{{
		Key: recordschema.AppendShareStateKey(nil, recordschema.ShareUpdateType, k), Value: recordschema.AppendConsumerGroupValue(nil, &u),
	}}
}

// AnyEpoch lets Delete remove whichever state a queue has.
const AnyEpoch int32 = -1

// Delete removes the state of a queue, if that is of stateEpoch.
func (s *Shard) Delete(k types.QueueKey, stateEpoch int32) (Outcome, error) {
	st, known := s.latest(k)
	if !known {
		return Outcome{}, s.checkKey(k)
	}
	if stateEpoch != AnyEpoch && stateEpoch != st.StateEpoch {
		return Outcome{}, kerrors.FencedStateEpoch
	}
	return Outcome{Records: []coordinator.Record{tombstone(k)}}, nil
}
