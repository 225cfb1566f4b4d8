package grouploss

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/companion"
	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
	"github.com/tidemark-io/tidemark/internal/extension/series"
)

// This file verifies commits: every offset that a consumer commits past must have been sent to it.

const (
	// leftAfterMs is how long the members must leave a partition unassigned before it counts as no longer read.
	leftAfterMs = 60_000
	// verifyMs is how long a coordinator may take to verify a commit, and lookBackMs how long before its successor's first
	// sample it may have accepted such a commit.
	verifyMs, lookBackMs = 7000, 20_000
	// electionMs is how long a leader may fail to answer before the commits that wait for it count as unverified.
	electionMs = 4000
)

// commitMark is one partition of a group at the last sample. It outlasts the deletion of the offset, after which
// auto.offset.reset may skip records.
type commitMark struct {
	seen bool
	// left is true if the group has stopped reading the partition. Its commit is then a leftover.
	left bool
	// holder is the member hash of the owner that may have fetched the records at the commit, or 0.
	holder uint32
	// logStart was read after committed, and before the next sample's commit.
	committed, logStart int64
	// seq and to name the last series.Commit that was verified.
	seq, to int64
	// base is the first offset that the group can still lose. It is below the commit while the fetch that explains the
	// commit is outstanding, and above a commit that was reset to below the log start.
	base int64
	// run has sent the offset at base, if any has. It is kept in case the brokers forget it.
	run readerreport.Run
	// missedMs is when the detector found commits that it had not seen. It is 0 once lookBack has checked their fetches.
	missedMs int64
	// waitingMs is since when a commit has waited for the leader's answer, or 0.
	waitingMs          int64
	movedMs, unownedMs int64
}

// partitionCheck is the examination of one partition of a sample.
type partitionCheck struct {
	*check
	fetches
	*series.Offsets
	// was is the mark of the last sample, and m becomes that of this one.
	was, m commitMark
}

func (c *check) seeCommits(assigned bool) {
	c.joins = c.joins || c.Members > 0
	var expired []Range
	for i := range c.Partitions {
		o := &c.Partitions[i]
		if o.Committed < 0 {
			continue
		}
		if c.commits[o.Partition] == nil {
			c.commits[o.Partition] = &commitMark{}
		}
		mark := c.commits[o.Partition]
		if o.Start < 0 {
			c.awaitLeader(mark, o)
			continue
		}
		mark.waitingMs = 0
		p := partitionCheck{c, fetchesOf(c.Sample, o), o, *mark, *mark}
		c.refused = false
		c.ranLately = c.ranLately || (len(p.own) > 0 || c.Committers.Joins) && c.nowMs-o.CommitMs < series.DormantAfterMs
		p.lookBack()
		p.recall(p.was.run)
		p.verifyCommits()
		p.m.run = p.lastWith(p.m.base)
		p.noteOwner(assigned)
		p.noteBlindSpots()
		if !c.Mirrored && !c.Outdated && !p.m.left && (o.Owner != nil || !assigned) {
			expired = append(expired, p.findExpired()...)
		}
		if !c.refused { // otherwise the next round finds the same records
			*mark = p.m
		}
	}
	c.claimExpired(expired)
}

// awaitLeader lets commits wait until the leader answers. If that takes longer than an election, or the group may have
// moved, it enters the blind spot in the ledger, because a later coordinator would take the commits as verified.
func (c *check) awaitLeader(m *commitMark, o *series.Offsets) {
	if m.committed == o.Committed || c.nowMs-o.MovedMs >= series.DormantAfterMs {
		return
	}
	if m.waitingMs = cmp.Or(m.waitingMs, c.nowMs); c.nowMs-m.waitingMs >= electionMs || c.Outdated {
		c.ledger.noteUnverified(c.of)
	}
}

// beforeEvents returns the offset that was committed before the coordinator's events, and since when.
func beforeEvents(o *series.Offsets) (committed, sinceMs int64) {
	if len(o.Commits) > 0 {
		return o.Commits[0].From, o.Commits[0].FromMs
	}
	return o.Committed, o.MovedMs
}

