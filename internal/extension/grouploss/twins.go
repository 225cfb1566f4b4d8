package grouploss

import (
	"cmp"
	"slices"
)

// This file counts each record once. Two coordinators that have not yet heard of each other's findings each open a loss
// for the same records. The ledger keeps both, because either may be the only copy of some range.

// Distinct returns losses with the open ones of each kind, group and topic folded into the earliest.
func Distinct(losses []Loss) (distinct []Loss) {
	type name struct{ kind, group, topic, topicID string }
	open := map[name]int{}
	for _, l := range slices.SortedStableFunc(slices.Values(losses), func(a, b Loss) int { return cmp.Compare(a.StartedMs, b.StartedMs) }) {
		key := name{string(l.Kind), l.Group, l.Topic, l.TopicID}
		if i, isTwin := open[key]; isTwin && l.IsOpen() {
			distinct[i].fold(l.Ranges)
			continue
		}
		if l.IsOpen() {
			open[key] = len(distinct)
		}
		distinct = append(distinct, l)
	}
	return distinct
}

func (l *Loss) fold(ranges []Range) {
	l.Ranges = slices.Clone(l.Ranges)
	for _, r := range ranges {
		if !r.Done && r.Partition != AllPartitions {
			l.add(r)
		}
	}
}

// without returns what is left of a claim after the known ranges that overlap it, which may also overlap each other.
func (r Range) without(known []Range) Range {
	slices.SortFunc(known, func(a, b Range) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(b.To, a.To)) })
	countedTo := r.From
	for _, k := range known {
		r.Count -= max(0, min(k.Count, min(k.To, r.To)-max(k.From, countedTo)))
		if countedTo = max(countedTo, k.To); k.From <= r.From {
			r.From = countedTo
		}
	}
	r.Count = min(r.Count, r.To-r.From)
	return r
}
