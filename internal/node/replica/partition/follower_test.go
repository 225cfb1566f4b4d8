package partition

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// epochLog is a log that holds nothing but the leader epoch of each record.
type epochLog []int32

func (l epochLog) LatestEpoch() int32 {
	if len(l) == 0 {
		return -1
	}
	return l[len(l)-1]
}

func (l epochLog) EndOffsetForEpoch(epoch int32) (int32, int64) {
	end, _ := slices.BinarySearch(l, epoch+1)
	switch {
	case epoch < 0 || epoch > l.LatestEpoch():
		return -1, -1
	case end == 0:
		return epoch, 0
	}
	return l[end-1], int64(end)
}

func (l epochLog) ends() LogEnds { return LogEnds{End: int64(len(l)), Durable: int64(len(l))} }

func (l epochLog) shared(other epochLog) int {
	n := 0
	for n < min(len(l), len(other)) && l[n] == other[n] {
		n++
	}
	return n
}

// TestPropertyFollowersConverge elects any replica, however far behind, and lets the others
// follow for a few fetches. A follower appends only to a prefix of the leader's log, never
// removes a record that the leader has, and has the leader's log in the end.
func TestPropertyFollowersConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var logs [3]epochLog
		const elections = 12
		for epoch := range int32(elections) {
			leader := rapid.IntRange(0, 2).Draw(t, "leader")
			logs[leader] = append(logs[leader], slices.Repeat([]int32{epoch}, rapid.IntRange(1, 3).Draw(t, "records"))...)
			for i := range logs {
				if all := followFor(t, logs[i], logs[leader], 4*elections); !slices.Equal(all, logs[leader]) {
					t.Fatalf("%v became %v, the leader has %v", logs[i], all, logs[leader])
				}
				logs[i] = followFor(t, logs[i], logs[leader], rapid.IntRange(0, 4).Draw(t, "fetches"))
			}
		}
	})
}

func followFor(t *rapid.T, own, leader epochLog, fetches int) epochLog {
	c := New(Config{NodeID: 1}, 0)
	c.BecomeFollower(State{Leader: 2, LeaderEpoch: leader.LatestEpoch()}, own.ends())
	for range fetches {
		at, _ := c.NextFetch(own)
		diverging, code := Divergence(leader, 0, at.Offset, at.LastEpoch)
		switch step := c.Fetched(at, FetchAnswer{Code: code, Diverging: diverging}, own); {
		case step.Action == Truncate && int(step.Offset) >= own.shared(leader):
			own = own[:step.Offset]
			c.Truncated(own.ends())
		case step.Action == AppendRecords && own.shared(leader) == len(own):
			own = slices.Clone(leader[:min(len(own)+1, len(leader))])
			c.FollowerAppended(own.ends(), 0)
		default:
			t.Fatalf("%v with %v, the leader has %v", step, own, leader)
		}
	}
	return own
}
