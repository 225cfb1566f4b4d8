package segments

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// Without returns gaps without the missing offsets in [from, end). They become a hole, as compaction leaves it.
func Without(gaps []Gap, from, end int64) (left []Gap) {
	for _, g := range gaps {
		if g.Corrupt || !g.overlaps(Gap{Start: from, End: end}) {
			left = append(left, g)
			continue
		}
		before, after := g, g
		before.End = from
		after.Start = end
		for _, part := range []Gap{before, after} {
			if part.Start < part.End {
				left = append(left, part)
			}
		}
	}
	return left
}

// WithoutSegment returns gaps without those of the segment whose offsets end at end, because that has been written anew.
func WithoutSegment(gaps []Gap, base, end int64) []Gap {
	return slices.DeleteFunc(slices.Clone(gaps), func(g Gap) bool { return base < g.End && g.End <= end })
}

// ChangeGaps replaces the gaps. The caller holds the owner's lock, and writes the summary afterwards.
func (l *List) ChangeGaps(gaps []Gap) { l.setGaps(gaps) }

// CreateSalvaged is CreateCleaned for the intact batches of one damaged segment. The log may have gaps.
func (l *List) CreateSalvaged(old *segment.Segment) (*segment.Segment, error) {
	return l.createReplacement([]*segment.Segment{old})
}
