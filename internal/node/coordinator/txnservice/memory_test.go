package txnservice

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestOnlyNewTransactionalIDsAreRefusedForMemory(t *testing.T) {
	onNode(t, func(n *node) {
		n.init()
		tp := types.TopicPartition{Topic: types.TransactionStateTopic}
		tail, err := n.opts.Replicas.Tail(tp)
		n.must(err)
		small := n.opts
		small.Memory = memory.NewBudget(1)
		n.Close()
		n.Service = New(small)
		n.Leadership().OnElected(tp, tail.LeaderEpoch)
		synctest.Wait()

		want(n, "the epoch of the stored id", n.init().Epoch, 1)
		for i := range 2 {
			g := n.Init(n.t.Context(), fmt.Sprint("new", i), 1000, record.NoProducer)
			want(n, "a new id", g.Code, kerrors.PolicyViolation)
		}
	})
}
