package partition

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

func TestFollowerWithAGap(t *testing.T) {
	own := epochLog{0, 0, 1, 1, 1, 1}
	ends := own.ends()
	ends.Gap = &Gap{Offset: 2, LastEpoch: 0}
	cut := Step{Action: Truncate, Offset: 2, SetAside: true}
	for name, tc := range map[string]struct {
		isr    []int32
		answer FetchAnswer
		want   Step
	}{
		"cuts when its leader answers":   {nil, FetchAnswer{}, cut},
		"cuts before it compares epochs": {nil, FetchAnswer{Diverging: &EpochEnd{EndOffset: 1}}, cut},
		"cuts before it asks the bucket": {nil, FetchAnswer{Code: kerrors.OffsetMovedToTieredStorage}, cut},
		"cuts below the leader's start":  {nil, FetchAnswer{Code: kerrors.OffsetOutOfRange, LogStart: 4}, cut},
		"waits for a leader":             {nil, FetchAnswer{Code: kerrors.FencedLeaderEpoch}, Step{Action: BackOff}},
		"waits while it is in sync":      {[]int32{1, 2}, FetchAnswer{}, Step{Action: BackOff}},
	} {
		c := New(Config{NodeID: 1}, 6)
		c.BecomeFollower(State{Leader: 2, LeaderEpoch: 3, ISR: tc.isr, CleanIsComplete: true}, ends)
		at, _ := c.NextFetch(own)
		if at.Offset != 2 || at.Durable != 2 || at.LastEpoch != 0 || !at.AtGap {
			t.Errorf("%s: it asks %+v", name, at)
		}
		if got := c.Fetched(at, tc.answer, own); got != tc.want {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
		c.Truncated(own[:2].ends())
		if at, _ = c.NextFetch(own[:2]); c.Fetched(at, FetchAnswer{}, own[:2]).Action != AppendRecords || c.HighWatermark() != 2 {
			t.Errorf("%s: after the cut it asks %+v, with high watermark %d", name, at, c.HighWatermark())
		}
	}
}

func TestReplicaThatHasLedWithAGapKeepsItsLaterRecords(t *testing.T) {
	own := epochLog{0, 0, 1, 1, 1, 1}
	ends := own.ends()
	ends.Gap = &Gap{Offset: 2, LastEpoch: 0}
	c := New(Config{NodeID: 1}, 6)
	c.BecomeLeader(1, State{Leader: 1, LeaderEpoch: 2, Replicas: []int32{1, 2}, ISR: []int32{1}}, ends)
	c.BecomeFollower(State{Leader: 2, LeaderEpoch: 3, PartitionEpoch: 1, Replicas: []int32{1, 2}, ISR: []int32{1, 2}}, ends)
	at, _ := c.NextFetch(own)
	if got := c.Fetched(at, FetchAnswer{}, own); at.Offset != 6 || got.Action != AppendRecords {
		t.Errorf("it asks %+v, and then does %+v", at, got)
	}
}
