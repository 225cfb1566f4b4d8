package balance

import (
	"cmp"
	"slices"
)

// harmlessPercent is how much of its free space copies may take from a disk that is near the fill limit, or beyond it.
const harmlessPercent = 10

// Target is a data directory in which a broker may create logs.
type Target struct {
	Disk
	Logs int
	// SpareBytes is how much it takes before the broker refuses records.
	SpareBytes int64
}

// CopiesFit reports whether a broker has room for new logs of these sizes, in whichever order it creates them. It puts
// each into the directory with the fewest logs, so any directory may get the largest ones.
func CopiesFit(sizes []int64, targets []Target) bool {
	open := slices.DeleteFunc(slices.Clone(targets), func(t Target) bool { return t.Cordoned })
	if len(open) == 0 {
		open = targets
	}
	if len(open) == 0 {
		return len(sizes) == 0
	}
	largestFirst := slices.SortedFunc(slices.Values(sizes), func(a, b int64) int { return cmp.Compare(b, a) })
	added := make([]int, len(open))
	addedBytes := make([]int64, len(open))
	for range sizes {
		at := 0
		for i, t := range open {
			if t.Logs+added[i] < open[at].Logs+added[at] {
				at = i
			}
		}
		addedBytes[at] += largestFirst[added[at]]
		added[at]++
		if addedBytes[at] > open[at].roomForCopies() {
			return false
		}
	}
	return true
}

func (t Target) roomForCopies() int64 {
	if !t.measured() {
		return t.SpareBytes
	}
	return min(t.SpareBytes, max(t.roomBytes(DefaultFillPercent), t.UsableBytes/100*harmlessPercent))
}
