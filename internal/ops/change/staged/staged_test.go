package staged

import (
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/divergence"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/offsets"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/lag"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/lag/partitionlag"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/snapshot"
)

var at = offsets.At

// state returns the evidence of a topic with three partitions that end at 101, and of a
// group that has read, committed and done everything.
func state() *snapshot.Evidence {
	e := &snapshot.Evidence{
		Cluster: snapshot.Cluster{Nodes: []snapshot.Node{{ID: 1}, {ID: 2}, {ID: 3}}},
		Topics:  []snapshot.Topic{{Name: "orders", Settings: map[string]string{"retention.ms": "604800000", minISR: "2"}}},
		Groups:  []lag.View{{Group: "billing"}},
	}
	for p := range int32(3) {
		e.Partitions = append(e.Partitions, snapshot.Partition{
			Topic: "orders", Partition: p, Leader: 1, LeaderEpoch: 4, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}, MinISR: at(2),
			HighWatermark: at(101), Ends: []snapshot.ReplicaEnd{{Replica: 1, LogEnd: 101}}, Epochs: []snapshot.EpochEnd{{Epoch: 4, End: 101}},
		})
		e.Groups[0].Lines = append(e.Groups[0].Lines, judged(p, 101, 101, 101))
	}
	return e
}

func judged(partition int32, committed, effect, end int64) partitionlag.Line {
	return partitionlag.Judge(partitionlag.Reading{
		Facts: partitionlag.Facts{
			Group: "billing", Topic: "orders", Partition: partition, State: "Stable", Owner: "a", LogStart: at(0), HighWatermark: at(end),
			LastStable: at(end), Committed: at(committed),
		},
		Effect: at(effect), UncommittedMs: at(1),
	}, partitionlag.Options{NowMs: 100_000})
}

func barrier() offsets.Boundary {
	b := offsets.Boundary{AtMs: 1}
	for p := range int32(3) {
		b.Points = append(b.Points, offsets.Point{Topic: "orders", Partition: p, Next: at(101), LeaderEpoch: 4})
	}
	return b
}

