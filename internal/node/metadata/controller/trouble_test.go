package controller

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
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

func TestABrokerLeadsAgainOnlyWhenItIsFastAndItsFollowersReachIt(t *testing.T) {
	r := roomWithPartition(2, 1, 2, 3)
	r.brokers[2].trouble.Unreachable = []int32{1}
	r.pass(100_000, allBut())
	if r.leader() != 2 {
		t.Fatalf("broker %d leads", r.leader())
	}
	r.brokers[0].trouble.SlowMs = 3000
	r.brokers[2].trouble = Trouble{}
	if r.pass(100_000, allBut()); r.leader() != 2 {
		t.Fatalf("broker %d leads while the preferred one is slow", r.leader())
	}
	r.brokers[0].trouble = Trouble{}
	r.pass(31_000, allBut())
	if r.leader() != 1 {
		t.Errorf("broker %d leads after all reach the preferred one", r.leader())
	}
}

func TestALeaderHandsOverOnlyToBrokersThatAreDoingBetter(t *testing.T) {
	for name, tc := range map[string]struct {
		followers  Trouble
		isCutOff   bool
		wantLeader int32
	}{
		"they are well":            {Trouble{}, false, 2},
		"their disks are stuck":    {Trouble{StuckMs: 9000}, false, 1},
		"they cannot reach it":     {Trouble{Unreachable: []int32{1}}, true, 2},
		"they merely do not fetch": {Trouble{}, true, 1},
	} {
		r := roomWithPartition(1, 1, 2, 3)
		r.brokers[1].trouble, r.brokers[2].trouble = tc.followers, tc.followers
		r.pass(1000, allBut())
		asked := kmsg.AlterPartitionRequestTopicPartition{NewISR: []int32{1, 2, 3}}
		apis.FlagHandOver.Set(&asked.UnknownTags)
		if tc.isCutOff {
			apis.FlagCutOff.Set(&asked.UnknownTags)
		}
		topic := kmsg.AlterPartitionRequestTopic{TopicID: id("t"), Partitions: []kmsg.AlterPartitionRequestTopicPartition{asked}}
		req := kmsg.AlterPartitionRequest{Version: 2, BrokerID: 1, BrokerEpoch: r.epoch(1), Topics: []kmsg.AlterPartitionRequestTopic{topic}}
		if r.must(r.core.AlterPartition(&req).Records); r.leader() != tc.wantLeader {
			t.Errorf("%s: broker %d leads", name, r.leader())
		}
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
