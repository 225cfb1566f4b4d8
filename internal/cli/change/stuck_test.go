package change

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
)

func TestInternalTopicsDoNotHideThePartitionsOfUsers(t *testing.T) {
	var stuck []balance.Stuck
	for p := range int32(50) {
		stuck = append(stuck, balance.Stuck{Topic: "__consumer_offsets", Partition: p})
	}
	stuck = append(stuck, balance.Stuck{Topic: "orders", Partition: 0}, balance.Stuck{Topic: "orders", Partition: 2})
	if got, want := stuckByTopic(stuck), "orders/0, orders/2, 50 partitions of __consumer_offsets"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