// hasMissed reports whether there may have been commits between the mark and the events of a sample.
func (m *commitMark) hasMissed(o *series.Offsets) bool {
	committed, _ := beforeEvents(o)
	return !m.seen || committed != m.committed && (len(o.Commits) == 0 || o.Commits[0].Seq > m.seq)
}

// lookBack covers the last commits that an earlier coordinator accepted, and may have crashed before verifying. If the
// brokers have forgotten those fetches, that is a blind spot. A jump in them is a warning, because nobody knows whether
// it was a reset.
func (p *partitionCheck) lookBack() {
	loaded, loadedMs := beforeEvents(p.Offsets)
	if p.was.hasMissed(p.Offsets) {
		p.m.missedMs = p.nowMs
		isForgotten := p.Crashed && p.All.Offset > 0 && p.All.SinceMs > loadedMs-verifyMs
		if isForgotten && p.isKept && p.nowMs-loadedMs < series.DormantAfterMs {
			p.ledger.noteUnverified(p.of)
		}
	}
	if p.nowMs-p.m.missedMs >= blindMs || len(p.own) == 0 {
		return
	}
	for _, g := range p.gaps(p.own[0].From, loaded) {
		endsLately := func(r readerreport.Run) bool { return r.From == g.to && r.BeganMs >= p.m.missedMs-lookBackMs }
		if g.proven && slices.ContainsFunc(p.own, endsLately) {
			p.suspect(g.from, g.to, CoordinatorMoved)
		}
	}
	p.m.missedMs = 0
}

// events returns the commits that are not verified yet. Where the coordinator has none, the samples stand in for them.
func (p *partitionCheck) events() []series.Commit {
	if n := len(p.Commits); n > 0 && p.Commits[n-1].To == p.Committed {
		return slices.DeleteFunc(slices.Clone(p.Commits), func(c series.Commit) bool {
			return c.Seq < p.was.seq || c.Seq == p.was.seq && c.To == p.was.to && p.was.base >= c.To
		})
	}
	if p.was.seen && p.was.committed == p.Committed {
		return nil
	}
	c := series.Commit{Seq: p.was.seq, From: series.Unknown, To: p.Committed, AtMs: cmp.Or(p.MovedMs, p.nowMs)}
	if p.was.seen {
		c.From, c.AtMs = p.was.committed, p.nowMs
	}
	return []series.Commit{c}
}

func (p *partitionCheck) verifyCommits() {
	m := &p.m
	for _, c := range p.events() {
		isNew := c.Seq != m.seq
		if isNew {
			m.movedMs = cmp.Or(c.FromMs, m.movedMs)
		}
		switch {
		case !p.byConsumer(&c), p.Mirrored && !c.Member:
			p.rewind(&c, true)
			p.reset(&c)
		case c.To < c.From:
			p.rewind(&c, false)
			m.base = c.To
		case c.From < 0 && !c.Recreated && (!m.seen || isNew && m.base > c.To):
			isCurrent := func(r readerreport.Run) bool { return r.Open || r.LastMs > c.AtMs-commitWithinMs }
			m.base = p.firstOf(isCurrent, p.Start, c.To) // a new group starts wherever it likes
			if c.Repeated && p.known && 0 < p.All.Offset && m.base <= p.All.Offset && c.AtMs-lookBackMs < p.All.SinceMs {
				p.ledger.noteUnverified(p.of) // it may have started earlier, on a broker that has forgotten it
			}
			p.verify(&c, false)
		default:
			if isNew && c.From >= 0 && (!m.seen || c.From != m.committed) {
				m.base = c.From
			}
			p.verify(&c, isNew)
		}
		if m.seen && c.To > c.From {
			p.track.movedMs = p.nowMs
		}
		m.seen, m.seq, m.to, m.committed = true, c.Seq, c.To, c.To
		m.movedMs = cmp.Or(p.MovedMs, c.AtMs)
	}
	m.committed, m.logStart = p.Committed, p.Start
	p.ledger.update(&p.of, p.Partition, func(_ *Loss, r *Range) {
		if r.Holder == 0 { // otherwise a commit has passed these records unfinished before, and only a report counts
			r.Done = r.Rewound && p.Committed >= r.To && m.base >= r.To
		}
	})
}