func plan(k Kind) *Plan {
	return &Plan{Kind: k, Topic: "orders", New: "orders-2", Why: "test", To: 6, QuietMs: 30_000, Settings: map[string]string{"retention.ms": "50000"}}
}

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		name   string
		kind   Kind
		step   Name
		change func(p *Plan, s *State, r *Reading)
		want   Word
		text   string
	}{
		{"a producer still writes", Partitions, Stop, func(_ *Plan, _ *State, r *Reading) {
			r.StillMs = 2000
			r.Now.Producers = []snapshot.Producer{{Topic: "orders", Partition: 1, ID: 5, LastMs: 98_000}}
		}, Waits, "producer 5 wrote to orders/1 2s ago"},
		{"the producers are silent", Partitions, Stop, func(_ *Plan, _ *State, r *Reading) { r.StillMs = 30_000 }, Holds, "no log end has moved for 30s"},
		{"an end is not known", Partitions, Stop, func(_ *Plan, _ *State, r *Reading) { r.Now.Partitions[0].HighWatermark = Offset{} }, Open, "orders/0: its end is not known"},

		{"all done", Partitions, Drain, nil, Holds, "everything below the barrier is done"},
		// E2 at offset 101 of P1 is not applied yet, so E3 may not go to P4.
		{"E2 is not applied yet", Partitions, Drain, func(_ *Plan, s *State, r *Reading) {
			s.Barrier.Points[1].Next, r.Now.Partitions[1].HighWatermark, r.Now.Groups[0].Lines[1] = at(102), at(102), judged(1, 101, 101, 102)
			r.Now.Partitions[1].Epochs[0].End = 102
		}, Waits, "billing orders/1: done 101, barrier 102"},
		{"the effects are not known", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) { r.Now.Groups[0].Lines[1].Effect = Offset{} }, Open, "what it has done is not known"},
		{"commits count when the plan says so", Partitions, Drain, func(p *Plan, _ *State, r *Reading) {
			p.CommitsAreEffects, r.Now.Groups[0].Lines[1].Effect = true, Offset{}
		}, Holds, ""},
		{"only a transaction marker is left", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) {
			r.Now.Groups[0].Lines[1] = judged(1, 100, 100, 101)
			r.Now.Groups[0].Lines[1].OnlyMarkers = true
		}, Holds, ""},
		{"a transaction hides records from a queue", Partitions, Drain, func(p *Plan, _ *State, r *Reading) {
			queueAt90(p, r, 90, &sharereport.Report{Start: 90, Delivered: 90, End: 90})
		}, Waits, "committed 90, barrier 101"},
		{"the start of a queue trails on Apache Kafka", Partitions, Drain, func(p *Plan, _ *State, r *Reading) { queueAt90(p, r, 101, nil) }, Holds, ""},
		{"set aside is not done", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) {
			r.Now.Groups[0].Lines[1].Verdict = partitionlag.Verdict{{Word: partitionlag.Quarantined, N: at(3)}}
		}, Holds, "except 3 records quarantined"},
		{"records were left behind before the change", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) {
			leftBehind(r.Before, 60)
			leftBehind(r.Now, 60)
		}, Holds, ""},
		{"more were left behind since", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) {
			leftBehind(r.Before, 60)
			leftBehind(r.Now, 65)
		}, Halt, "EXPIRED 5"},
		{"the count has begun again since", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) {
			leftBehind(r.Before, 60)
			leftBehind(r.Now, 7)
		}, Halt, "EXPIRED 7"},
		{"a group is missing", Partitions, Drain, func(p *Plan, _ *State, _ *Reading) { p.Groups = []string{"billing", "mail"} }, Open, "group mail: it does not exist"},
		{"somebody writes again", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) { r.Now.Partitions[2].HighWatermark = at(103) }, Halt, "orders/2 got 2 records after the producers had stopped"},

		{"not grown yet", Partitions, Switch, nil, Waits, "3 partitions, not yet 6"},
		{"the group has not noticed", Partitions, Switch, func(_ *Plan, _ *State, r *Reading) { grow(r.Now, false) }, Waits, "billing does not read orders/3 yet"},
		{"grown", Partitions, Switch, func(_ *Plan, _ *State, r *Reading) { grow(r.Now, true) }, Holds, "every group reads all of them"},
		{"a commit is not enough", Partitions, Switch, func(_ *Plan, _ *State, r *Reading) {
			grow(r.Now, true)
			r.Now.Groups[0].Lines[4].Owner = ""
		}, Waits, "no member of billing has orders/4 yet"},
		{"to own a partition is not enough", Partitions, Switch, func(_ *Plan, _ *State, r *Reading) { owned(r) }, Waits, "billing has no commit in orders/5"},
		{"unless the group begins at the start", Partitions, Switch, func(_ *Plan, _ *State, r *Reading) {
			owned(r)
			r.FromStart = []string{"billing"}
		}, Holds, ""},
		{"another plan has added a partition with records", Partitions, Drain, func(p *Plan, _ *State, r *Reading) {
			grow(r.Now, true)
			p.To, r.Now.Partitions[4].HighWatermark = 8, at(30)
		}, Halt, "somebody else has added orders/4, and it got 30 records"},
		{"another plan has added more", Partitions, Stop, func(p *Plan, _ *State, r *Reading) { grow(r.Now, true); p.To = 5 }, Halt, "6 partitions by now"},
		{"one ledger for two groups", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) { r.SharedEffects = true }, Open, "does not say whose"},
		{"the publisher of the outbox has kept running", Partitions, Reconcile, func(p *Plan, s *State, _ *Reading) {
			p.Outbox, p.RefreshMs, s.SwitchedAtMs = "sqlite:shop.db", 60_000, 90_000
		}, Waits, "the outbox is held for 50s more"},
		{"a producer may only be paused", Partitions, Reconcile, func(p *Plan, s *State, _ *Reading) {
			p.RefreshMs, s.SwitchedAtMs = 60_000, 90_000
		}, Waits, "keep the producers paused for 50s more"},
		{"a paused producer has had its time", Partitions, Reconcile, func(p *Plan, s *State, _ *Reading) {
			p.RefreshMs, s.SwitchedAtMs = 10_000, 90_000
		}, Holds, "nothing is missing"},
		{"all producers have ended", Partitions, Reconcile, func(p *Plan, s *State, r *Reading) {
			p.RefreshMs, s.SwitchedAtMs, r.SendersEnded = 60_000, 90_000, true
		}, Holds, "nothing is missing"},

		{"nothing is missing", Partitions, Reconcile, nil, Holds, "nothing is missing"},
		{"a record is missing", Partitions, Reconcile, func(_ *Plan, _ *State, r *Reading) { r.Faults = []string{"LOST 1"} }, Halt, "LOST 1"},
		{"something is in hand", Partitions, Reconcile, func(_ *Plan, _ *State, r *Reading) { r.Open = []string{"IN HAND 2"} }, Waits, "IN HAND 2"},
		{"watched long enough", Retention, Reconcile, func(p *Plan, s *State, _ *Reading) { p.WatchMs, s.SinceMs = 60_000, 40_000 }, Holds, ""},
		{"watched too short", Retention, Reconcile, func(p *Plan, s *State, _ *Reading) { p.WatchMs, s.SinceMs = 60_000, 90_000 }, Waits, "watched for 50s more"},

		// Stop conditions, in any step.
		{"the effect is behind the commit", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) { r.Now.Groups[0].Lines[0] = judged(0, 101, 96, 101) }, Halt, "billing orders/0: COMMIT-AHEAD 5"},
		{"two of three in sync are enough", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) { r.Now.Partitions[0].ISR = []int32{1, 2} }, Holds, ""},
		{"min ISR lost for a moment", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) { r.Now.Partitions[0].ISR, r.BadMs = []int32{1}, 1000 }, Waits, "below min ISR"},
		{"min ISR lost", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) { r.Now.Partitions[0].ISR, r.BadMs = []int32{1}, patienceMs }, Halt, "orders/0 is below min ISR 2"},
		{"no new leader", Retention, Reconcile, func(_ *Plan, _ *State, r *Reading) { r.Now.Partitions[0].Leader, r.BadMs = -1, patienceMs }, Halt, "orders/0 has no leader"},
		{"a log was cut", Retention, Reconcile, func(_ *Plan, _ *State, r *Reading) {
			r.Now.Partitions[0].Epochs = []snapshot.EpochEnd{{Epoch: 5, End: 101}, {Epoch: 4, End: 99}}
		}, Halt, "CUT 2"},
		{"a log has other records of an older epoch", Retention, Reconcile, func(_ *Plan, _ *State, r *Reading) {
			r.Before.Partitions[0].Epochs = []snapshot.EpochEnd{{Epoch: 4, End: 101}, {Epoch: 3, End: 90}}
			r.Now.Partitions[0].Epochs = []snapshot.EpochEnd{{Epoch: 6, End: 110}, {Epoch: 3, End: 110}}
		}, Halt, "CUT 11"},
		{"records from between the first step and the switch were cut", Retention, Reconcile, func(_ *Plan, s *State, r *Reading) {
			s.Ends = []offsets.Point{{Topic: "orders", Next: at(150), LeaderEpoch: 4}}
			r.Now.Partitions[0].Epochs = []snapshot.EpochEnd{{Epoch: 5, End: 160}, {Epoch: 4, End: 120}}
		}, Halt, "CUT 30"},
		{"a condition of the plan", Retention, Check, func(p *Plan, _ *State, r *Reading) {
			p.StopIf = []Condition{{Word: partitionlag.EffectBehind, N: 5}}
			r.Now.Groups[0].Lines[0] = partitionlag.Judge(partitionlag.Reading{
				Facts:  partitionlag.Facts{Group: "billing", Topic: "orders", HighWatermark: at(101), LastStable: at(101), Committed: at(90)},
				Effect: at(90),
			}, partitionlag.Options{})
			r.Now.Groups[0].Lines[0].Verdict = partitionlag.Verdict{{Word: partitionlag.EffectBehind, N: at(11)}}
		}, Halt, "EFFECT-BEHIND 11"},

		{"retention deletes nothing unread", Retention, Check, nil, Holds, "no group would lose"},
		{"retention deletes unread records", Retention, Check, func(_ *Plan, _ *State, r *Reading) { r.Now.Groups[0].Lines[0] = judged(0, 90, 90, 101) }, Halt, "11 records that billing has not committed"},
		{"the readers of the topic are down, and other members run", Retention, Check, func(_ *Plan, _ *State, r *Reading) {
			r.Now.Groups[0].Lines[0] = judged(0, 90, 90, 101)
			r.Now.Groups[0].Lines[0].Left = true
		}, Halt, "11 records that billing has not committed"},
		{"that is allowed", Retention, Check, func(p *Plan, _ *State, r *Reading) {
			p.Loss, r.Now.Groups[0].Lines[0] = 11, judged(0, 90, 90, 101)
		}, Holds, ""},
		{"settings not in force", Retention, Switch, nil, Waits, "not yet 50000"},
		{"settings in force", Retention, Switch, func(_ *Plan, _ *State, r *Reading) { r.Now.Topics[0].Settings["retention.ms"] = "50000" }, Holds, ""},
		{"enough in sync", ISR, Check, func(p *Plan, _ *State, _ *Reading) { p.Settings = map[string]string{minISR: "3"} }, Holds, ""},
		{"not enough in sync", ISR, Check, func(p *Plan, _ *State, r *Reading) {
			p.Settings, r.Now.Partitions[1].ISR = map[string]string{minISR: "3"}, []int32{1, 2}
		}, Halt, "orders/1 has 2 replicas in sync"},

		{"the new topic is empty", DualPublish, Publish, nil, Waits, "let the producers publish to orders and orders-2"},
		{"it lacks events", DualPublish, Publish, func(_ *Plan, _ *State, r *Reading) { second(r, 3) }, Waits, "orders-2 lacks 3 events"},
		{"it has all", DualPublish, Publish, func(_ *Plan, _ *State, r *Reading) { second(r, 0) }, Holds, ""},
		{"going back would lose", DualPublish, Reconcile, func(_ *Plan, _ *State, r *Reading) { r.Extra = 4 }, Holds, "going back to orders would lose 4 events"},

		{"nothing to elect", Unclean, Check, nil, Halt, "every partition of orders has a leader"},
		{"one leads and loses 20", Unclean, Check, func(p *Plan, _ *State, r *Reading) { dead(r, 81); sent(p, r, 101); p.Loss = 20 }, Holds, "orders/0: broker 2 would lead and lose at least 20 records"},
		{"that is too much", Unclean, Check, func(p *Plan, _ *State, r *Reading) { dead(r, 81); sent(p, r, 101); p.Loss = 19 }, Halt, "plan again with --loss 20"},
		{"an evidence is a lower bound", Unclean, Check, func(_ *Plan, _ *State, r *Reading) { dead(r, 101) }, Open, "at least 0 records, from offset 101 on; nobody knows"},
		{"a lower bound can be too much", Unclean, Check, func(_ *Plan, _ *State, r *Reading) { dead(r, 81) }, Halt, "at least 20 records"},
		{"the ledger is older than the log", Unclean, Check, func(p *Plan, _ *State, r *Reading) { dead(r, 101); sent(p, r, 50) }, Open, "old or a producer is missing"},
		{"the replica has all that was sent", Unclean, Check, func(p *Plan, _ *State, r *Reading) { dead(r, 101); sent(p, r, 101) }, Holds, "at most that many"},
		{"a lower bound is reported as one", Unclean, Reconcile, func(p *Plan, s *State, _ *Reading) {
			p.Loss, s.Predicted, s.AtLeast, s.Reached = AnyLoss, at(0), true, []offsets.Point{{Topic: "orders", Next: at(101), LeaderEpoch: 4}}
		}, Holds, "lack at least 0 committed records, and no ledger tells how many more"},
		{"the old end is not known", Unclean, Check, func(_ *Plan, _ *State, r *Reading) {
			dead(r, 81)
			r.Before.Partitions[0].HighWatermark = Offset{}
		}, Halt, "nobody knows"},
		{"any loss is accepted", Unclean, Check, func(p *Plan, _ *State, r *Reading) {
			dead(r, 81)
			p.Loss, r.Before = AnyLoss, r.Now
		}, Holds, "at least 20"},
		{"the producer knows more", Unclean, Check, func(p *Plan, _ *State, r *Reading) {
			dead(r, 81)
			sent(p, r, 109)
			p.Loss, r.Before = 28, r.Now
		}, Holds, "at least 28"},
		{"the loss is measured", Unclean, Reconcile, func(p *Plan, s *State, _ *Reading) {
			p.Sent = []string{"sent"}
			p.Loss, s.Predicted, s.Reached = 8, at(8), []offsets.Point{{Topic: "orders", Next: at(109), LeaderEpoch: 4}}
		}, Holds, "lack 8 committed records, the prediction was 8"},

		{"a group does not answer", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) { r.Now.Groups[0] = lag.View{Group: "billing", Error: "late"} }, Open, "group billing: late"},
		{"a log does not answer", Partitions, Reconcile, func(_ *Plan, _ *State, r *Reading) { r.Now.Partitions[0].Epochs = nil }, Open, "the log of orders/0"},
		{"the topic is gone", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) { r.Now.Partitions = nil }, Open, "was deleted"},
		{"the topic is another", Partitions, Drain, func(_ *Plan, _ *State, r *Reading) { r.Now.Partitions[0].TopicID[0] = 1 }, Halt, "created again"},

		{"the plan is for another", Partitions, Stop, func(p *Plan, _ *State, _ *Reading) { p.TopicID[0] = 1 }, Halt, "created again"},
		{"the journal is of another", Partitions, Drain, func(_ *Plan, s *State, _ *Reading) { s.Barrier.Points[0].TopicID[0] = 1 }, Halt, "created again"},
		{"the new topic is another", DualPublish, Reconcile, func(_ *Plan, s *State, r *Reading) {
			second(r, 0)
			s.NewTopicID[0] = 1
		}, Halt, "orders-2 was deleted and created again"},

		{"a group may be hidden", Retention, Check, func(_ *Plan, _ *State, r *Reading) { hideGroups(r.Now) }, Open, "groups: no coordinator"},
		{"any loss covers hidden groups", Retention, Check, func(p *Plan, _ *State, r *Reading) { hideGroups(r.Now); p.Loss = AnyLoss }, Holds, "was not counted"},
		{"a longer retention harms no group", Retention, Check, func(p *Plan, _ *State, r *Reading) {
			hideGroups(r.Now)
			p.Settings["retention.ms"] = "999999999"
		}, Holds, "no group would lose"},
		{"nor does min ISR", ISR, Check, func(p *Plan, _ *State, r *Reading) { hideGroups(r.Now); p.Settings = map[string]string{minISR: "1"} }, Holds, ""},
		{"a compacted topic has no retention", Retention, Check, func(_ *Plan, _ *State, r *Reading) {
			r.Now.Groups[0].Lines[0], r.Now.Topics[0].Settings["cleanup.policy"] = judged(0, 90, 90, 101), "compact"
		}, Holds, "no group would lose"},
		{"the backlog fits", Retention, Check, func(p *Plan, _ *State, r *Reading) { limitBytes(p, r, 90) }, Holds, "no group would lose"},
		{"the backlog does not fit", Retention, Check, func(p *Plan, _ *State, r *Reading) { limitBytes(p, r, 96) }, Halt, "at most 6 records that billing"},
		{"the size is not known", Retention, Check, func(p *Plan, _ *State, r *Reading) { limitBytes(p, r, 96); r.KeptFrom = nil }, Open, "size of the log"},
		{"expired as allowed", Retention, Reconcile, func(p *Plan, _ *State, r *Reading) { expire(r, 2); p.Loss = 6 }, Holds, "than allowed"},
		{"more has expired", Retention, Reconcile, func(p *Plan, _ *State, r *Reading) { expire(r, 2); p.Loss = 5 }, Halt, "EXPIRED"},

		{"can move", Replicas, Check, func(p *Plan, _ *State, _ *Reading) { moveTo(p, 1, 2) }, Holds, "3 partitions to move"},
		{"a group in trouble does not matter", Replicas, Check, func(p *Plan, _ *State, r *Reading) { moveTo(p, 1, 2); expire(r, 1) }, Holds, ""},
		{"too few replicas", Replicas, Check, func(p *Plan, _ *State, _ *Reading) { moveTo(p, 1) }, Halt,
			"would have 1 replica, fewer than min.insync.replicas=2; lower that setting first"},
		{"the default min ISR shrinks too", Replicas, Check, func(p *Plan, _ *State, r *Reading) {
			moveTo(p, 1)
			r.Now.Topics[0].HasDefaultMinISR = true
		}, Holds, "3 partitions to move"},
		{"a broker is down", Replicas, Check, func(p *Plan, _ *State, _ *Reading) { moveTo(p, 1, 4) }, Waits,
			"broker 4 is not up; if it is gone for good, abort and plan again"},
		{"still copying", Replicas, Switch, func(p *Plan, _ *State, r *Reading) {
			moveTo(p, 1, 2, 3)
			r.Now.Partitions[1].ISR, r.BadMs = []int32{1}, patienceMs
		}, Waits, "orders/1 moves to"},
		{"moved", Replicas, Switch, func(p *Plan, _ *State, _ *Reading) { moveTo(p, 1, 2, 3) }, Holds, ""},
	} {
		p, r := plan(c.kind), &Reading{Before: state(), Now: state(), NowMs: 100_000}
		s := &State{Step: c.step, SinceMs: 0}
		if i := slices.Index(Steps(c.kind), Stop); i >= 0 && slices.Index(Steps(c.kind), c.step) > i {
			s.Barrier = barrier()
		}
		if c.change != nil {
			c.change(p, s, r)
		}
		if d := Judge(p, s, r); d.Word != c.want || (d.Cleared() != nil) != (c.want == Holds) || !strings.Contains(d.Text, c.text) {
			t.Errorf("%s %s, %s: %s %q, want %s %q", c.kind, c.step, c.name, d.Word, d.Text, c.want, c.text)
		}
	}
}

