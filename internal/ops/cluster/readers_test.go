package cluster

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestConsumerThatChangesItsReplicaCountsOnce(t *testing.T) {
	left := types.Reader{ClientID: "a", Position: 5, IdleMs: 9000, ReadingMs: 20_000}
	now := types.Reader{ClientID: "a", Position: 9, IdleMs: 10, ReadingMs: 8000}
	twin := types.Reader{ClientID: "a", Position: 7, IdleMs: 3000, ReadingMs: 20_000} // has read while the other did
	other := types.Reader{ClientID: "b", Position: 1, IdleMs: 9000, ReadingMs: 20_000}
	if got := joinReaders([]types.Reader{left, twin, other}, []types.Reader{now}); !slices.Equal(got, []types.Reader{twin, other, now}) {
		t.Errorf("%+v", got)
	}
}
