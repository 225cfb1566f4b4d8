package controller

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// lastLeaderWorld has one partition that is not strict. Broker 1 leads it, and a new controller has just taken over.
type lastLeaderWorld struct {
	*world
	t *testing.T
}

func newLastLeaderWorld(t *testing.T, settings string) lastLeaderWorld {
	w := lastLeaderWorld{newWorld(testOptions(9), true), t}
	for broker := int32(1); broker <= 3; broker++ {
		w.mustRegister(t, broker, "first", onItsMachine)
		w.beat(t, broker)
	}
	created := w.core.CreateTopics(CreateTopicsInput{Req: createRequest("foo assign=1/2/3 durability:replicated " + settings), NewID: w.newID})
	if err := w.append(created.Records); err != nil {
		t.Fatal(err)
	}
	w.restart(w.opts)
	return w
}

func onItsMachine(r *kmsg.BrokerRegistrationRequest) {
	r.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "L", Host: "host", Port: uint16(r.BrokerID)}}
	r.LogDirs = [][16]byte{id(fmt.Sprint("dir", r.BrokerID))}
}

// returnAfterCrash registers a new process of a broker, and unfences it.
func (w lastLeaderWorld) returnAfterCrash(broker int32, intact bool) {
	w.t.Helper()
	code := w.mustRegister(w.t, broker, "second", onItsMachine, func(r *kmsg.BrokerRegistrationRequest) {
		if intact {
			apis.FlagLogsIntact.Set(&r.UnknownTags)
		}
	})
	if code != kerrors.None {
		w.t.Fatalf("broker %d is refused: %v", broker, code)
	}
	w.beat(w.t, broker)
	w.sweepAll()
}

func (w lastLeaderWorld) wantLeader(want int32, when string) {
	w.t.Helper()
	topic, _ := w.core.Image().Topics.ByName("foo")
	if got := topic.Partitions[0].Leader; got != want {
		w.t.Errorf("%s, the leader is %d, want %d", when, got, want)
	}
}

func TestAfterACrashOfAllTheBrokerThatReallyLedIsElected(t *testing.T) {
	for _, minISR := range []string{"1", "2"} {
		for _, order := range [][]int32{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
			for _, controllerMoves := range []bool{false, true} {
				w := newLastLeaderWorld(t, "min.insync.replicas:"+minISR)
				for i, broker := range order {
					if controllerMoves {
						w.restart(w.opts)
						for _, back := range order[:i] {
							w.beat(t, back)
						}
						w.sweepAll()
					}
					w.returnAfterCrash(broker, true)
					if i < 2 && slices.Index(order, 1) <= i {
						w.wantLeader(recordschema.NoLeader, "while a replica that may not have crashed is away")
					}
				}
				w.wantLeader(1, "when all are back")
			}
		}
	}
}

func TestSuccessorOfACrashedLeaderIsElectedWithItsFirstHeartbeat(t *testing.T) {
	w := newLastLeaderWorld(t, "")
	w.returnAfterCrash(1, true)
	w.beat(t, 3)
	w.sweepAll()
	w.wantLeader(3, "after the heartbeat of broker 3")
}

func TestCrashedLeaderIsNotWaitedForWhereItDoesNotCount(t *testing.T) {
	w := newLastLeaderWorld(t, "")
	w.returnAfterCrash(1, false)
	w.returnAfterCrash(2, true)
	w.returnAfterCrash(3, true)
	w.wantLeader(2, "after the last leader has lost records")

	w = newLastLeaderWorld(t, "unclean.leader.election.enable:true")
	w.returnAfterCrash(1, true)
	w.wantLeader(2, "with unclean elections")
}

// A restore names the first replica as the last leader, and registers each broker without directories.
func TestAfterARestoreOnlyARestoredReplicaLeadsAsTheLastLeader(t *testing.T) {
	const restoredEpoch = 1
	for recordedEpoch, want := range map[int64]int32{restoredEpoch: 1, noderecord.NoBrokerEpoch: recordschema.NoLeader} {
		w := lastLeaderWorld{newWorld(testOptions(9), true), t}
		replicas := []int32{1, 2}
		err := w.append([]recordschema.MetadataRecord{
			&recordschema.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: restoredEpoch, Fenced: true},
			&recordschema.RegisterBrokerRecord{BrokerID: 2, BrokerEpoch: restoredEpoch, Fenced: true},
			&recordschema.TopicRecord{Name: "foo", TopicID: id("foo")},
			&recordschema.PartitionRecord{
				TopicID: id("foo"), Replicas: replicas, EligibleLeaderReplicas: replicas, LastKnownElr: replicas[:1],
				Leader: recordschema.NoLeader, Directories: []types.UUID{types.UnassignedDir, types.UnassignedDir},
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		w.restart(w.opts)
		for broker, recorded := range []int64{recordedEpoch, restoredEpoch} {
			w.mustRegister(t, int32(broker+1), "first", onItsMachine, func(r *kmsg.BrokerRegistrationRequest) {
				apis.FlagLogsIntact.Set(&r.UnknownTags)
				RecordedEpochTag.Set(&r.UnknownTags, recorded)
			})
			w.beat(t, int32(broker+1))
		}
		w.sweepAll()
		w.wantLeader(want, fmt.Sprint("if the disks of broker 1 have the broker epoch ", recordedEpoch))
	}
}
