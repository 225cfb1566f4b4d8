package controller

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// roomWithPartition has three brokers, and a partition that prefers broker 1.
func roomWithPartition(leader int32, isr ...int32) *room {
	opts := testOptions(9)
	opts.Config.AutoRebalance = true
	opts.Config.ImbalanceCheckIntervalSeconds = 30
	r := newRoom(3, opts)
	r.pass(5000, allBut())
	r.must(recs{
		&recordschema.TopicRecord{Name: "t", TopicID: id("t")},
		&recordschema.PartitionRecord{TopicID: id("t"), Replicas: []int32{1, 2, 3}, ISR: isr, Leader: leader},
	})
	return r
}

func (r *room) leader() int32 {
	p, _ := r.core.Image().Topics.Partition(id("t"), 0)
	return p.Leader
}

func TestAHangingBrokerIsFencedOnlyForAReplicaThatIsDoingBetter(t *testing.T) {
	hangs, waits := Trouble{StuckMs: 5000, OnlyHangs: true}, Trouble{StuckMs: 3000}
	for name, tc := range map[string]struct {
		isr        []int32
		troubles   []Trouble
		wantFenced []int32
		wantLeader int32
	}{
		"the others are well":         {[]int32{1, 2, 3}, []Trouble{hangs, {}, {}}, []int32{1}, 2},
		"all hang":                    {[]int32{1, 2, 3}, []Trouble{hangs, hangs, hangs}, nil, 1},
		"the others are about to":     {[]int32{1, 2, 3}, []Trouble{hangs, waits, waits}, nil, 1},
		"two hang":                    {[]int32{1, 2, 3}, []Trouble{hangs, hangs, {}}, []int32{1, 2}, 3},
		"it is the last one in sync":  {[]int32{1}, []Trouble{hangs, {}, {}}, nil, 1},
		"the well one is out of sync": {[]int32{1, 2}, []Trouble{hangs, hangs, {}}, nil, 1},
	} {
		r := roomWithPartition(1, tc.isr...)
		for i, b := range r.brokers {
			b.trouble = Trouble{StuckMs: tc.troubles[i].StuckMs - 500}
		}
		r.pass(500, allBut())
		for i, b := range r.brokers {
			b.trouble = tc.troubles[i]
		}
		r.pass(10_000, allBut())
		fenced := slices.DeleteFunc([]int32{1, 2, 3}, r.core.isActive)
		if !slices.Equal(fenced, tc.wantFenced) || r.leader() != tc.wantLeader {
			t.Errorf("%s: the brokers %v are fenced, and %d leads", name, fenced, r.leader())
		}
	}
}

func TestABrokerLeadsAgainOnlyWhenItsFollowersReachIt(t *testing.T) {
	r := roomWithPartition(2, 1, 2, 3)
	r.brokers[2].trouble.Unreachable = []int32{1}
	r.pass(100_000, allBut())
	if r.leader() != 2 {
		t.Fatalf("broker %d leads", r.leader())
	}
	r.brokers[2].trouble = Trouble{}
	r.pass(31_000, allBut())
	if r.leader() != 1 {
		t.Errorf("broker %d leads after all reach the preferred one", r.leader())
	}
}

func FuzzTroubleIn(f *testing.F) {
	f.Add([]byte{0, 0, 0, 0, 0, 0, 1, 0}, []byte{0, 0, 0, 1, 9})
	f.Fuzz(func(t *testing.T, stuck, unreachable []byte) {
		var req, again kmsg.BrokerHeartbeatRequest
		req.UnknownTags.Set(uint32(stuckTag), stuck)
		req.UnknownTags.Set(unreachableTag, unreachable)
		read := troubleIn(&req)
		read.AddTo(&again)
		if diff := cmp.Diff(read, troubleIn(&again)); diff != "" {
			t.Error(diff)
		}
	})
}