// reset follows a commit that is not known to be a consumer's. The group never had what was already deleted then.
func (p *partitionCheck) reset(c *series.Commit) {
	if c.Client != 0 && !p.hasMembers() && !p.Mirrored && c.From >= 0 && p.mayHaveForgotten(c, c.From) {
		p.ledger.noteUnverified(p.of) // only its fetches would have shown that it is a consumer's
	}
	p.m.base = c.To
	switch {
	case c.Client == 0 && (p.Members > 0 || p.was.holder != 0):
	case p.was.seen:
		p.m.base = max(c.To, p.was.logStart)
	case c.Client != 0 && p.nowMs-c.AtMs < graceMs:
		p.m.base = max(c.To, p.Start)
	}
}

// rewind notes that the group has gone back to lost records. Only a reset calls that off.
func (p *partitionCheck) rewind(c *series.Commit, isReset bool) {
	p.ledger.update(&p.of, p.Partition, func(l *Loss, r *Range) {
		switch {
		case l.Kind == finding.RecordsExpired || r.From < p.Start || c.AtMs < r.AtMs:
		case c.To <= r.From:
			r.AtMs, r.Rewound = c.AtMs, true
		case isReset && c.Client != 0 && !c.Repeated:
			r.Rewound = false
		}
	})
}

// verify checks the offsets from the base up to a consumer's commit, as far as the group has fetched.
func (p *partitionCheck) verify(c *series.Commit, isNew bool) {
	from, to := p.m.base, min(c.To, p.end())
	if len(p.own) == 0 {
		if p.m.base = max(from, c.To); p.mayHaveForgotten(c, from) && (c.From >= 0 || c.Repeated) {
			p.ledger.noteUnverified(p.of)
		}
		return
	}
	p.m.base = max(from, to)
	p.ledger.update(&p.of, p.Partition, func(_ *Loss, r *Range) {
		r.Done = !isNew && r.Doubt == DeletedUncommitted && from < r.To && r.To <= to // the consumer was only disconnected
	})
	isSuccessor := isNew && c.TookOverMs > 0
	if isNew {
		p.adoptPredecessor(from, p.m.movedMs)
	}
	// The offsets [from, doubtful) were perhaps sent, but not to the consumer that has committed past them.
	gaps, doubtful, doubt := p.gaps(from, to), from, StartedAhead
	for _, hole := range p.heldBy(c, from, to, isSuccessor || isNew && c.Inherited).gaps(from, to) {
		if isSuccessor || !slices.ContainsFunc(gaps, func(g gap) bool { return g.from == hole.from && g.to == hole.to }) {
			doubtful = hole.to
		}
	}
	sinceAbort := func(r readerreport.Run) bool { return r.BeganMs >= c.AbortedMs }
	if isNew && c.Aborted > from && c.AbortedMs >= p.All.SinceMs && p.firstOf(sinceAbort, p.Start, c.Aborted) > from {
		doubtful, doubt = max(doubtful, min(c.Aborted, to)), Aborted
	}
	if isNew && c.Inherited && !c.Member && from < min(to, p.interrupted.To) { // nothing shows that it is the same consumer
		p.ledger.noteUnverified(p.of)
	}
	for _, g := range gaps {
		switch {
		case !g.proven && g.to > doubtful:
			p.ledger.noteUnverified(p.of)
		case !g.proven:
		case g.from < p.own[0].From && c.From >= 0 && g.from >= p.Start:
			doubtful = max(doubtful, g.to) // it may have read them elsewhere, as before a migration
		case p.filledByOther(from, g):
			p.suspect(from, g.to, OtherClient)
			from = g.to
		default:
			p.claimGap(from, g)
			from = g.to
		}
	}
	p.suspect(from, doubtful, doubt)
}

