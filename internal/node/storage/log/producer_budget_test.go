package log

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const producersThatFit = 128

// smallNode has one log, and memory for about producersThatFit.
type smallNode struct {
	*host
	l      *Log
	budget *memory.Budget
}

func startSmallNode(t *testing.T) smallNode {
	budget := memory.NewBudget(producersThatFit * newProducerBytes)
	h := mustStart(t, vfs.NewMem(), testConfig(), func(o *ManagerOptions) { o.Budgets.Node = budget })
	t.Cleanup(func() { h.stop(true) })
	synctest.Wait()
	return smallNode{h, h.log(t), budget}
}

func (n smallNode) batch(offset, id int64, sequence int32) ([]byte, error) {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset, HasProducer: true, ProducerID: id, BaseSequence: sequence})
	b.Append(n.now.Load(), nil, nil)
	return b.Build()
}

func (n smallNode) produce(id int64, sequence int32) (AppendInfo, error) {
	records, err := n.batch(0, id, sequence)
	if err != nil {
		return AppendInfo{}, err
	}
	return n.l.AppendAsLeader(AppendInput{Records: records, Origin: record.OriginClient, ProduceVersion: 9})
}

// produceUntilRefused returns how many new producers have written.
func (n smallNode) produceUntilRefused(t *testing.T) int64 {
	t.Helper()
	for id := range int64(2 * producersThatFit) {
		if _, err := n.produce(id, 0); err != nil {
			wantCode(t, err, kerrors.RequestTimedOut)
			return id
		}
	}
	t.Fatal("no producer is refused")
	return 0
}

func (n smallNode) pass(ms int64) {
	n.now.Add(ms)
	time.Sleep(countProducersMs * time.Millisecond)
	synctest.Wait()
}

func TestNewProducersWriteWhileGroupsFillTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSmallNode(t)
		n.budget.Add(memory.Groups, 1<<30)
		if got := n.produceUntilRefused(t); got < producersThatFit/8 {
			t.Errorf("only %d producers have written", got)
		}
	})
}

func TestAFullNodeKnowsARetryUntilItsProducerExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSmallNode(t)
		written := n.produceUntilRefused(t)
		if written < producersThatFit {
			t.Errorf("only %d producers have written", written)
		}
		n.pass(n.l.Producers().ExpirationMs() - expireWhileShortMs)
		for id := range written {
			if info, err := n.produce(id, 0); err != nil || !info.Duplicate {
				t.Fatalf("the retry of producer %d: %+v, %v", id, info, err)
			}
		}
		_, err := n.produce(0, 1)
		wantCode(t, err, kerrors.None)

		n.budget.Add(memory.Groups, producersThatFit*newProducerBytes/2) // it is short, however well producers pack
		n.pass(expireWhileShortMs)
		topics := n.m.ProducersByTopic()
		chargedBytes := n.budget.Usage().Parts[memory.Producers].SizeBytes
		if len(topics) != 1 || topics[0].Count != 1 || topics[0].SizeBytes != chargedBytes {
			t.Errorf("%d bytes are charged for %+v, want one producer", chargedBytes, topics)
		}
		_, err = n.produce(written, 0)
		wantCode(t, err, kerrors.None)
	})
}

func TestProducersSurviveAFailoverWhileAllNodesAreFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		written := startSmallNode(t).produceUntilRefused(t)
		for range 2 {
			heir := startSmallNode(t)
			heir.budget.Add(memory.Groups, 1<<30)
			for id := range written {
				records, _ := heir.batch(id, id, 0)
				_, err := heir.l.AppendAsFollower(records, 0)
				wantCode(t, err, kerrors.None)
			}
			heir.pass(3_600_000)
			for id := range written {
				if info, err := heir.produce(id, 0); err != nil || !info.Duplicate {
					t.Fatalf("the retry of producer %d: %+v, %v", id, info, err)
				}
				_, err := heir.produce(id, 1)
				wantCode(t, err, kerrors.None)
			}
			_, err := heir.produce(written, 0) // an application that has restarted
			wantCode(t, err, kerrors.None)
		}
	})
}
