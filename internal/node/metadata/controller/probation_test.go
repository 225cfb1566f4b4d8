package controller

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

func TestStarvedBrokerIsFencedOnceAndLeadsAgainOnlyWhenItIsOnTime(t *testing.T) {
	opts := testOptions(9)
	opts.Config.AutoRebalance = true
	opts.Config.ImbalanceCheckIntervalSeconds = 30
	r := newRoom(3, opts)
	r.pass(5000, allBut())
	all := []int32{1, 2, 3}
	r.must(recs{
		&recordschema.TopicRecord{Name: "t", TopicID: id("t")},
		&recordschema.PartitionRecord{TopicID: id("t"), Replicas: all, ISR: all, Leader: 1},
	})
	leader := func() int32 {
		p, _ := r.core.Image().Topics.Partition(id("t"), 0)
		return p.Leader
	}
	starve := func() {
		r.pass(3000, allBut(1))
		r.pass(7000, allBut())
	}
	starve()
	inSync := recordschema.NewPartitionChange()
	inSync.TopicID = id("t")
	inSync.ISR = all
	r.must(recs{inSync})
	clear(r.fenced)
	for range 18 {
		starve()
		if len(r.fenced) > 0 || leader() != 2 {
			t.Fatalf("at %d: fenced %v, and broker %d leads", r.nowMs, r.fenced, leader())
		}
	}
	r.pass(forgiveMs+returnCheckMs, allBut())
	if leader() != 1 {
		t.Errorf("broker %d leads after a calm minute", leader())
	}
}