// queueAt90 makes the group a share group that starts at 90 in partition 1, and counts nothing as unfinished.
func queueAt90(p *Plan, r *Reading, lastStable int64, report *sharereport.Report) {
	p.CommitsAreEffects = true
	r.Now.Groups[0].Lines[1] = partitionlag.Judge(partitionlag.Reading{
		Facts: partitionlag.Facts{
			Group: "billing", Topic: "orders", Partition: 1, State: "Stable", LogStart: at(0), HighWatermark: at(101),
			LastStable: at(lastStable), Committed: at(90), Queue: &partitionlag.Queue{Unfinished: at(0), Report: report},
		},
		UnstableMs: at(99_000),
	}, partitionlag.Options{NowMs: 100_000})
}

// limitBytes plans a retention.bytes that keeps partition 0 from an offset on, while 11 records wait there.
func limitBytes(p *Plan, r *Reading, keptFrom int64) {
	p.Settings = map[string]string{"retention.bytes": "500"}
	r.Now.Groups[0].Lines[0], r.KeptFrom = judged(0, 90, 90, 101), map[int32]int64{0: keptFrom}
}

// sent gives the plan a ledger in which partition 0 was acknowledged up to an offset.
func sent(p *Plan, r *Reading, acked int64) {
	p.Sent, r.Sent = []string{"sent"}, coverage.Of(Sent{Acked: map[int32]int64{0: acked}})
}

