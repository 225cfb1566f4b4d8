package group

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/streams"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

func wantSame[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func runs(m *streamsapp.Member) string { return strings.Join(streamsapp.Names(m.Active), " ") }

// kind returns the type and the state of g in ListGroups.
func (w *streamsWorld) kind() (all string) {
	for _, g := range w.s.ListGroups(wall(w.now), &kmsg.ListGroupsRequest{}, w.next) {
		all += g.GroupType + " " + g.GroupState
	}
	return all
}

func (w *streamsWorld) committed(partition int32) int64 {
	o, _ := w.s.offset("g", types.TopicPartition{Topic: "in", Partition: partition})
	return o.Offset
}

// consumer lets a consumer of g join, and waits for the end of the rebalance.
func (w *streamsWorld) consumer(isClassic bool) *client {
	m := w.join(isClassic, "in")
	m.beat() // a classic one has only got its id
	w.pass(1000)
	return m
}

func TestAStreamsGroupWaitsForItsTopicsAndForMoreMembers(t *testing.T) {
	w := newStreamsWorld(t)
	w.settings.InitialDelayMs = 3000
	w.c.set("g-changelog", 0)
	m := w.thread("a")
	answer, _ := w.send(m.Heartbeat())
	m.Take(answer.StreamsGroupHeartbeatResponse)
	if len(m.Status) != 2 || m.Status[0].StatusCode != streams.AssignmentDelayed || m.Status[1].StatusCode != streams.MissingInternalTopics {
		t.Fatalf("status %+v", m.Status)
	}
	if c := answer.Missing; len(c) != 1 || c[0].NumPartitions != 4 || c[0].ReplicationFactor != -1 || *c[0].Configs[0].Value != "compact" {
		t.Errorf("to create: %+v", c)
	}
	wantSame(t, "the described status", w.described().Status[0].StatusDetail, "Internal topics are missing: g-changelog")
	wantSame(t, "without its topics", w.kind(), "streams NotReady")
	w.c.set("g-changelog", 4)
	w.thread("b")
	w.settle()
	wantSame(t, "within the delay", w.kind(), "streams Assigning")
	w.pass(3000)
	w.settle()
	wantSame(t, "the first of two members", runs(m), "0_0 0_2 1_0 1_2")
	wantSame(t, "rebalances", w.s.Samples(wall(w.now))[0].Rebalances, 1)
}

func TestCommitsOfAStreamsGroupAreFencedByTheEpochOfTheTask(t *testing.T) {
	for _, transactional := range []bool{false, true} {
		w := newStreamsWorld(t)
		a := w.thread("a")
		w.beat(a)
		first, b := a.Epoch, w.thread("b")
		w.beat(b)
		w.beat(a)
		wantSame(t, "of a task that is being given up", w.commitAs(a.ID, first, 3, transactional), kerrors.None)
		w.settle()
		wantSame(t, "late, of a task that has stayed", w.commitAs(a.ID, first, 0, transactional), kerrors.None)
		wantSame(t, "late, of a task that has moved", w.commitAs(a.ID, first, 3, transactional), kerrors.StaleMemberEpoch)
		w.leave(b)
		w.settle()
		w.move()
		wantSame(t, "late, of a task that has come back", w.commitAs(a.ID, first, 3, transactional), kerrors.StaleMemberEpoch)
		wantSame(t, "late, after a load", w.commitAs(a.ID, first, 0, transactional), kerrors.None)
		wantSame(t, "from the future", w.commitAs(a.ID, a.Epoch+1, 0, transactional), kerrors.StaleMemberEpoch)
		wantSame(t, "of a member that has left", w.commitAs(b.ID, first+1, 3, transactional), kerrors.UnknownMemberID)
		wantSame(t, "of an admin", w.commitAs("", -1, 3, transactional) == kerrors.None, transactional)
	}
}

func TestAStreamsMemberThatKeepsItsTasksIsRemoved(t *testing.T) {
	w := newStreamsWorld(t)
	a := w.thread("a")
	w.beat(a)
	b := w.thread("b")
	for range 16 { // for longer than the rebalance timeout, and across a change of the coordinator
		w.beat(b)
		w.send(a.Heartbeat())
		if w.pass(20_000); w.now == 1_020_000 {
			w.move()
		}
		wantSame(t, "what the other has meanwhile", runs(b), "")
	}
	wantSame(t, "its heartbeat", w.beat(a), kerrors.UnknownMemberID)
	w.beat(b)
	wantSame(t, "what the other has then", len(streamsapp.Names(b.Active)), 8)
}

func TestAStandbyBecomesActiveWithoutBeingClosed(t *testing.T) {
	w := newStreamsWorld(t)
	w.settings.Standbys = 1
	a, b := w.thread("a"), w.thread("b")
	w.settle()
	copies := streamsapp.Names(b.Standby)
	w.leave(a)
	w.beat(b)
	if len(copies) != 2 || !slices.Contains(streamsapp.Names(b.Active), copies[0]) || len(b.Standby) > 0 {
		t.Errorf("it had copies of %v, and one heartbeat later it runs %s", copies, runs(b))
	}
}

func TestAStaticStreamsMemberThatWasFencedJoinsAgain(t *testing.T) {
	w := newStreamsWorld(t)
	a := w.thread("a")
	a.Instance = new("one")
	w.thread("b")
	w.settle()
	had, epoch := runs(a), w.described().Epoch
	a.Epoch++
	wantSame(t, "with a wrong epoch", w.beat(a), kerrors.FencedMemberEpoch)
	wantSame(t, "its join", w.beat(a), kerrors.None)
	w.settle()
	wantSame(t, "its tasks", runs(a), had)
	wantSame(t, "the group's epoch", w.described().Epoch, epoch)
}

func TestAStaticStreamsMemberRestartsWithoutARebalance(t *testing.T) {
	w := newStreamsWorld(t)
	a := w.thread("a")
	a.Instance = new("one")
	w.thread("b")
	w.settle()
	had, epoch, again := runs(a), w.described().Epoch, w.thread("a")
	again.Instance = a.Instance
	wantSame(t, "while the first runs", w.beat(again), kerrors.UnreleasedInstanceID)
	w.leave(a)
	w.pass(1000)
	w.settle()
	wantSame(t, "its tasks", runs(again), had)
	wantSame(t, "the group's epoch", w.described().Epoch, epoch)
	wantSame(t, "the time away", w.s.Samples(wall(w.now))[0].StaticWaitMs, 1000)
	a.Epoch = epoch
	wantSame(t, "its predecessor", w.beat(a), kerrors.FencedInstanceID)
}

func TestARebalanceEndsAlthoughAStaticStreamsMemberWasReplacedDuringIt(t *testing.T) {
	w := newStreamsWorld(t)
	a := w.thread("a")
	a.Instance = new("one")
	w.settle()
	before := w.s.Samples(wall(w.now))[0].Rebalances
	w.leave(a)
	w.beat(w.thread("b"))
	w.thread("a").Instance = a.Instance
	w.settle()
	wantSame(t, "the group", w.kind(), "streams Stable")
	wantSame(t, "rebalances", w.s.Samples(wall(w.now))[0].Rebalances, before+1)
}

func TestOnlyAnEmptyStreamsGroupAcceptsANewTopology(t *testing.T) {
	w := newStreamsWorld(t)
	old := w.thread("a")
	w.beat(old)
	w.commitAs(old.ID, old.Epoch, 1, false)
	next := w.thread("b")
	next.Topology = streamsapp.Reading("in")
	wantSame(t, "beside a member", w.beat(next), kerrors.InvalidRequest)
	w.leave(old)
	w.beat(next)
	wantSame(t, "alone", runs(next), "0_0 0_1 0_2 0_3")
	wantSame(t, "the offset", w.committed(1), 7)
}

func TestAllStreamsMembersHearOfAShutdownUntilTheLastHasLeft(t *testing.T) {
	w := newStreamsWorld(t)
	a, b := w.thread("a"), w.thread("b")
	w.settle()
	req := a.Leave()
	req.ShutdownApplication = true
	w.send(req)
	if w.beat(b); len(b.Status) != 1 || b.Status[0].StatusCode != streams.ShutdownApplication {
		t.Errorf("status %+v", b.Status)
	}
	w.leave(b)
	w.beat(a)
	wantSame(t, "statuses after a restart", len(a.Status), 0)
}

// A new coordinator counts the epochs of endpoints from 0 again, so an equal number proves nothing.
func TestStreamsMembersLearnWhoAnswersQueries(t *testing.T) {
	w := newStreamsWorld(t)
	a, b := w.thread("a"), w.thread("b")
	b.Endpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "b", Port: 1}
	w.settle()
	told := func() string {
		answer, _ := w.send(a.Heartbeat())
		a.Take(answer.StreamsGroupHeartbeatResponse)
		if answer.PartitionsByUserEndpoint == nil {
			return "nothing"
		}
		var all []string
		for _, e := range answer.PartitionsByUserEndpoint {
			for _, p := range e.ActivePartitions {
				all = append(all, fmt.Sprint(e.UserEndpoint.Host, ":", p.Topic, p.Partitions))
			}
		}
		return strings.Join(all, " ")
	}
	wantSame(t, "without a change", told(), "nothing")
	w.move()
	a.EndpointEpoch = 0
	wantSame(t, "by a new coordinator", told(), "b:in[2 3] b:g-repartition[2 3]")
	w.leave(b)
	wantSame(t, "when the other has left", told(), "")
}

