package replica

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

func TestNewRecordsBeginAfterALostEndThatWasAccepted(t *testing.T) {
	for name, c := range map[string]struct {
		leader   int32
		resumeAt int64
		code     kerrors.Code
		elected  []int32
		want     int64
	}{
		"it is elected next":        {partition.NoLeader, 10, kerrors.None, []int32{self}, 10},
		"it leads already":          {self, 10, kerrors.None, nil, 10},
		"another is elected first":  {partition.NoLeader, 10, kerrors.None, []int32{2, self}, 3},
		"another leads":             {2, 10, kerrors.NotLeaderOrFollower, []int32{self}, 3},
		"the log has those offsets": {partition.NoLeader, 2, kerrors.None, []int32{self}, 3},
		"as far as a batch reaches": {self, 3 + lossreport.MaxSkippedOffsets, kerrors.None, nil, 3 + lossreport.MaxSkippedOffsets},
		"further":                   {self, 1 << 40, kerrors.OffsetOutOfRange, nil, 3},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLeaderRig(t, func(*rig) {})
			r.apply(sharedPartition(0, self, false, false))
			r.write(3)
			r.changeLeader(topicID(1), 0, c.leader)
			if code := r.m.AcceptLoss(lossreport.Acceptance{Topic: "t", TopicID: topicID(1).String(), ResumeAt: c.resumeAt}); code != c.code {
				t.Fatalf("the answer is %v", code)
			}
			for _, leader := range c.elected {
				r.changeLeader(topicID(1), 0, leader)
			}
			if got := r.mustProduce(-1, first, batchOf(t, 1, "new")).BaseOffset; got != c.want {
				t.Errorf("the new record has offset %d", got)
			}
			r.stop(false)
			r.start().replayAll()
			l, _ := r.logs.Get(first.TopicPartition())
			if _, oldEnd := l.EndOffsetForEpoch(0); oldEnd != 3 || l.LogStartOffset() != 0 || l.LogEndOffset() != c.want+1 || l.CheckWhole() != nil {
				t.Errorf("after a crash it has %d to %d, and the old epoch ends at %d", l.LogStartOffset(), l.LogEndOffset(), oldEnd)
			}
		})
	}
}