func hideGroups(e *snapshot.Evidence) {
	e.Groups, e.Manifest.Missing = nil, []snapshot.Missing{{What: "groups", Reason: "no coordinator", Cause: coverage.NoLeader}}
}

// owned adds partitions, of which the last has an owner and no commit.
func owned(r *Reading) {
	grow(r.Now, true)
	l := &r.Now.Groups[0].Lines[5]
	l.Committed, l.NoCommit = Offset{}, true
}

// expire lets the group lose n records in each partition.
func expire(r *Reading, n int64) {
	for i := range r.Now.Groups[0].Lines {
		r.Now.Groups[0].Lines[i].Verdict = partitionlag.Verdict{{Word: partitionlag.Expired, N: at(n)}}
	}
}

// leftBehind lets the consumer report that it has gone on behind n deleted records.
func leftBehind(e *snapshot.Evidence, n int64) {
	l := &e.Groups[0].Lines[0]
	l.ExpiredEarlier = at(n)
	l.Verdict = partitionlag.Verdict{{Word: partitionlag.Expired, N: at(n)}}
}

func moveTo(p *Plan, brokers ...int32) { p.Assignment = [][]int32{brokers, brokers, brokers} }

// TestSwitchChecksAgain has an election that was checked when it would have lost 15 records.
func TestSwitchChecksAgain(t *testing.T) {
	p, r := &Plan{Kind: Unclean, Topic: "orders", Loss: 15}, &Reading{Before: state(), Now: state()}
	dead(r, 81)
	for _, switched := range []bool{false, true} {
		if d := Ready(p, &State{Step: Switch, Predicted: at(15), Switched: switched}, r); d.Word != Halt {
			t.Errorf("an election that loses 20 may go ahead: %+v", d)
		}
	}
	r.Now = state()
	if d := Ready(p, &State{Step: Switch, Switched: true}, r); d.Word != Holds {
		t.Errorf("a run that was killed after the election cannot go on: %+v", d)
	}
}

