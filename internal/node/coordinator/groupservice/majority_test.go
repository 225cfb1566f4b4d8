package groupservice

import (
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

func TestNoOffsetExpiresOnABrokerThatDiffersFromTheMajority(t *testing.T) {
	var agrees atomic.Bool
	n := startNodeWith(t, vfs.NewMem(), 0, func(o *Options) { o.MayExpire = func(int64) bool { return agrees.Load() } })
	defer n.stop(true)
	if code := n.commit("g", "u", 0, 9); code != kerrors.None {
		t.Fatal(code)
	}
	n.now.Add(8 * 86_400_000)
	for _, want := range []int64{9, -1} {
		n.s.Expire()
		if got := n.fetch("g", "u", 0, true); got != want {
			t.Errorf("the broker agrees: %t, and the offset is %d", agrees.Load(), got)
		}
		agrees.Store(true)
	}
}
