package habit

import (
	"math"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/extension/series"
)

// maxIdleSamples bounds the samples that stand for one long point.
const maxIdleSamples = 1000

// FromSeries learns from the points of a group in a topic with so many partitions. rebalances may be nil.
func FromSeries(points []series.Point, partitions int, rebalances *groupreport.History) (Every, Trend) {
	var rhythm Rhythm
	var trend Trend
	turns := turnsOf(points)
	var moves int
	var committed, ofAllMembers int64
	for i, p := range points {
		if p.Committed == series.Unknown || p.Lag == series.Unknown {
			continue
		}
		if p.Committed > 0 {
			committed += p.Committed
			moves++
		}
		if moves%turns == 0 {
			ofAllMembers = committed
		}
		joinsOn := i > 0 && points[i-1].ToMs == p.FromMs && points[i-1].Members == p.Members
		s := Sample{End: committed + p.Lag, Markers: int64(partitions), Upset: !joinsOn || rebalanced(rebalances, p)}
		for _, s.Ms = range timesOf(p) {
			s.Committed = committed
			trend.Add(s)
			s.Committed = ofAllMembers
			rhythm.Add(s)
		}
	}
	return rhythm.Every(), trend
}

// timesOf returns the times at which the offsets were those of a point's end.
func timesOf(p series.Point) (times []int64) {
	if p.In <= 0 && p.Committed == 0 {
		for ms := p.FromMs + stretchMs; ms < p.ToMs && len(times) < maxIdleSamples; ms += stretchMs {
			times = append(times, ms)
		}
	}
	return append(times, p.ToMs)
}

// turnsOf returns how many moves of the sum it takes until each member has committed once. Whether they commit
// together or in turn, the usual lag is half of what they commit in that time.
func turnsOf(points []series.Point) int {
	var lags []int64
	var moves, committed, members int64
	var untilLastMove int
	for _, p := range points {
		if p.Lag != series.Unknown {
			lags = append(lags, p.Lag)
		}
		if p.Committed > 0 {
			moves++
			committed += p.Committed
			members, untilLastMove = p.Members, len(lags)
		}
	}
	if untilLastMove == 0 {
		return 1
	}
	slices.Sort(lags[:untilLastMove])
	usualLag := float64(lags[untilLastMove/2])
	turns := math.Round(2 * usualLag * float64(moves) / float64(committed))
	return int(max(1, min(turns, float64(members))))
}

// rebalanced reports whether the group has rebalanced during a point, or so often since that it is forgotten.
func rebalanced(h *groupreport.History, p series.Point) bool {
	if h == nil {
		return false
	}
	if n := len(h.Rebalances); n >= groupreport.MaxRebalances && p.ToMs < h.Rebalances[n-1].StartMs {
		return true
	}
	return slices.ContainsFunc(h.Rebalances, func(r groupreport.Rebalance) bool { return p.FromMs < r.StartMs && r.StartMs <= p.ToMs })
}
