package memory

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/memoryreport"
)

// namedHolders is how many holders of each use a report names.
const namedHolders = 3

// Shortage returns the report for the operator, if memory is short.
func (b *Budget) Shortage() (s memoryreport.Shortage, isShort bool) {
	if !b.IsShort() {
		return s, false
	}
	usage := b.Usage()
	s = memoryreport.Shortage{UsedBytes: usage.UsedBytes, MaxBytes: usage.MaxBytes}
	for _, p := range usage.Parts {
		use := memoryreport.Use{Name: p.Use.String(), SizeBytes: p.SizeBytes, Refusals: p.Refusals}
		for _, h := range b.Largest(p.Use, namedHolders) {
			use.Largest = append(use.Largest, memoryreport.Holder(h))
		}
		s.Uses = append(s.Uses, use)
	}
	slices.SortStableFunc(s.Uses, func(x, y memoryreport.Use) int { return cmp.Compare(y.SizeBytes, x.SizeBytes) })
	return s, true
}
