package txnservice

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/txn"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var offsets = types.TopicPartition{Topic: types.ConsumerOffsetsTopic}

// A shard that loaded again would refuse some of these commits.
func TestTxnTrap04_OffsetsAndMarkersGoThroughTheGroupsShard(t *testing.T) {
	onNode(t, func(n *node) {
		p, plain := n.init(), make(chan int16, 1)
		for i := range int64(1000) {
			go func() {
				plain <- n.groups.Commit(n.t.Context(), commitRequest("plain", i)).Topics[0].Partitions[0].ErrorCode
			}()
			want(n, "commit in a transaction", n.commitIn(p, commitRequest("g", i)), kerrors.None)
			p = n.end(p, i%2 == 0, 2)
			want(n, "plain commit", <-plain, 0)
		}
		for _, from := range []string{"memory", "the log"} {
			want(n, "from "+from, [2]int64{n.stableOffset("g"), n.stableOffset("plain")}, [2]int64{998, 999})
			n.groups.OnResigned(offsets)
			n.groups.OnElected(offsets, 0)
		}
		want(n, "counted", [2]int64{n.Stats().Committed, n.Stats().Aborted}, [2]int64{500, 500})
	})
}

func TestTxnTrap05_MarkerBetweenVerdictAndAppendRefusesTheBatch(t *testing.T) {
	onNode(t, func(n *node) {
		p := n.init()
		late := n.admit(data, p, Implicit)
		n.must(late.Err)
		n.end(p, false, 0)
		settle()
		want(n, "a new verdict", kerrors.CodeOf(n.admit(data, p, Classic).Err), kerrors.InvalidTxnState)
		want(n, "the late batch", n.produce(p, late), kerrors.NotEnoughReplicas)
		want(n, "stable", n.isStable(), true)
	})
}

func TestTxnTrap07_CopyOfAMarkerLeavesTheNextTransactionOpen(t *testing.T) {
	onNode(t, func(n *node) {
		p := n.init()
		m := record.Marker{Producer: p, Commit: true, Serial: 1}
		for _, tp := range []types.TopicPartition{data, offsets} {
			want(n, "the original", n.mark(tp, 0, m), kerrors.None)
		}
		want(n, "produce", n.produce(p, n.admit(data, p, Implicit)), kerrors.None)
		want(n, "commit", n.commitIn(p, commitRequest("g", 5)), kerrors.None)
		for _, tp := range []types.TopicPartition{data, offsets} {
			want(n, "the copy", n.mark(tp, 0, m), kerrors.None)
			want(n, "a copy for another leader", n.mark(tp, 1, m), kerrors.NotLeaderOrFollower)
		}
		want(n, "stable", n.isStable(), false)
		want(n, "offset", n.stableOffset("g"), -1)
	})
}

func TestTxnTrap11_WaitingForAProducerIDHoldsUpNoOtherID(t *testing.T) {
	onNode(t, func(n *node) {
		p, waiting := n.init(), make(chan txn.Grant, 1)
		n.noIDs.Store(true)
		go func() { waiting <- n.Init(n.t.Context(), "new", 1000, record.NoProducer) }()
		settle()
		want(n, "produce", n.produce(p, n.admit(data, p, Implicit)), kerrors.None)
		n.end(p, true, 2)
		want(n, "answers without a producer id", len(waiting), 0)
		n.noIDs.Store(false)
		want(n, "the new id", (<-waiting).Code, kerrors.None)
	})
}

func TestTxnTrap15_ProducersGetOnlyCodesThatTheyKnow(t *testing.T) {
	onNode(t, func(n *node) {
		p, req := n.init(), commitRequest("g", 1)
		req.MemberID, req.Generation = "m", 100
		want(n, "unknown group", n.commitIn(p, req), kerrors.IllegalGeneration)
		join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		join.Version, join.Group, join.MemberID, join.RebalanceTimeoutMillis = 1, "g", "m", 1000
		join.SubscribedTopicNames, join.Topics = []string{data.Topic}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		joined := n.groups.ConsumerHeartbeat(n.t.Context(), join, "", "", nil)
		for i, code := range []kerrors.Code{kerrors.IllegalGeneration, kerrors.None, kerrors.IllegalGeneration} {
			req.Generation = joined.MemberEpoch + int32(i) - 1
			want(n, "around the member's epoch", n.commitIn(p, req), code)
		}
	})
	known := []kerrors.Code{kerrors.None, kerrors.NotEnoughReplicas, kerrors.InvalidProducerEpoch, kerrors.InvalidProducerIDMapping, kerrors.InvalidTxnState, kerrors.InvalidRequest}
	for code := kerrors.UnknownServerError; code < 200; code++ {
		if got := kerrors.CodeOf(Classic.explain(code)); !slices.Contains(known, got) {
			t.Errorf("%s reaches an old producer as %s", code.Name(), got.Name())
		}
	}
}

