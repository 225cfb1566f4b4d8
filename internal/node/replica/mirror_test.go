package replica

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
)

// A broker may be elected a moment before it notices that it has caught up with the metadata.
func TestAMirrorStartsWhenItsLeaderIsNoLongerDeposed(t *testing.T) {
	r := newLeaderRig(t, func(*rig) {})
	r.apply(sharedPartition(0, self, true, false))
	p := r.m.table.Load().get("t", 0)
	r.m.SetDeposed(true)
	p.setMirror(&mirroring.Settings{})
	r.m.mirrors.note([]*Partition{p})
	if n := len(r.m.Mirrors()); n != 0 {
		t.Fatalf("a deposed broker runs %d mirrors", n)
	}
	r.m.SetDeposed(false)
	if n := len(r.m.Mirrors()); n != 1 {
		t.Errorf("it runs %d mirrors", n)
	}
}
