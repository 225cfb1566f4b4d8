package groupservice

import (
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

func TestNoOffsetExpiresOnABrokerThatDiffersFromTheMajority(t *testing.T) {
	var agrees atomic.Bool
	n := startNodeWith(t, vfs.NewMem(), 0, func(o *Options) { o.Expiry = func(int64) (int64, bool) { return 86_400_000, agrees.Load() } })
	defer n.stop(true)
	if code := n.commit("g", "u", 0, 9); code != kerrors.None {
		t.Fatal(code)
	}
	n.now.Add(86_400_000) // less than the retention at the start
	for _, want := range []int64{9, -1} {
		n.s.Expire()
		if got := n.fetch("g", "u", 0, true); got != want {
			t.Errorf("the broker agrees: %t, and the offset is %d", agrees.Load(), got)
		}
		agrees.Store(true)
	}
}
