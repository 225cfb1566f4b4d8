package grouploss

import (
	"cmp"
	"slices"
)

// This file counts each record once, although brokers change their ledgers before they have heard of each other's changes.

// Distinct returns losses with the open ones of each kind, group and topic folded into the earliest. The ledger keeps
// those of two coordinators apart, because each has its own events.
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

// fold adds the ranges of a twin. It goes by offset, so that no range falls into the gap between two that were joined.
func (l *Loss) fold(twin []Range) {
	twin = slices.DeleteFunc(slices.Clone(twin), func(r Range) bool { return r.Partition == AllPartitions })
	all := slices.DeleteFunc(slices.Concat(l.Ranges, twin), func(r Range) bool { return r.Done })
	slices.SortStableFunc(all, func(a, b Range) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.From, b.From))
	})
	l.Ranges = nil
	for _, r := range all {
		l.add(r)
	}
}

// leftOpen returns the ranges of an open version that a broker did not have when it found l to be over. They become a
// loss of their own, with the same key on every broker.
func (l *Loss) leftOpen(version *Loss) Loss {
	rest := *version
	rest.StartedMs, rest.Ranges = l.EndedMs+1, nil
	if version.IsOpen() && (l.Outcome == Reprocessed || l.Outcome == Confirmed || l.Outcome == Lapsed) {
		for _, r := range version.Ranges {
			known := slices.DeleteFunc(slices.Clone(l.Ranges), func(k Range) bool { return !k.overlaps(r) })
			if r = r.without(known); !r.Done && !r.isEmpty() && r.Partition != AllPartitions {
				rest.Ranges = append(rest.Ranges, r)
			}
		}
	}
	return rest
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