func TestAnApplicationChangesItsProtocolWhileItIsStopped(t *testing.T) {
	w := newStreamsWorld(t)
	consumer, thread := w.consumer(true), w.thread("a")
	wantSame(t, "beside a classic member", w.beat(thread), kerrors.GroupIDNotFound)
	consumer.gone()
	w.pass(600_000)
	w.commitAs("", -1, 1, false)
	w.beat(thread)
	wantSame(t, "after it", w.kind(), "streams Stable")
	w.consumer(false)
	wantSame(t, "after a consumer has tried to join", w.kind(), "streams Stable")
	w.leave(thread)
	w.consumer(true)
	w.move()
	wantSame(t, "back", w.kind(), "classic Stable")
	wantSame(t, "the offset", w.committed(1), 7)
}

func TestAStreamsGroupIsDeletedOrExpiresWithAllItsRecords(t *testing.T) {
	for _, expires := range []bool{false, true} {
		w := newStreamsWorld(t)
		m := w.thread("a")
		w.beat(m)
		w.commitAs(m.ID, m.Epoch, 1, false)
		_, err := w.s.DeleteGroup(wall(w.now), "g")
		wantSame(t, "deleting it with a member", kerrors.CodeOf(err), kerrors.NonEmptyGroup)
		later := wall(w.now + w.cfg.Offsets.RetentionMs)
		wantSame(t, "offsets that expire with a member", w.s.Expire(later, 100).Response, 0)
		w.leave(m)
		if expires {
			run(w.world, w.s.Expire(later, 100), nil)
		} else {
			res, err := w.s.DeleteGroup(wall(w.now), "g")
			run(w.world, res, err)
		}
		wantSame(t, "records that compaction leaves", len(w.compacted()), 0)
		wantSame(t, "groups", w.s.Len(), 0)
	}
}

