package restore

import (
	"cmp"
	"math"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// gapsIn returns those of one partition, joined.
func gapsIn(all []config.LostRange, tp types.TopicPartition) (gaps []config.LostRange) {
	for _, gap := range all {
		if gap.Partition == tp.Partition && gap.Topic == tp.Topic {
			gaps = append(gaps, gap)
		}
	}
	return joined(gaps)
}

// joined sorts gaps, and makes one of those that touch.
func joined(gaps []config.LostRange) (result []config.LostRange) {
	slices.SortFunc(gaps, func(a, b config.LostRange) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.FirstOffset, b.FirstOffset))
	})
	for _, gap := range gaps {
		if n := len(result); n > 0 && beginsIn(gap, result[n-1]) {
			result[n-1].EndOffset = max(result[n-1].EndOffset, gap.EndOffset)
		} else {
			result = append(result, gap)
		}
	}
	return result
}

// beginsIn reports whether a gap begins within another, or at its end.
func beginsIn(gap, other config.LostRange) bool {
	return gap.Topic == other.Topic && gap.Partition == other.Partition && other.FirstOffset <= gap.FirstOffset && gap.FirstOffset <= other.EndOffset
}

// covers reports whether each of the gaps lies within a known one.
func covers(known []config.LostRange, gaps ...config.LostRange) bool {
	for _, gap := range gaps {
		if !slices.ContainsFunc(known, func(k config.LostRange) bool { return beginsIn(gap, k) && gap.EndOffset <= k.EndOffset }) {
			return false
		}
	}
	return true
}

// firstDifference returns where the first gap begins that only one of two results of gapsIn has, or math.MaxInt64.
func firstDifference(a, b []config.LostRange) int64 {
	offset := int64(math.MaxInt64)
	for _, gap := range slices.Concat(a, b) {
		if !slices.Contains(a, gap) || !slices.Contains(b, gap) {
			offset = min(offset, gap.FirstOffset)
		}
	}
	return offset
}
