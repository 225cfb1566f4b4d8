package image

import (
	"bytes"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

func TestCleanSinceIsTheEpochOfTheLastUncleanElection(t *testing.T) {
	im := base(t)
	for i, step := range []struct {
		leader   int32
		recovery int8
		want     int32
	}{
		{2, recordschema.RecoveryStateUnchanged, 0},
		{1, recordschema.Recovering, 2},
		{recordschema.NoLeader, recordschema.RecoveryStateUnchanged, 2},
		{2, recordschema.RecoveryStateUnchanged, 4}, // it may be unclean too
		{recordschema.LeaderUnchanged, recordschema.Recovered, 4},
		{1, recordschema.RecoveryStateUnchanged, 4},
	} {
		change := recordschema.NewPartitionChange()
		change.TopicID = topicA
		change.Leader = step.leader
		change.LeaderRecoveryState = step.recovery
		d := NewDelta(im)
		if err := d.Replay(change, int64(10+i)); err != nil {
			t.Fatal(err)
		}
		im = d.Apply(int64(10+i), 1)
		p, _ := im.Topics.Partition(topicA, 0)
		stored := p.Record(topicA, 0)
		if p.CleanSince != step.want || partitionFromRecord(stored).CleanSince != step.want {
			t.Errorf("step %d: clean since %d, and %d after a snapshot; want %d", i, p.CleanSince, partitionFromRecord(stored).CleanSince, step.want)
		}
		stored.CleanEpochs = 0
		if got := partitionFromRecord(stored).CleanSince; got != p.LeaderEpoch {
			t.Errorf("step %d: a snapshot of an older release vouches for the epochs %d to %d", i, got, p.LeaderEpoch)
		}
	}
	tag := []byte{0x93, 0x4e, 4, 0, 0, 0, 1} // number 10003, four bytes, one epoch
	if all := bytes.Join(frames(im), nil); bytes.Count(all, tag) != 1 {
		t.Errorf("the snapshot lacks the bytes %x", tag)
	}
}