func TestResumeDropsTheBarrier(t *testing.T) {
	for switched, want := range map[bool]Name{false: Stop, true: Switch} {
		s := State{Step: Switch, Switched: switched, Barrier: barrier(), Stopped: "a producer still writes"}
		if s.Replay(Partitions, Entry{Step: Switch, Event: Resumed}); s.Step != want || len(s.Barrier.Points) > 0 {
			t.Errorf("%+v, want step %s and no barrier", s, want)
		}
	}
}

// grow adds the partitions 3 to 5.
func grow(e *snapshot.Evidence, read bool) {
	for p := int32(3); p < 6; p++ {
		e.Partitions = append(e.Partitions, snapshot.Partition{Topic: "orders", Partition: p, Leader: 1, HighWatermark: at(0)})
		if read {
			e.Groups[0].Lines = append(e.Groups[0].Lines, judged(p, 0, 0, 0))
		}
	}
}

// second gives the new topic a record and reports how many events it lacks.
func second(r *Reading, missing int64) {
	r.Now.Partitions = append(r.Now.Partitions, snapshot.Partition{Topic: "orders-2", HighWatermark: at(5)})
	r.Compared, r.Missing = true, missing
}

// dead kills the leader of partition 0, which was alone in sync. The log of broker 2 ends at
// end.
func dead(r *Reading, end int64) {
	r.Now.Cluster.Nodes = r.Now.Cluster.Nodes[1:]
	p := &r.Now.Partitions[0]
	p.Leader, p.ISR, p.Offline, p.HighWatermark, p.Epochs = -1, []int32{1}, []int32{1}, Offset{}, nil
	p.Ends = []snapshot.ReplicaEnd{{Replica: 2, LogEnd: end}, {Replica: 3, LogEnd: end + 5}}
	p.LeaderEpoch = 5
	r.NextLogs = cluster.ReplicaLogs{p.Place(): {Log: divergence.Led(4, end)}}
}

