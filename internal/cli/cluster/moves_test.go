package cluster

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func TestAYesCancelsOnlyTheMovesThatWereAskedAbout(t *testing.T) {
	orders := cluster.Move{Topic: "orders", To: []int32{2}}
	stock := cluster.Move{Topic: "stock", To: []int32{2}}
	shown := planCancel(nil, []cluster.Move{orders, stock}).Stakes
	if !planCancel(nil, []cluster.Move{stock}).Stakes.Within(shown) {
		t.Error("a move that has ended needs a new question")
	}
	orders.To = []int32{3}
	if planCancel(nil, []cluster.Move{orders, stock}).Stakes.Within(shown) {
		t.Error("a later move of the same partition is cancelled without a question")
	}
}
