package machine

import (
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// thawCheck is how often a frozen operation looks whether it may go on.
const thawCheck = 100 * time.Millisecond

type freeze struct{ holds func(errfs.Op) bool }

// Freeze keeps the operations for which holds is true from returning, until thaw is called.
func (d *Disk) Freeze(holds func(errfs.Op) bool) (thaw func()) {
	f := &freeze{holds}
	d.freezes = append(d.freezes, f)
	return func() { d.freezes = slices.DeleteFunc(d.freezes, func(other *freeze) bool { return other == f }) }
}

// IsFrozen reports whether any operations are held.
func (d *Disk) IsFrozen() bool { return len(d.freezes) > 0 }

func (d *Disk) awaitThaw(op errfs.Op) {
	for slices.ContainsFunc(d.freezes, func(f *freeze) bool { return f.holds(op) }) {
		d.take(thawCheck)
	}
}