// claimGap claims offsets that the group has passed. The offsets from sent up to them were in its prefetch buffer, which
// a consumer discards when it seeks or stops, and librdkafka also when it resets its position.
func (p *partitionCheck) claimGap(sent int64, g gap) {
	if g.from < p.Start {
		deleted := g
		deleted.to = min(g.to, p.Start)
		p.claim(finding.RecordsExpired, p.dataIn(p.lost(sent, deleted)))
		sent, g.from, g.cut = deleted.to, deleted.to, false
	}
	p.suspect(sent, min(p.Start, g.from), DeletedUncommitted)
	skipped := p.lost(max(sent, p.Start), g)
	p.endReplay(skipped)
	p.claim(finding.RecordsSkipped, skipped)
}

// lost returns the range of a gap, and of the sent offsets before it, which may be lost too.
func (p *partitionCheck) lost(sent int64, g gap) Range {
	r := Range{Partition: p.Partition, From: sent, To: g.to, Count: g.to - g.from, AtMs: p.nowMs, Bound: Exact}
	switch {
	case r.Count <= 0:
	case !g.proven || g.from < p.Start && p.forgot(g.from):
		r.Count, r.Bound = r.To-r.From, AtMost
		if p.known && p.forgot(g.from) && p.nowMs-p.m.movedMs < series.DormantAfterMs {
			r.Doubt = DeletedUncommitted
		}
	case p.Sparse:
		r.Count, r.Bound = r.To-r.From, AtMost
	case sent < g.from || g.cut:
		r.Bound = AtLeast
	}
	return r
}

// forgot reports whether an earlier consumer may have received an offset from a broker that has restarted since.
// A commit that is dated in the future was stamped by a wrong clock, so it may precede the restart too.
func (p *partitionCheck) forgot(offset int64) bool {
	committedSince := p.All.SinceMs <= p.m.movedMs && p.m.movedMs <= p.nowMs+lateMs
	return offset < p.All.Offset && !committedSince
}

func (p *partitionCheck) suspect(from, to int64, why Doubt) {
	r := Range{Partition: p.Partition, From: from, To: to, Count: to - from, AtMs: p.nowMs, Bound: AtMost, Doubt: why}
	if to <= p.Start {
		if r = p.dataIn(r); why == StartedAhead {
			r.Doubt = DeletedUncommitted
		}
	} else if p.Sparse && r.Count == 1 {
		return // it is probably the marker after the last record
	}
	p.endReplay(r)
	p.claim(finding.RecordsPossiblyLost, r)
}

// endReplay keeps the records from counting as reprocessed, since the group has passed them over again.
func (p *partitionCheck) endReplay(passed Range) {
	p.ledger.update(&p.of, p.Partition, func(_ *Loss, r *Range) {
		r.Rewound = r.Rewound && (passed.isEmpty() || !r.overlaps(passed))
	})
}

func (p *partitionCheck) noteOwner(assigned bool) {
	m := &p.m
	switch {
	case p.Owner != nil:
		m.left, m.unownedMs = false, 0
	case assigned:
		m.unownedMs = cmp.Or(m.unownedMs, p.nowMs)
		m.left = m.left || p.nowMs-m.unownedMs >= leftAfterMs
	default:
		m.unownedMs = 0
	}
	if m.base >= p.Start || !p.was.seen || p.was.committed != p.Committed {
		m.holder = p.ownerHash()
	}
}

func (p *partitionCheck) ownerHash() uint32 {
	if p.Owner == nil {
		return 0
	}
	return companion.MemberHash(p.Owner.MemberID)
}

func (p *partitionCheck) noteBlindSpots() {
	if len(p.Commits) == 0 || p.of.Idle && !p.shared(p.nowMs) {
		return
	}
	last := &p.Commits[len(p.Commits)-1]
	switch {
	case !p.known:
		p.cannotSee(OldBroker)
	case p.Crowded:
		p.cannotSee(TooManyReaders)
	case p.shared(p.nowMs):
		p.cannotSee(SharedClientID)
	case len(p.own) == 0 && (last.Repeated || last.Member && last.From >= 0) && last.To > last.From && last.AtMs > p.All.SinceMs:
		p.cannotSee(CommitterDoesNotFetch)
	}
}
