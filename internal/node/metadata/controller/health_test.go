package controller

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
	"github.com/tidemark-io/tidemark/internal/extension/stopping"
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

func (r *room) isr() []int32 {
	p, _ := r.core.Image().Topics.Partition(id("t"), 0)
	return p.ISR
}

// report lets the brokers send these reports for a second.
func (r *room) report(reports ...replicahealth.Report) {
	for i, report := range reports {
		r.brokers[i].health = report
	}
	r.pass(1000, allBut())
}

func healthy(unreachable ...int32) replicahealth.Report {
	return replicahealth.Report{Known: true, LimitMs: 500, Unreachable: unreachable}
}

func withDisk(d replicahealth.Disk) replicahealth.Report {
	r := healthy()
	r.Disks = []replicahealth.Disk{d}
	return r
}

func stuck(ms int64) replicahealth.Report { return withDisk(replicahealth.Disk{StuckMs: ms}) }

func slow(ms int64) replicahealth.Report {
	return withDisk(replicahealth.Disk{Sync: replicahealth.Delay{TypicalMs: ms, WorstMs: ms}})
}

func TestAHangingBrokerIsFencedOnlyForAReplicaThatIsDoingBetter(t *testing.T) {
	for name, tc := range map[string]struct {
		isr        []int32
		stuckMs    [3]int64
		wantFenced []int32
		wantLeader int32
	}{
		"the others are well":             {[]int32{1, 2, 3}, [3]int64{5000}, []int32{1}, 2},
		"all hang":                        {[]int32{1, 2, 3}, [3]int64{5000, 5000, 5000}, nil, 1},
		"the others are about to":         {[]int32{1, 2, 3}, [3]int64{5000, 3000, 3000}, nil, 1},
		"two hang":                        {[]int32{1, 2, 3}, [3]int64{5000, 5000}, nil, 1},
		"two have hung for the lag limit": {[]int32{1, 2, 3}, [3]int64{30_000, 30_000}, []int32{1, 2}, 3},
		"one copy would be left":          {[]int32{1, 2}, [3]int64{29_000}, nil, 1},
		"the same, after the lag limit":   {[]int32{1, 2}, [3]int64{30_000}, []int32{1}, 2},
		"it is the last one in sync":      {[]int32{1}, [3]int64{30_000}, nil, 1},
		"the well one is out of sync":     {[]int32{1, 2}, [3]int64{30_000, 30_000}, nil, 1},
	} {
		r := roomWithPartition(1, tc.isr...)
		for _, mostMs := range []int64{4500, defaultLagLimitMs} {
			r.report(stuck(min(tc.stuckMs[0], mostMs)), stuck(min(tc.stuckMs[1], mostMs)), stuck(min(tc.stuckMs[2], mostMs)))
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
	r.report(healthy(), healthy(), healthy(1))
	if r.pass(100_000, allBut()); r.leader() != 2 {
		t.Fatalf("broker %d leads", r.leader())
	}
	r.report(slow(3000), healthy(), healthy())
	if r.pass(100_000, allBut()); r.leader() != 2 {
		t.Fatalf("broker %d leads while the preferred one is slow", r.leader())
	}
	r.report(healthy())
	if r.pass(31_000, allBut()); r.leader() != 1 {
		t.Errorf("broker %d leads after all reach the preferred one", r.leader())
	}
}

func TestOnlyItsOwnInSyncFollowersKeepABrokerFromLeading(t *testing.T) {
	r := roomWithPartition(2, 1, 2)
	r.report(healthy(), healthy(), healthy(1, 2))
	if r.pass(31_000, allBut()); r.leader() != 1 {
		t.Errorf("broker %d leads", r.leader())
	}
}

func TestAFailoverElectsTheFirstReplicaThatNoneOutranks(t *testing.T) {
	for name, tc := range map[string]struct {
		first, last replicahealth.Report
		wantLeader  int32
	}{
		"both are healthy":         {healthy(), healthy(), 1},
		"the first is unreachable": {healthy(), healthy(1), 3},
		"the first is slow":        {slow(700), healthy(), 3},
		"the first is full":        {withDisk(replicahealth.Disk{Full: true}), healthy(), 3},
		"both are slow":            {slow(700), slow(300), 1},
		"the last is unknown":      {slow(700), replicahealth.Report{}, 1},
	} {
		r := roomWithPartition(2, 1, 2, 3)
		r.report(tc.first, healthy(), tc.last)
		if r.pass(10_000, allBut(2)); r.leader() != tc.wantLeader {
			t.Errorf("%s: broker %d leads", name, r.leader())
		}
	}
}

func TestATransferNeedsABetterReplicaAndKeepsTheFloor(t *testing.T) {
	all, two := []int32{1, 2, 3}, []int32{1, 2}
	for name, tc := range map[string]struct {
		isr           []int32
		followers     replicahealth.Report
		isUnreachable bool
		wantLeader    int32
		wantISR       []int32
	}{
		"they are well":            {all, healthy(), false, 2, []int32{2, 3}},
		"there is only one":        {two, healthy(), false, 2, two},
		"their disks are stuck":    {all, stuck(4000), false, 1, all},
		"their disks are full":     {all, withDisk(replicahealth.Disk{Full: true}), false, 1, all},
		"they report nothing":      {all, replicahealth.Report{}, false, 2, []int32{2, 3}},
		"they cannot reach it":     {all, healthy(1), true, 2, all},
		"the only one cannot":      {two, healthy(1), true, 2, two},
		"they merely do not fetch": {all, healthy(), true, 1, all},
	} {
		r := roomWithPartition(1, tc.isr...)
		r.report(healthy(), tc.followers, tc.followers)
		asked := kmsg.AlterPartitionRequestTopicPartition{NewISR: tc.isr}
		apis.FlagHandOver.Set(&asked.UnknownTags)
		if tc.isUnreachable {
			apis.FlagCutOff.Set(&asked.UnknownTags)
		}
		topic := kmsg.AlterPartitionRequestTopic{TopicID: id("t"), Partitions: []kmsg.AlterPartitionRequestTopicPartition{asked}}
		req := kmsg.AlterPartitionRequest{Version: 2, BrokerID: 1, BrokerEpoch: r.epoch(1), Topics: []kmsg.AlterPartitionRequestTopic{topic}}
		if r.must(r.core.AlterPartition(&req).Records); r.leader() != tc.wantLeader || !slices.Equal(r.isr(), tc.wantISR) {
			t.Errorf("%s: broker %d leads, and the ISR is %v", name, r.leader(), r.isr())
		}
	}
}

func TestTheReportOfAFencedBrokerCountsWhileItSendsHeartbeats(t *testing.T) {
	r := roomWithPartition(1, 1, 2, 3)
	unhealthy := func() []replicahealth.Standing {
		look := stopping.Question{Action: stopping.Look, Node: stopping.NoNode}
		return stopping.Unhealthy(r.core.AskToStop(StopInput{NowMs: r.nowMs, Question: look}).Response.Nodes)
	}
	r.report(stuck(6000))
	if r.pass(20_000, allBut()); r.core.isActive(1) || len(unhealthy()) != 1 {
		t.Errorf("while its disk hangs, %+v are unhealthy", unhealthy())
	}
	if r.pass(20_000, allBut(1)); len(unhealthy()) > 0 {
		t.Errorf("after it has died, %+v are unhealthy", unhealthy())
	}
}