// The record is written past the coordinator, so the partition gets no marker.
func TestHangingTransactionIsEndedIfItsOutcomeIsKnown(t *testing.T) {
	for _, commit := range []bool{true, false} {
		onNode(t, func(n *node) {
			p := n.init()
			n.produce(p, replica.Admission{})
			n.must(n.admit(offsets, p, Implicit).Err)
			n.end(p, commit, 2)
			time.Sleep(time.Minute)
			want(n, "stable", n.isStable(), true)
			want(n, "rescued", n.Stats().Rescued, 1)
			l, _ := n.logs.Get(data)
			got, err := l.Read(log.ReadInput{MaxBytes: 1000, UpperBound: 2, IncludeAborted: true})
			n.must(err)
			defer got.Records.File.Release()
			want(n, "committed", len(got.Aborted) == 0, commit)
		})
	}
}

// The next epoch has committed, but with an old client that was another transaction.
func TestHangingTransactionWithUnknownOutcomeIsOnlyReported(t *testing.T) {
	onNode(t, func(n *node) {
		lost := n.init()
		n.produce(lost, replica.Admission{})
		p := n.init()
		n.must(n.admit(offsets, p, Implicit).Err)
		n.end(p, true, 0)
		time.Sleep(time.Minute)
		want(n, "stable", n.isStable(), false)
		want(n, "hanging", len(n.Stats().Hanging), 1)
		want(n, "an operator's abort", n.mark(data, -1, record.Marker{Producer: lost, CoordinatorEpoch: -1}), kerrors.None)
		time.Sleep(time.Minute)
		want(n, "hanging", len(n.Stats().Hanging), 0)
	})
}

func TestLongTransactionDoesNotHang(t *testing.T) {
	onNode(t, func(n *node) {
		p := n.init()
		n.produce(p, n.admit(data, p, Implicit))
		time.Sleep(time.Minute)
		want(n, "stable", n.isStable(), false)
		want(n, "hanging", len(n.Stats().Hanging), 0)
	})
}

func TestAFormerCoordinatorsEmptyListProvesNoHangingTransaction(t *testing.T) {
	onNode(t, func(n *node) {
		p := n.init()
		n.produce(p, n.admit(data, p, Implicit))
		n.Leadership().OnResigned(types.TopicPartition{Topic: types.TransactionStateTopic})
		time.Sleep(time.Minute)
		want(n, "hanging", len(n.Stats().Hanging), 0)
	})
}

func TestContradictingMarkerIsRefusedAndCounted(t *testing.T) {
	onNode(t, func(n *node) {
		p := n.init()
		n.produce(p, n.admit(data, p, Implicit))
		next := n.end(p, true, 2)
		settle()
		want(n, "abort", n.mark(data, -1, record.Marker{Producer: next, Version: 2}), kerrors.InvalidTxnState)
		want(n, "torn", n.Stats().Torn, 1)
	})
}

func TestTransactionMayIncludeTheCoordinatorsOwnPartition(t *testing.T) {
	onNode(t, func(n *node) {
		p := n.init()
		n.must(n.admit(types.TopicPartition{Topic: types.TransactionStateTopic}, p, Implicit).Err)
		n.end(p, true, 2)
		settle()
		want(n, "committed", n.Stats().Committed, 1)
	})
}

func TestListRefusesAShortPatternThatCompilesToAHugeOne(t *testing.T) {
	onNode(t, func(n *node) {
		n.init()
		req := kmsg.NewPtrListTransactionsRequest()
		req.TransactionalIDPattern = new("i.*")
		want(n, "listed", len(n.List(n.t.Context(), req).TransactionStates), 1)
		req.TransactionalIDPattern = new(strings.Repeat("(.*){1000}", 100))
		want(n, "answer", kerrors.Code(n.List(n.t.Context(), req).ErrorCode), kerrors.InvalidRegularExpression)
	})
}

func TestAnyBrokerNamesTheUnknownPartitionsOfAnAddition(t *testing.T) {
	onNode(t, func(n *node) {
		n.Leadership().OnResigned(types.TopicPartition{Topic: types.TransactionStateTopic})
		add := func(partitions ...types.TopicPartition) []kerrors.Code {
			answer := make(chan []kerrors.Code, 1)
			n.Add(txn.Addition{ID: "pay", Partitions: partitions}, func(codes []kerrors.Code) { answer <- codes })
			return <-answer
		}
		want(n, "a known partition alone", add(data)[0], kerrors.NotCoordinator)
		codes := add(data, types.TopicPartition{Topic: "unknown"})
		want(n, "the known partition", codes[0], kerrors.OperationNotAttempted)
		want(n, "the unknown partition", codes[1], kerrors.UnknownTopicOrPartition)
	})
}
