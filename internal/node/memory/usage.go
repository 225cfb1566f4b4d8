package memory

import (
	"cmp"
	"slices"
)

// Usage is the state of a budget at one moment.
type Usage struct {
	MaxBytes  int64
	UsedBytes int64
	Parts     []Part // by Use
}

// Part is what one use has, and how often it was refused more.
type Part struct {
	Use       Use
	SizeBytes int64
	Refusals  int64
}

// Usage returns the zero value without a limit.
func (b *Budget) Usage() Usage {
	if b == nil {
		return Usage{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	usage := Usage{MaxBytes: b.maxBytes, UsedBytes: b.usedBytes}
	for u := range useCount {
		usage.Parts = append(usage.Parts, Part{Use: u, SizeBytes: b.accounts[u].usedBytes, Refusals: b.accounts[u].refusals})
	}
	return usage
}

// SetHolders says how to find out who has the memory of a use. holders is called only while memory is short, and may walk
// through everything. It returns a new slice, in any order.
func (b *Budget) SetHolders(u Use, holders func() []Holder) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.accounts[u].holders = holders
}

// Largest returns the n largest holders of a use.
func (b *Budget) Largest(u Use, n int) []Holder {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	holders := b.accounts[u].holders
	b.mu.Unlock()
	if holders == nil {
		return nil
	}
	all := holders()
	slices.SortFunc(all, func(x, y Holder) int {
		return cmp.Or(cmp.Compare(y.SizeBytes, x.SizeBytes), cmp.Compare(x.Name, y.Name))
	})
	return slices.Clone(all[:min(n, len(all))])
}
