package partition

import "testing"

// A partition that changes its fetcher and changes back can get an answer after another fetcher has done the same work.
func TestAnAnswerAboutRecordsThatWereReplacedSinceIsIgnored(t *testing.T) {
	diverged, truncated, caughtUp := epochLog{0, 0, 0, 0}, epochLog{0, 0}, epochLog{0, 0, 1, 1}
	answer := FetchAnswer{Diverging: &EpochEnd{Epoch: 0, EndOffset: 2}}
	for _, leaderHighWatermark := range []int64{2, 4} {
		c := New(Config{NodeID: 1}, 2)
		c.BecomeFollower(State{Leader: 2, LeaderEpoch: 1, Replicas: []int32{1, 2}, ISR: []int32{1, 2}, CleanIsComplete: true}, diverged.ends())
		asked := c.Position(diverged)
		if step := c.Fetched(asked, answer, diverged); step.Action != Truncate {
			t.Fatalf("the first answer leads to %+v", step)
		}
		c.Truncated(truncated.ends())
		c.FollowerAppended(caughtUp.ends(), leaderHighWatermark)
		if step := c.Fetched(asked, answer, caughtUp); step.Action != Ignore {
			t.Errorf("with the high watermark %d, the late answer is obeyed: %+v", leaderHighWatermark, step)
		}
	}
}