func TestElectFollowsKafka(t *testing.T) {
	for _, c := range []struct {
		name        string
		isr, elr    []int32
		last, up    []int32
		want        int32
		mayLoseSome bool
	}{
		{name: "the first in sync", isr: []int32{3, 2}, up: []int32{1, 2, 3}, want: 2},
		{name: "an eligible one when none is in sync", elr: []int32{3}, up: []int32{1, 2, 3}, want: 3},
		{name: "an eligible one does not replace one in sync", isr: []int32{1}, elr: []int32{3}, up: []int32{2, 3}, want: 2, mayLoseSome: true},
		{name: "the last known leader", last: []int32{3}, up: []int32{1, 2, 3}, want: 3, mayLoseSome: true},
		{name: "any", isr: []int32{1}, up: []int32{3}, want: 3, mayLoseSome: true},
		{name: "none", isr: []int32{1}, want: -1},
	} {
		got, unclean := (&snapshot.Partition{Replicas: []int32{1, 2, 3}, ISR: c.isr, ELR: c.elr, LastKnownELR: c.last}).Elect(func(id int32) bool { return slices.Contains(c.up, id) })
		if got != c.want || unclean != c.mayLoseSome {
			t.Errorf("%s: %d %v, want %d %v", c.name, got, unclean, c.want, c.mayLoseSome)
		}
	}
}

