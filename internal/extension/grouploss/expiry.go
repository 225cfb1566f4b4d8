package grouploss

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
	"github.com/tidemark-io/tidemark/internal/extension/series"
)

// This file finds the records that were deleted before the group committed them.

// graceMs is how long a consumer that joins no group counts as running after its last commit or fetch.
const graceMs = 15_000

// findExpired returns the lost records between the commit and the log start, and claims the possibly lost ones.
func (p *partitionCheck) findExpired() (lost []Range) {
	from, to := max(p.m.base, p.Committed), p.Start
	if from >= to {
		return nil
	}
	if d := p.Delivery; d != nil && d.DataEnd >= 0 && d.DataEnd <= p.Committed {
		noData := p.of
		noData.Kind, noData.Outcome, noData.EndedMs = finding.RecordsExpired, NoData, p.nowMs
		p.ledger.claim(noData, Range{Partition: p.Partition, From: p.Committed, To: to, Count: to - p.Committed, AtMs: p.nowMs})
		return nil
	}
	p.adoptPredecessor(from, p.m.movedMs)
	if !slices.ContainsFunc(p.gaps(from, to), func(g gap) bool { return g.proven && !p.forgot(g.from) }) {
		// Without new evidence, what was possibly lost stays so.
		from = p.ledger.pastDoubt(&p.of, p.Partition, from)
	}
	if p.Members == 0 && !p.isFetching() && p.ledger.has(&p.of, func(l *Loss) bool { return l.WritesOff(p.Partition, p.Committed) }) {
		return nil
	}
	gaps := slices.DeleteFunc(p.gaps(from, to), func(g gap) bool { return !g.proven })
	switch {
	case p.isHeld(from) && len(p.own) > 0:
		for _, g := range gaps {
			if g.to > p.end() { // a leader that is cut off may have deleted what its successor still serves
				g.to = min(g.to, p.was.logStart)
			}
			if !p.filledByOther(from, g) || p.hasMembers() {
				g.cut = g.cut || from < g.from // the consumer may yet discard what it has prefetched
				lost = append(lost, p.dataIn(p.lost(g.from, g)))
			}
		}
	case p.isHeld(from) || !p.isSettled(from):
	case len(p.own) == 0:
		// Nothing is known about the group's fetches, so only a partition that nobody has read gives an exact count.
		unread := len(gaps) > 0 && !slices.ContainsFunc(p.Runs, func(r readerreport.Run) bool { return r.From < to && from < r.To })
		isInherited := p.known && len(p.Commits) == 0 && p.nowMs-p.CommitMs < series.DormantAfterMs
		switch {
		case !unread && !p.hasMembers() && (!p.of.Idle || isInherited): // its consumer may still run
		case isInherited && p.wasSentToAny(from, to): // perhaps to the consumers that an earlier coordinator knew
			p.suspect(from, to, DeletedUncommitted)
		default:
			lost = append(lost, p.dataIn(p.lost(from, gap{from: from, to: to, proven: unread})))
		}
	case len(gaps) > 0:
		last := gaps[len(gaps)-1]
		lost = append(lost, p.dataIn(p.lost(from, last)))
		p.suspect(last.to, to, DeletedUncommitted)
	case p.end() < to: // a broker has forgotten whether it sent the rest
		lost = append(lost, p.dataIn(p.lost(from, gap{from: from, to: to})))
	case p.Members == 0 && p.Committers.Closed:
		// The last member had the chance to commit what it had processed. Until then, a successor may tell more.
		if p.nowMs-p.Committers.EmptyMs >= graceMs {
			lost = append(lost, p.dataIn(Range{Partition: p.Partition, From: from, To: to, Count: to - from, AtMs: p.nowMs, Bound: AtMost}))
		}
	default:
		p.suspect(from, to, DeletedUncommitted)
	}
	return lost
}

// hasMembers reports whether the group's consumers are members, now or when they run.
func (c *check) hasMembers() bool {
	return c.Committers.Joins || c.joins && len(c.Committers.Clients) == 0
}

func (p *partitionCheck) isFetching() bool {
	return !p.hasMembers() && slices.ContainsFunc(p.own, func(r readerreport.Run) bool { return r.Open || p.nowMs-r.LastMs < graceMs })
}

// isHeld reports whether a running consumer may have the records at an offset, and may still commit them.
func (p *partitionCheck) isHeld(offset int64) bool {
	return p.Members > 0 && (p.Owner == nil || p.ownerHash() == p.m.holder) || p.isFetching() ||
		slices.ContainsFunc(p.own, func(r readerreport.Run) bool { return r.Open && r.From <= offset && offset < r.To })
}

// isSettled reports whether the commit was really below the log start. That is read after the commit, so a consumer that
// commits and then deletes only seems to be.
func (p *partitionCheck) isSettled(from int64) bool {
	hasStayed := p.was.seen && p.was.committed == p.Committed && p.was.logStart > from
	return p.of.Idle && p.CommitMs > 0 || hasStayed && (p.hasMembers() || p.nowMs-p.m.movedMs >= graceMs)
}

// dataIn removes the trailing markers and aborted records from a range of deleted offsets.
func (p *partitionCheck) dataIn(r Range) Range {
	if d := p.Delivery; d != nil && d.DataEnd >= 0 {
		r.Count -= max(0, r.To-d.DataEnd)
		r.To = min(r.To, d.DataEnd)
	} else if r.To-r.From == 1 && p.Sparse {
		r.Count = 0 // it may have been a marker
	}
	return r
}

// claimExpired claims what has expired in a topic. Once thousands of idle groups have, it claims only their counts.
func (c *check) claimExpired(lost []Range) {
	lost = slices.DeleteFunc(lost, func(r Range) bool { return r.isEmpty() })
	if c.of.Idle && len(lost) > 0 && c.ledger.wantsSummary(&c.of, c.ranLately) {
		summary := Range{Partition: AllPartitions, AtMs: c.nowMs} // doubts only make it an upper bound
		for _, r := range lost {
			summary.Count, summary.Bound = min(summary.Count+r.Count, maxLostCount), summary.Bound.Plus(r.Bound)
		}
		summary.To = summary.Count
		lost = []Range{summary}
	}
	for _, r := range lost {
		c.claim(finding.RecordsExpired, r)
	}
}

// seeQueues claims the records that the leaders have noted as expired for a share group.
func (c *check) seeQueues() {
	var lost []Range
	for i := range c.Partitions {
		p := partitionCheck{check: c, Offsets: &c.Partitions[i], fetches: fetchesOf(c.Sample, &c.Partitions[i])}
		for _, l := range p.Expired {
			writtenOff := c.Members == 0 && c.ledger.has(&c.of, func(o *Loss) bool { return o.WritesOff(p.Partition, l.First) })
			switch {
			case writtenOff || c.nowMs-l.AtMs > warnMs:
			case l.Deliveries > 0: // a worker had them, and may have finished them
				p.suspect(l.First, l.Last+1, DeletedUncommitted)
			default:
				lost = append(lost, p.lost(l.First, gap{from: l.First, to: l.Last + 1, proven: true}))
			}
		}
	}
	c.claimExpired(lost)
}
