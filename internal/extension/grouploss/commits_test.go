package grouploss

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/series"
)

// A count is exact only if the last commit is known to have followed the restart at which a broker forgot its fetches.
func TestACommitFromTheFutureMakesNoCountExact(t *testing.T) {
	const restartMs, nowMs = 1_000_000, 1_006_000
	for committedMs, want := range map[int64]Range{
		restartMs - 3000: {Bound: AtMost, Doubt: DeletedUncommitted},
		restartMs + 3000: {Bound: Exact},
		nowMs + 10:       {Bound: Exact}, // it arrived while the sample was taken
		nowMs + 48_000:   {Bound: AtMost, Doubt: DeletedUncommitted},
	} {
		p := partitionCheck{check: &check{nowMs: nowMs}, Offsets: &series.Offsets{Start: 77}, m: commitMark{movedMs: committedMs}}
		p.known, p.All.Offset, p.All.SinceMs = true, 113, restartMs
		if got := p.lost(58, gap{from: 58, to: 77, proven: true}); got.Bound != want.Bound || got.Doubt != want.Doubt {
			t.Errorf("commit at %d: bound %q and doubt %q, want %q and %q", committedMs, got.Bound, got.Doubt, want.Bound, want.Doubt)
		}
	}
}