func TestReplay(t *testing.T) {
	s := NewState(Partitions)
	for i, c := range []struct {
		e    Entry
		want string
	}{
		{Entry{Step: Stop, Event: Begun, AtMs: 5}, "stop true  false"},
		{Entry{Step: Stop, Event: Stopped, Note: "CUT 1"}, "stop true CUT 1 false"},
		{Entry{Step: Stop, Event: Resumed}, "stop true  false"},
		{Entry{Step: Stop, Event: Done, Facts: Facts{Barrier: barrier().Points}}, "drain false  false"},
		{Entry{Step: Drain, Event: Done}, "switch false  false"},
		{Entry{Step: Switch, Event: Acting, Facts: Facts{Old: map[string]*string{"a": nil}}}, "switch false  true"},
		{Entry{Step: Switch, Event: Done}, "reconcile false  true"},
		{Entry{Step: Reconcile, Event: Done}, " false  true"},
	} {
		s.Replay(Partitions, c.e)
		got := string(s.Step) + " " + map[bool]string{true: "true", false: "false"}[s.Begun] + " " + s.Stopped + " " + map[bool]string{true: "true", false: "false"}[s.Switched]
		if got != c.want {
			t.Errorf("entry %d: %q, want %q", i, got, c.want)
		}
	}
	if !s.Over() || len(s.Barrier.Points) != 3 || len(s.Old) != 1 {
		t.Errorf("%+v", s)
	}
}

