package group

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/share"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func (w *world) rebalances() []groupreport.Rebalance {
	h := w.s.Rebalances(wall(w.now), "g")
	kept := history.Answer{Events: w.kept[w.s]}
	kept.AddRebalances("g", &h)
	return h.Rebalances
}

// checkHistoryForm checks what holds for the history of g after any requests.
func checkHistoryForm(w *world) {
	all := w.rebalances()
	g, exists := w.s.forHistory(wall(w.now), "g")
	for i, r := range all {
		n := r.Partitions
		switch {
		case r.Running && (i > 0 || !exists || g.Settled()):
			w.t.Fatal(fmt.Sprintf("rebalance %d runs, and should have ended: %+v", i, all))
		case len(r.Events) == 0, len(r.Events) > groupreport.MaxEvents, i >= groupreport.MaxRebalances, r.TookMs < 0,
			i > 0 && r.StartMs+r.TookMs > all[i-1].StartMs,
			n != nil && (r.Running || n.Moved > n.Stopped || n.Stopped > n.Total):
			w.t.Fatal(fmt.Sprintf("rebalance %d is impossible: %+v", i, all))
		}
	}
}

// historyCheck follows the history of g from step to step.
type historyCheck struct {
	left        []string // the members that have said so
	anyMayLeave bool

	shard *Shard
	epoch int32
	seen  []groupreport.Rebalance
}

// check also demands that no epoch begins outside of a rebalance, and that no member is said to have left that has not.
func (h *historyCheck) check(w *world) {
	checkHistoryForm(w)
	all := w.rebalances()
	g, _ := w.s.forHistory(wall(w.now), "g")
	if h.shard == w.s && g.Epoch > h.epoch && g.Size > 0 && reflect.DeepEqual(all, h.seen) && !w.s.history.Running("g") && g.Epoch > 1 {
		w.t.Fatal(fmt.Sprintf("the epoch has gone from %d to %d without a rebalance: %+v", h.epoch, g.Epoch, all))
	}
	for _, r := range all {
		for _, e := range r.Events {
			if e.Cause == groupreport.Left && !h.anyMayLeave && !slices.Contains(h.left, e.Member) {
				w.t.Fatal(fmt.Sprintf("%s has not left: %+v", e.Member, all))
			}
		}
	}
	h.shard, h.epoch, h.seen = w.s, g.Epoch, all
}

func (w *world) readers() map[types.TopicPartition]*client {
	out := map[types.TopicPartition]*client{}
	for _, m := range w.members {
		for tp := range m.owned {
			out[tp] = m
		}
	}
	return out
}

// calm lets all members send heartbeats for some seconds.
func (w *world) calm(seconds int) {
	for range seconds {
		w.pass(1000)
		for _, m := range slices.Clone(w.members) {
			m.beat()
		}
	}
}

// countsAJoin adds a member to a stable group, and compares the history with what the members have read.
func (s *storm) countsAJoin(t *rapid.T) {
	w := s.w
	before, startMs := w.readers(), w.now+1
	w.pass(1)
	w.join(s.kinds[0], "a", "b")
	w.calm(20)
	after, moved := w.readers(), 0
	for tp, m := range before {
		if after[tp] != m {
			moved++
		}
	}
	all := slices.DeleteFunc(w.rebalances(), func(r groupreport.Rebalance) bool { return r.StartMs < startMs })
	if len(all) != 1 || all[0].Running || all[0].Events[0].Cause != groupreport.Joined || all[0].Members != len(w.members) {
		t.Fatalf("one join gives %+v: %s", all, s.describe())
	}
	if n := all[0].Partitions; n.Moved != moved || n.Total != len(after) {
		t.Fatalf("%d of %d partitions have moved, and the history says %+v", moved, len(after), n)
	}
}

// story returns the rebalances of g in short, the oldest first.
func (w *world) story() (lines []string) {
	for _, r := range slices.Backward(w.rebalances()) {
		var parts []string
		for _, e := range r.Events {
			parts = append(parts, strings.Join(strings.Fields(fmt.Sprint(e.Cause, " ", e.Setting(), " ", e.Reason)), " "))
		}
		cost := "running"
		if n := r.Partitions; n != nil {
			cost = fmt.Sprintf("%d moved, %d stopped of %d", n.Moved, n.Stopped, n.Total)
		}
		lines = append(lines, strings.Join(parts, ", ")+": "+cost)
	}
	return lines
}

