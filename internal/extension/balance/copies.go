package balance

import (
	"cmp"
	"slices"
)

const (
	// harmlessPercent is how much of its free space all copies together may take from a disk beyond the fill limit.
	harmlessPercent = 10
	// smallPercent is how much of a disk's room small replicas may take beside a large one. Thousands of them would
	// take too long one at a time.
	smallPercent = 1
)

// Target is a data directory in which a broker may create logs, as it is now.
type Target struct {
	Disk
	Logs int
	// SpareBytes is how much it takes before the broker refuses records, and CopiedBytes how much earlier copies took.
	SpareBytes, CopiedBytes int64
}

// NextCopies picks the largest of these replicas that fits, for the target with the most room. Small ones come along, each
// to the target with the fewest logs. The result maps indexes of sizes to indexes of targets, and is empty if nothing fits.
func NextCopies(sizes []int64, targets []Target) map[int]int {
	allCordoned := !slices.ContainsFunc(targets, func(t Target) bool { return !t.Cordoned })
	room, logs := make([]int64, len(targets)), make([]int, len(targets))
	for i, t := range targets {
		room[i], logs[i] = t.roomForCopies(), t.Logs
		if t.Cordoned && !allCordoned {
			room[i] = -1
		}
	}
	largestFirst := make([]int, len(sizes))
	for i := range largestFirst {
		largestFirst[i] = i
	}
	slices.SortStableFunc(largestFirst, func(a, b int) int { return cmp.Compare(sizes[b], sizes[a]) })
	next := map[int]int{}
	for _, replica := range largestFirst {
		isFirst, at := len(next) == 0, -1
		for i := range targets {
			if sizes[replica] <= room[i] && (at < 0 || isFirst && room[i] > room[at] || !isFirst && logs[i] < logs[at]) {
				at = i
			}
		}
		if at < 0 {
			continue
		}
		next[replica] = at
		room[at] -= sizes[replica]
		logs[at]++
		for i := 0; isFirst && i < len(room); i++ {
			room[i] = min(room[i], room[i]/100*smallPercent)
		}
	}
	return next
}

func (t Target) roomForCopies() int64 {
	if !t.measured() {
		return t.SpareBytes
	}
	return min(t.SpareBytes, max(t.roomBytes(DefaultFillPercent), t.UsableBytes/100*harmlessPercent-t.CopiedBytes))
}
