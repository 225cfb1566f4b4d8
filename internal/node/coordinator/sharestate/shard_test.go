package sharestate

import (
	"maps"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/timeline"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var anyBatches = rapid.SliceOfN(rapid.Custom(func(t *rapid.T) batch {
	first := rapid.Int64Range(0, 30).Draw(t, "first")
	return batch{
		First: first, Last: first + rapid.Int64Range(-1, 8).Draw(t, "more"), Deliveries: rapid.Int16Range(0, 2).Draw(t, "deliveries"),
		State: rapid.SampledFrom([]recordschema.DeliveryState{recordschema.Available, recordschema.Acknowledged, recordschema.Archived}).Draw(t, "state"),
	}
}), 0, 6)

func eachOffset(start int64, lists ...[]batch) map[int64]batch {
	all := map[int64]batch{}
	for _, list := range lists {
		for _, b := range list {
			for at := max(b.First, start); at <= b.Last; at++ {
				if old, ok := all[at]; !ok || b.Deliveries > old.Deliveries || b.Deliveries == old.Deliveries && b.State > old.State {
					all[at] = batch{State: b.State, Deliveries: b.Deliveries}
				}
			}
		}
	}
	return all
}

func TestHigherDeliveryCountWinsAndThenHigherState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		old, news, start := anyBatches.Draw(t, "old"), anyBatches.Draw(t, "new"), rapid.Int64Range(0, 20).Draw(t, "start")
		got := combine(combine(nil, old, 0), news, start)
		if !maps.Equal(eachOffset(0, got), eachOffset(start, old, news)) {
			t.Fatalf("got %v", got)
		}
		for i := 1; i < len(got); i++ {
			if got[i].First <= got[i-1].Last {
				t.Fatalf("%v overlap", got)
			}
		}
	})
}

// logged is a shard and its log.
type logged struct {
	*Shard
	t   interface{ Fatal(...any) }
	log []coordinator.Record
}

func newLogged(t interface{ Fatal(...any) }) *logged {
	return &logged{t: t, Shard: NewShard(Env{UpdatesPerSnapshot: 2, Exists: func(k types.PartitionKey) bool { return k.Partition < 10 }})}
}

func (l *logged) append(records ...coordinator.Record) {
	for _, r := range records {
		if err := l.Replay(int64(len(l.log)), -1, r.Key, r.Value); err != nil {
			l.t.Fatal(err)
		}
		l.log = append(l.log, r)
	}
	l.Commit(int64(len(l.log)))
}

func (l *logged) do(out Outcome, err error) kerrors.Code {
	l.append(out.Records...)
	return kerrors.CodeOf(err)
}

var now coordinator.Now

func TestQueueTrap05_ReplayFromWhatIsNeededEqualsTheState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, epoch := newLogged(t), int32(0)
		key := rapid.Custom(func(t *rapid.T) types.QueueKey {
			return types.QueueKey{Group: "g", Partition: rapid.Int32Range(0, 2).Draw(t, "partition")}
		})
		t.Repeat(map[string]func(*rapid.T){
			"initialize": func(t *rapid.T) { epoch++; l.do(l.Initialize(now, key.Draw(t, "key"), epoch, 0)) },
			"read":       func(t *rapid.T) { epoch++; l.do(l.Read(now, key.Draw(t, "key"), epoch)) },
			"delete":     func(t *rapid.T) { l.do(l.Delete(key.Draw(t, "key"), AnyEpoch)) },
			"write": func(t *rapid.T) {
				k := key.Draw(t, "key")
				st, _ := l.latest(k)
				l.do(l.Write(now, k, Change{StateEpoch: st.StateEpoch, LeaderEpoch: epoch, Start: rapid.Int64Range(0, 20).Draw(t, "start"), Batches: anyBatches.Draw(t, "batches")}))
			},
			"": func(t *rapid.T) {
				again := newLogged(t)
				again.log = l.log[:l.Needed():l.Needed()]
				again.append(l.log[l.Needed():]...)
				if got, want := maps.Collect(again.states.All(timeline.Latest)), maps.Collect(l.states.All(timeline.Latest)); !reflect.DeepEqual(got, want) {
					t.Fatalf("a replay from %d gives %v, want %v", l.Needed(), got, want)
				}
			},
		})
	})
}