func wantStory(t *testing.T, w *world, want ...string) {
	t.Helper()
	if d := cmp.Diff(want, w.story()); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

func TestTheHistoryOfAClassicGroup(t *testing.T) {
	w := newWorld(t)
	w.c.set("a", 4)
	w.c.set("b", 1)
	first := w.join(true, "a")
	w.calm(5)
	slow := w.join(true, "a")
	w.calm(5)
	slow.gone()
	res, err := w.s.LeaveGroup(wall(w.now), &kmsg.LeaveGroupRequest{Version: 5, Group: "g", Members: []kmsg.LeaveGroupRequestMember{
		{MemberID: slow.id, Reason: str("consumer poll timeout has expired.")}, // as Java sends it
	}})
	if _, err := run(w, res, err); err != nil {
		t.Fatal(err)
	}
	w.calm(5)
	w.c.set("a", 6)
	w.calm(5)
	first.topics, first.epoch = []string{"a", "b"}, 0
	w.calm(5)
	first.epoch = 0
	w.calm(5)
	first.gone()
	w.calm(15)
	wantStory(t, w,
		"joined: 0 moved, 0 stopped of 4",
		"joined: 2 moved, 4 stopped of 4",
		"poll_timeout max.poll.interval.ms consumer poll timeout has expired.: 2 moved, 4 stopped of 4",
		"topics_changed: 0 moved, 4 stopped of 6",
		"resubscribed: 0 moved, 6 stopped of 7",
		"asked: 0 moved, 7 stopped of 7",
		"session_timeout session.timeout.ms: 0 moved, 7 stopped of 7")

	w.move()
	if h := w.s.Rebalances(wall(w.now), "g"); len(h.Rebalances) > 0 || h.SinceMs != w.now {
		t.Errorf("a new coordinator claims to know %+v", h)
	}
}

func TestAClientThatLeavesBeforeItIsAMemberIsInTheHistory(t *testing.T) {
	w := newWorld(t)
	w.c.set("a", 4)
	w.join(true, "a")
	w.calm(5)
	w.join(true, "a").leave() // it has only been given its id
	w.calm(5)
	wantStory(t, w, "joined: 0 moved, 0 stopped of 4", "left max.poll.interval.ms: 0 moved, 4 stopped of 4")
}

func TestTheHistoryOfAConsumerGroup(t *testing.T) {
	w := newWorld(t)
	w.c.set("a", 4)
	old := w.join(true, "a")
	w.calm(5)
	w.together(true, func() { w.join(false, "a").gone() })
	w.calm(5)
	wantStory(t, w, "joined: 0 moved, 0 stopped of 4") // what the log has refused has not happened

	w.join(false, "a")
	w.calm(5)
	old.leave()
	w.calm(5)
	dying := w.join(false, "a")
	w.calm(5)
	dying.gone()
	w.calm(50)
	w.c.set("a", 5)
	w.calm(5)
	w.members[0].leave()
	wantStory(t, w,
		"joined: 0 moved, 0 stopped of 4",
		"joined, to_consumer_protocol: 2 moved, 4 stopped of 4", // the classic member is eager
		"left max.poll.interval.ms: 2 moved, 2 stopped of 4",
		"joined: 2 moved, 2 stopped of 4",
		"session_timeout consumer.session.timeout.ms: 2 moved, 2 stopped of 4",
		"topics_changed: 0 moved, 0 stopped of 5",
		"left max.poll.interval.ms: 0 moved, 5 stopped of 5")

	res, err := w.s.DeleteGroup(wall(w.now), "g")
	if _, err := run(w, res, err); err != nil || w.s.history.SizeBytes() > 0 {
		t.Errorf("the deletion gives %v, and leaves %d bytes", err, w.s.history.SizeBytes())
	}
}

func TestTheHistoryOfAStreamsGroup(t *testing.T) {
	w := newStreamsWorld(t)
	w.thread("a")
	w.settle()
	second := w.thread("b")
	w.settle()
	w.settings.Standbys = 1
	w.settle()
	w.drop(second)
	for range 3 {
		w.pass(20_000)
		w.settle()
	}
	wantStory(t, w.world,
		"joined: 0 moved, 0 stopped of 8",
		"joined: 4 moved, 4 stopped of 8",
		"settings_changed: 0 moved, 0 stopped of 8",
		"session_timeout streams.session.timeout.ms: 4 moved, 4 stopped of 8")
}

func TestTheHistoryOfAShareGroup(t *testing.T) {
	w := newWorld(t)
	w.cfg.Share.Of = func(string) share.GroupConfig { return share.GroupConfig{SessionMs: 10_000, HeartbeatMs: 1000} }
	w.cfg.Share.StartWork = func(string) {}
	w.s = NewShard(w.cfg)
	w.c.set("a", 2)
	epochs := map[string]int32{}
	calm := func(seconds int) {
		for range seconds {
			w.pass(1000)
			for _, id := range slices.Sorted(maps.Keys(epochs)) {
				req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: id, MemberEpoch: epochs[id], SubscribedTopicNames: []string{"a"}}
				res, err := w.s.shares.Heartbeat(wall(w.now), share.Request{ShareGroupHeartbeatRequest: req})
				resp, err := run(w, res, err)
				if err != nil {
					t.Fatal(err)
				}
				epochs[id] = resp.MemberEpoch
			}
			if work := w.s.shares.Work("g"); len(work.Initialize) > 0 {
				w.finish(coordinator.Output{Records: w.s.shares.Done("g", work)})
			}
		}
	}
	epochs["m1"] = 0
	calm(3)
	epochs["m2"] = 0
	calm(3)
	delete(epochs, "m2")
	calm(15)
	w.c.set("a", 3)
	calm(3)
	wantStory(t, w,
		"joined: 0 moved, 0 stopped of 2",
		"joined: 1 moved, 0 stopped of 2", // a share group revokes nothing
		"session_timeout share.session.timeout.ms: 1 moved, 1 stopped of 2",
		"topics_changed: 0 moved, 0 stopped of 3")
}