func TestPlansThatAreRefused(t *testing.T) {
	good := func() *Plan {
		return &Plan{Kind: Retention, Topic: "orders", Why: "x", QuietMs: 1, Settings: map[string]string{"retention.ms": "1"}}
	}
	if err := good().Validate(); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*Plan){
		"purpose":                func(p *Plan) { p.Why = "" },
		"allowed loss":           func(p *Plan) { p.Loss = -1 },
		"there is no change":     func(p *Plan) { p.Kind = "x" },
		"is no setting":          func(p *Plan) { p.Settings = map[string]string{"segment.ms": "1"} },
		"not a number":           func(p *Plan) { p.Settings["retention.ms"] = "a day" },
		"new topic":              func(p *Plan) { p.Kind, p.New = DualPublish, "orders" },
		"new number":             func(p *Plan) { p.Kind = Partitions },
		"new settings":           func(p *Plan) { p.Kind, p.Settings = ISR, nil },
		"--quiet must be more":   func(p *Plan) { p.QuietMs = 0 },
		"no setting of a change": func(p *Plan) { p.Kind = ISR },
	} {
		p := good()
		if change(p); p.Validate() == nil || !strings.Contains(p.Validate().Error(), want) {
			t.Errorf("%v, want %q", p.Validate(), want)
		}
	}
}

func TestParseCondition(t *testing.T) {
	for text, want := range map[string]Condition{
		"stalled": {Word: partitionlag.Stalled}, "STALLED 5m": {Word: partitionlag.Stalled, AgeMs: 300_000}, "UNREAD 100": {Word: partitionlag.Unread, N: 100},
	} {
		if got, err := ParseCondition(text); err != nil || got != want {
			t.Errorf("%q: %+v %v", text, got, err)
		}
	}
	for _, text := range []string{"", "IDLE", "LATE", "STALLED x", "UNREAD -1"} {
		if got, err := ParseCondition(text); err == nil {
			t.Errorf("%q: %+v", text, got)
		}
	}
}