// KAFKA-20254: the group's own records were all written again after its offsets, and those before are gone.
func TestStreamsTrap_CompactionLeavesOffsetsBeforeTheGroup(t *testing.T) {
	w := newStreamsWorld(t)
	w.consumer(true).gone()
	w.pass(600_000)
	w.commitAs("", -1, 1, false)
	m := w.thread("a")
	w.beat(m)
	if w.log = w.compacted(); w.log[0].rec.Key[1] != byte(offsetKeyVersion) {
		t.Fatal("the log does not begin with the offset")
	}
	w.move()
	wantSame(t, "the group", w.kind(), "streams Stable")
	wantSame(t, "its member", w.beat(m), kerrors.None)
	wantSame(t, "its offset", w.committed(1), 7)
}

func TestStreamsTrap_ANewerGroupSurvivesRecordsThatWereSkipped(t *testing.T) {
	for kind, isClassic := range map[string]bool{"classic": true, "consumer": false} {
		w := newStreamsWorld(t)
		thread := w.thread("a")
		w.beat(thread)
		skipped := w.log
		w.log, w.s = nil, NewShard(w.cfg) // a release that does not know streams groups
		consumer := w.consumer(isClassic)
		w.log = append(skipped, w.log...)
		w.move()
		wantSame(t, "the member of the old group", w.beat(thread), kerrors.GroupIDNotFound)
		consumer.beat()
		wantSame(t, "after the load", w.kind(), kind+" Stable")
		consumer.gone()
		w.pass(600_000)
		res, err := w.s.DeleteGroup(wall(w.now), "g")
		run(w.world, res, err)
		wantSame(t, "after its deletion", w.kind(), "")
		wantSame(t, "records that compaction leaves", len(w.compacted()), 0)
	}
}
