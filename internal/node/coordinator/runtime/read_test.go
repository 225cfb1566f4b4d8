package runtime

import (
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// The last leader has acknowledged both records. The new one knows an older high watermark.
func TestReadsWaitUntilTheLoadedLogIsCommitted(t *testing.T) {
	g := newRig(t, nil).elect()
	g.mustSet("k1", "10")
	g.mustSet("k1", "20")
	g.r.OnResigned(tp0)
	g.log.mu.Lock()
	g.log.hw, g.log.epoch = 1, 2
	g.log.mu.Unlock()
	g.elect()
	if got, err := g.read(); kerrors.CodeOf(err) != kerrors.CoordinatorLoadInProgress {
		t.Fatalf("read %q, %v", got, err)
	}
	g.log.release(2)
	g.wantState("k1=20")
}

func TestLeaderInDoubtAnswersOnlyIfItCanCommit(t *testing.T) {
	var doubt atomic.Bool
	g := newRig(t, func(o *Options[*kv]) {
		o.InDoubt = func(types.TopicPartition) bool { return doubt.Load() }
		o.Proof = coordinator.Record{Key: []byte("nobody")}
	}).elect()
	g.mustSet("k1", "10")
	appends := func() int {
		g.log.mu.Lock()
		defer g.log.mu.Unlock()
		return g.log.appends
	}
	if g.wantState("k1=10"); appends() != 1 {
		t.Error("a read has written although nothing is in doubt")
	}
	doubt.Store(true)
	if g.wantState("k1=10"); appends() != 2 {
		t.Error("a read in doubt has not written")
	}
	g.log.mu.Lock()
	g.log.hold = true // its followers have another leader
	g.log.mu.Unlock()
	g.r.opts.WriteTimeout = time.Millisecond
	if got, err := g.read(); got != "" || kerrors.CodeOf(err) != kerrors.CoordinatorNotAvailable {
		t.Errorf("read %q, %v", got, err)
	}
}

func TestAGroupWasAtHomeOrInThePartner(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		id, n := rapid.String().Draw(t, "id"), rapid.IntRange(1, 1000).Draw(t, "partitions")
		home, former := PartitionFor(id, n), FormerPartitionFor(id, n)
		if former != home && former != PartnerOf(home, n) || PartnerOf(PartnerOf(home, n), n) != home {
			t.Fatalf("at home in %d, formerly in %d, the partner is %d", home, former, PartnerOf(home, n))
		}
	})
}