func TestQueueTrap05_IdleAndDeletedQueuesDoNotHoldTheLog(t *testing.T) {
	l, idle := newLogged(t), types.QueueKey{Group: "idle"}
	l.do(l.Initialize(now, idle, 1, 7))
	l.append(snapshot(types.QueueKey{Group: "gone", Partition: 10}, State{}))
	for range minColdRecords {
		l.append(Proof())
	}
	l.append(l.Sweep(now)...)
	if st, _ := l.latest(idle); l.Needed() < minColdRecords || st.StartOffset != 7 || l.states.Len() != 1 {
		t.Errorf("%d queues need the log from %d on; the idle one is at %d", l.states.Len(), l.Needed(), st.StartOffset)
	}
}

func TestQueueTrap01_EpochsFenceAndCopiesChangeNothing(t *testing.T) {
	l, k := newLogged(t), types.QueueKey{Group: "g"}
	notes := func(serial int64) []byte { return (&sharereport.Notes{Serial: serial, LeaderEpoch: 5}).Append(nil) }
	write := func(c Change) func() kerrors.Code { return func() kerrors.Code { return l.do(l.Write(now, k, c)) } }
	rewind := Change{StateEpoch: 2, LeaderEpoch: 5, Start: 4, Notes: notes(2), Replace: true}
	for _, step := range []struct {
		what  string
		do    func() kerrors.Code
		code  kerrors.Code
		start int64
	}{
		{"a write without a state", write(Change{}), kerrors.InvalidRequest, NotBegun},
		{"initialize", func() kerrors.Code { return l.do(l.Initialize(now, k, 2, 0)) }, kerrors.None, 0},
		{"a new leader reads", func() kerrors.Code { return l.do(l.Read(now, k, 5)) }, kerrors.None, 0},
		{"the deposed leader writes", write(Change{StateEpoch: 2, LeaderEpoch: 4, Start: 9}), kerrors.FencedLeaderEpoch, 0},
		{"a write from before a reset", write(Change{StateEpoch: 1, LeaderEpoch: 5, Start: 9}), kerrors.FencedStateEpoch, 0},
		{"a write", write(Change{StateEpoch: 2, LeaderEpoch: 5, Start: 9, Notes: notes(1)}), kerrors.None, 9},
		{"initialize comes again", func() kerrors.Code { return l.do(l.Initialize(now, k, 2, 0)) }, kerrors.None, 9},
		{"a rewind", write(rewind), kerrors.None, 4},
		{"a write after it", write(Change{StateEpoch: 2, LeaderEpoch: 5, Start: 6}), kerrors.None, 6},
		{"the rewind comes again", write(rewind), kerrors.None, 6},
		{"the deletion of an earlier state", func() kerrors.Code { return l.do(l.Delete(k, 1)) }, kerrors.FencedStateEpoch, 6},
		{"a deletion", func() kerrors.Code { return l.do(l.Delete(k, 2)) }, kerrors.None, NotBegun},
	} {
		code := step.do()
		if out, _ := l.Summary(k); code != step.code || out.Response.StartOffset != step.start {
			t.Fatalf("%s: %s, and the start is %d", step.what, code.Name(), out.Response.StartOffset)
		}
	}
}

// The next leader would take all that was finished after the epoch of the notes for lost, and deliver it again.
func TestNotesEndWhenApacheKafkaServesTheQueue(t *testing.T) {
	for _, kafkas := range []recordschema.ShareUpdateValue{
		{LeaderEpoch: 6, StartOffset: 50},
		{LeaderEpoch: -1, StartOffset: -1, Batches: []batch{{First: 20, Last: 50, State: recordschema.Acknowledged, Deliveries: 1}}},
	} {
		l, k := newLogged(t), types.QueueKey{Group: "g"}
		l.env.UpdatesPerSnapshot = 500
		l.do(l.Initialize(now, k, 1, 0))
		l.do(l.Write(now, k, Change{StateEpoch: 1, LeaderEpoch: 5, Start: 4, Notes: (&sharereport.Notes{Serial: 1, LeaderEpoch: 5}).Append(nil)}))
		l.do(l.Write(now, k, Change{StateEpoch: 1, LeaderEpoch: 5, Start: 9}))
		l.do(l.Read(now, k, 6))
		st, _ := l.latest(k)
		if st.Notes == nil {
			t.Fatal("the notes are gone before another leader has written")
		}
		l.append(l.update(now, k, st, kafkas)...)
		if st, _ = l.latest(k); st.Notes != nil {
			t.Errorf("the notes of epoch 5 outlast %+v", kafkas)
		}
	}
}
