package cluster

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
)

func TestConsumerThatChangesItsReplicaCountsOnce(t *testing.T) {
	left := readerreport.Reader{ClientID: "a", Position: 5, IdleMs: 9000, ReadingMs: 20_000}
	now := readerreport.Reader{ClientID: "a", Position: 9, IdleMs: 10, ReadingMs: 8000}
	twin := readerreport.Reader{ClientID: "a", Position: 7, IdleMs: 3000, ReadingMs: 20_000} // has read while the other did
	other := readerreport.Reader{ClientID: "b", Position: 1, IdleMs: 9000, ReadingMs: 20_000}
	if got := joinReaders([]readerreport.Reader{left, twin, other}, []readerreport.Reader{now}); !slices.Equal(got, []readerreport.Reader{twin, other, now}) {
		t.Errorf("%+v", got)
	}
}
