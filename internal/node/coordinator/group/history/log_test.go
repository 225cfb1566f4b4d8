package history

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
)

func at(ms int64) coordinator.Now { return coordinator.Now{WallMs: ms, TickMs: ms} }

func named(id string) Group { return Group{ID: id, Owners: func() Owners { return Owners{} }} }

// kept has the last that a Log has handed over of each rebalance, by its start.
type kept map[int64]groupreport.Rebalance

func (k kept) keep(_ string, r groupreport.Rebalance) { k[r.StartMs] = r }

// Whatever clients send, the Log keeps to its limit, and each rebalance is running or has been handed over.
func TestPropertyALogIsBoundedAndLosesNoRebalance(t *testing.T) {
	long := strings.Repeat("é\xff", 4000)
	rapid.Check(t, func(t *rapid.T) {
		all := kept{}
		l := New(nil, all.keep)
		l.LimitTo(1)
		starts := map[int64]string{}
		groups := rapid.SampledFrom([]int{1, 5, 100}).Draw(t, "groups")
		for nowMs := range int64(120) {
			n := rapid.IntRange(1, groups).Draw(t, "group")
			g := named(fmt.Sprint(n, long[:n*100]))
			if !l.Running(g.ID) {
				starts[nowMs] = g.ID
			}
			for i := range rapid.IntRange(1, 8).Draw(t, "events") {
				l.Note(at(nowMs), g, groupreport.Event{Cause: groupreport.Left, Member: fmt.Sprint(i, long[:200]), ClientID: long, Instance: long, Host: long, Reason: long})
			}
			if rapid.IntRange(0, 4).Draw(t, "runs on") > 0 {
				l.End(at(nowMs), g, false)
			}
			if l.SizeBytes() > minBytes {
				t.Fatalf("it takes %d bytes", l.SizeBytes())
			}
		}
		for ms, id := range starts {
			l.End(at(120), named(id), false)
			if _, ok := all[ms]; !ok {
				t.Fatalf("the rebalance at %d is lost", ms)
			}
		}
	})
}

func TestARebalanceWithoutEndIsHandedOverWithItsEviction(t *testing.T) {
	all := kept{}
	l := New(nil, all.keep)
	for i := range int64(31) {
		cause := groupreport.Joined
		if i == 1 {
			cause = groupreport.PollTimeout
		}
		l.Note(at(i*1000), named("g"), groupreport.Event{Cause: cause, Member: fmt.Sprint(i)})
	}
	if r := all[0]; !r.Running || r.TookMs != 30_000 || r.Events[0].Member != "0" || r.Events[1].Cause != groupreport.PollTimeout || r.MoreEvents != 25 {
		t.Errorf("it has handed over %+v", all)
	}
	l.End(at(40_000), named("g"), false)
	if all[0].Running || l.SizeBytes() != 0 {
		t.Errorf("after its end, it has handed over %+v, and takes %d bytes", all, l.SizeBytes())
	}
}
