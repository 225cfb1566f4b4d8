package grouploss

import (
	"bytes"
	"cmp"
	"encoding/json"
	"hash/crc32"
	"iter"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/history"
)

// share is the part of a ledger that a loss counts against.
type share int

// The losses of active groups, those of idle ones, and the summaries of idle ones.
const activeShare, idleShare, summaryShare share = 0, 1, 2

// shareBytes limits the JSON of each share to several thousand losses. A claim that finds no room is a blind spot.
var shareBytes = [...]int{2 << 20, 1 << 20, 2 << 20}

const (
	// maxChangeBytes limits what one call of Changes returns.
	maxChangeBytes = 2 << 20
	// keepEndedMs is how long an ended loss is remembered, so that the same evidence does not open it again.
	keepEndedMs = 30 * 24 * 3600_000
	// maxNotePauseMs is the longest time for which the history lacks the growth of a loss.
	maxNotePauseMs = 3600_000
	// lossBytes and lostRangeBytes estimate what a change adds to the JSON.
	lossBytes, lostRangeBytes = 200, 100
)

// Ledger has the losses of a cluster. Each broker keeps one, adds what it finds, and merges those of its peers, so a
// loss outlives the broker that found it. Merging is commutative and idempotent. The zero value is empty.
type Ledger struct {
	byGroup map[string][]*ledgerEntry
	// openBytes has the size of the open losses at the last call of Changes, and an estimate of the claims since.
	openBytes [len(shareBytes)]int
}

type ledgerEntry struct {
	Loss
	json []byte // as of the last seal
	sum  uint32
	// changed is true if json is out of date, and unsaved if the caller has not got it yet.
	changed, unsaved bool
	// unnoted is true if this ledger has made a change that has no event yet.
	unnoted bool
	notedMs int64
}

func (lg *Ledger) entries() (all []*ledgerEntry) {
	for _, group := range slices.Sorted(maps.Keys(lg.byGroup)) {
		all = append(all, lg.byGroup[group]...)
	}
	return all
}

// Losses returns a copy of all losses, by group.
func (lg *Ledger) Losses() (losses []Loss) {
	for _, e := range lg.entries() {
		l := e.Loss
		l.Ranges = slices.Clone(l.Ranges)
		losses = append(losses, l)
	}
	return losses
}

func (lg *Ledger) insert(l Loss) *ledgerEntry {
	if lg.byGroup == nil {
		lg.byGroup = map[string][]*ledgerEntry{}
	}
	e := &ledgerEntry{Loss: l}
	lg.byGroup[l.Group] = append(lg.byGroup[l.Group], e)
	return e
}

func (l *Loss) share() share {
	switch {
	case !l.Idle:
		return activeShare
	case len(l.Ranges) > 0 && l.Ranges[0].Partition == AllPartitions:
		return summaryShare
	}
	return idleShare
}

func (e *ledgerEntry) seal() {
	e.json, _ = json.Marshal(e.Loss) // it has only strings, integers and flags
	e.sum, e.changed, e.unsaved = crc32.ChecksumIEEE(e.json), false, true
}

// Merge takes in a loss of another ledger, or of an earlier run. Of two versions, an ended one wins, and then the newer.
// Two coordinators may have added to it before they heard of each other, so it gets the ranges of the other version too.
func (lg *Ledger) Merge(l Loss) {
	known := lg.byGroup[l.Group]
	i := slices.IndexFunc(known, func(e *ledgerEntry) bool { return e.StartedMs == l.StartedMs && e.Key() == l.Key() })
	l.Ranges = slices.Clone(l.Ranges)
	if i < 0 {
		lg.insert(l).seal()
	} else {
		e, other := known[i], l
		if e.isOlderThan(&l) {
			e.Loss, other, e.unnoted = l, e.Loss, e.unnoted && l.IsOpen()
			e.seal()
		}
		if e.IsOpen() && e.addMissing(other.Ranges) {
			e.changed, e.unnoted = true, true
		}
		if rest := e.leftOpen(&other); len(rest.Ranges) > 0 {
			isNew := !lg.has(&rest, func(o *Loss) bool { return o.Key() == rest.Key() })
			if lg.Merge(rest); isNew {
				lg.byGroup[l.Group][len(lg.byGroup[l.Group])-1].unnoted = true
			}
		}
	}
	for _, r := range l.Ranges {
		if l.IsOpen() && l.Kind != finding.RecordsPossiblyLost && len(known) > 0 {
			lg.confirm(&l, r)
		}
	}
}

func (e *ledgerEntry) isOlderThan(l *Loss) bool {
	if e.IsOpen() != l.IsOpen() {
		return e.IsOpen()
	}
	if order := cmp.Or(cmp.Compare(e.ChangedMs, l.ChangedMs), cmp.Compare(l.EndedMs, e.EndedMs)); order != 0 {
		return order < 0
	}
	other, _ := json.Marshal(l) // it has only strings, integers and flags
	// The longer one wins, because an earlier release drops the fields that it does not know.
	return cmp.Or(cmp.Compare(len(e.json), len(other)), bytes.Compare(e.json, other)) < 0
}

// trim forgets the ended losses that are old, and the oldest of those that have no room. Open ones leave them at least
// a quarter of a share.
func (lg *Ledger) trim(nowMs int64) {
	clear(lg.openBytes[:])
	var ended []*ledgerEntry
	for _, e := range lg.entries() {
		if e.IsOpen() {
			lg.openBytes[e.share()] += len(e.json)
		} else {
			ended = append(ended, e)
		}
	}
	slices.SortStableFunc(ended, func(a, b *ledgerEntry) int { return cmp.Compare(b.lastMs(), a.lastMs()) })
	var endedBytes [len(shareBytes)]int
	for _, e := range ended {
		s := e.share()
		endedBytes[s] += len(e.json)
		if endedBytes[s] > max(shareBytes[s]-lg.openBytes[s], shareBytes[s]/4) || nowMs-e.lastMs() > keepEndedMs {
			lg.byGroup[e.Group] = slices.DeleteFunc(lg.byGroup[e.Group], func(o *ledgerEntry) bool { return o == e })
		}
	}
	maps.DeleteFunc(lg.byGroup, func(_ string, entries []*ledgerEntry) bool { return len(entries) == 0 })
}

func (l *Loss) lastMs() int64 { return max(l.EndedMs, l.ChangedMs) }

// claim records lost records, unless a loss that has ended covers them. It returns false if there is no room. of names
// the loss, and its StartedMs is now. claim.AtMs is the time of the evidence, so a group that was deleted and created
// again starts with a clean slate.
func (lg *Ledger) claim(of Loss, claim Range) bool {
	claim.Count = min(claim.Count, claim.To-claim.From, maxLostCount)
	var into *ledgerEntry
	var known []Range
	for e := range lg.inTopic(&of) {
		switch {
		case e.Kind == of.Kind && e.Outcome == of.Outcome:
			into = cmp.Or(into, e)
		case e.Kind != of.Kind && of.Kind != finding.RecordsPossiblyLost:
		case e.IsOpen(), e.Outcome == Acknowledged, e.Outcome == NoData, e.Outcome == Lapsed, claim.AtMs <= e.EndedMs:
			for _, r := range e.Ranges {
				if !r.Done && r.overlaps(claim) {
					known = append(known, r)
				}
			}
		}
	}
	if claim = claim.without(known); claim.isEmpty() || claim.From < 0 {
		return true
	}
	if of.Ranges = []Range{claim}; of.IsOpen() && (into == nil || !slices.ContainsFunc(into.Ranges, claim.overlaps)) {
		s, growth := of.share(), lostRangeBytes
		if into == nil {
			growth += lossBytes + len(of.Group)
		}
		if lg.openBytes[s]+growth > shareBytes[s] {
			return false
		}
		lg.openBytes[s] += growth
	}
	if of.Ranges = nil; into == nil {
		into = lg.insert(of)
	}
	claim.AtMs = of.StartedMs
	if into.add(claim) {
		into.changed, into.unnoted = true, into.IsOpen()
	}
	into.changed, into.Idle = into.changed || into.Idle != of.Idle, of.Idle
	if of.Kind != finding.RecordsPossiblyLost {
		lg.confirm(&of, claim)
	}
	return true
}

// noteUnverified records that a group has committed past offsets of which the brokers have forgotten whether they sent them.
func (lg *Ledger) noteUnverified(of Loss) {
	for e := range lg.inTopic(&of) {
		if e.Outcome == Unverified {
			e.changed = true
			return
		}
	}
	of.Kind, of.Outcome, of.EndedMs = finding.RecordsPossiblyLost, Unverified, of.StartedMs
	lg.insert(of).changed = true
}

// confirm ends the warnings about records that are now known to be lost.
func (lg *Ledger) confirm(of *Loss, lost Range) {
	lg.update(of, lost.Partition, func(l *Loss, r *Range) {
		if r.Done = r.Doubt != "" && lost.From <= r.From && r.To <= lost.To; r.Done && l.Count() == 0 {
			l.Outcome, l.EndedMs = Confirmed, max(of.StartedMs, l.StartedMs)
		}
	})
}

func (lg *Ledger) inTopic(of *Loss) iter.Seq[*ledgerEntry] {
	return func(yield func(*ledgerEntry) bool) {
		for _, e := range lg.byGroup[of.Group] {
			if e.Topic == of.Topic && e.TopicID == of.TopicID && !yield(e) {
				return
			}
		}
	}
}

// has reports whether any loss of a group in a topic matches.
func (lg *Ledger) has(of *Loss, matches func(*Loss) bool) bool {
	for e := range lg.inTopic(of) {
		if matches(&e.Loss) {
			return true
		}
	}
	return false
}

// wantsSummary reports whether the expiry of an idle group is to be recorded without its offsets. Most of the room
// for offsets is kept for groups that have only just stopped.
func (lg *Ledger) wantsSummary(of *Loss, ranLately bool) bool {
	maxBytes := shareBytes[idleShare] / 4
	if ranLately {
		maxBytes *= 3
	}
	hasOffsets := func(l *Loss) bool {
		return l.Kind == finding.RecordsExpired && slices.ContainsFunc(l.Ranges, func(r Range) bool { return r.Partition != AllPartitions })
	}
	isExpiry := func(l *Loss) bool { return l.Kind == finding.RecordsExpired }
	return (lg.openBytes[idleShare] > maxBytes || lg.has(of, isExpiry) && !ranLately) && !lg.has(of, hasOffsets)
}

// pastDoubt returns the first offset from one on that was not found to be only possibly lost.
func (lg *Ledger) pastDoubt(of *Loss, partition int32, from int64) int64 {
	for e := range lg.inTopic(of) {
		for _, r := range e.Ranges {
			if r.Doubt == DeletedUncommitted && r.Partition == partition && r.From <= from {
				from = max(from, r.To)
			}
		}
	}
	return from
}

// update calls change for each open range of a partition, and notices what it changes.
func (lg *Ledger) update(of *Loss, partition int32, change func(*Loss, *Range)) {
	for e := range lg.inTopic(of) {
		for i := range e.Ranges {
			if r := &e.Ranges[i]; e.IsOpen() && r.Partition == partition && !r.Done {
				before := *r
				change(&e.Loss, r)
				e.changed, e.unnoted = e.changed || *r != before, e.unnoted || !e.IsOpen()
			}
		}
	}
}

// End ends each open loss for which outcome returns one, and reports whether there was any.
func (lg *Ledger) End(nowMs int64, outcome func(*Loss) string) (ended bool) {
	for _, e := range lg.entries() {
		if !e.IsOpen() {
			continue
		}
		if e.Outcome = outcome(&e.Loss); !e.IsOpen() {
			e.EndedMs, e.unnoted, ended = max(nowMs, e.StartedMs), true, true
			e.seal()
		}
	}
	return ended
}

// Changes returns the JSON of the losses that have changed since the last call, and the events for the history. A loss
// that keeps growing gets its event again, at intervals that grow with its age.
func (lg *Ledger) Changes(nowMs int64) (changed [][]byte, events []history.Event) {
	for _, e := range lg.entries() {
		if e.changed {
			e.ChangedMs = max(nowMs, e.ChangedMs+1)
			if e.IsOpen() && e.Count() == 0 {
				e.Outcome, e.EndedMs, e.unnoted = Reprocessed, nowMs, true
			}
			e.seal()
		}
		if e.unnoted && (!e.IsOpen() || nowMs-e.notedMs >= min((nowMs-e.StartedMs)/4, maxNotePauseMs)) {
			e.unnoted, e.notedMs = false, nowMs
			events = append(events, e.Event())
		}
	}
	lg.trim(nowMs)
	sizeBytes := 0
	for _, e := range lg.entries() {
		if e.unsaved && sizeBytes < maxChangeBytes {
			e.unsaved = false
			sizeBytes += len(e.json)
			changed = append(changed, e.json)
		}
	}
	return changed, events
}

// Renote makes Changes return the events of the open and the recently ended losses again, because a power cut may have
// kept them from the history. Summaries are too many for that.
func (lg *Ledger) Renote(sinceMs int64) {
	for _, e := range lg.entries() {
		hasEvents := e.Outcome != NoData && e.Outcome != Unverified && e.share() != summaryShare
		e.unnoted = e.unnoted || hasEvents && (e.IsOpen() || e.EndedMs >= sinceMs)
	}
}

// Resave makes Changes return every loss again. It returns their size.
func (lg *Ledger) Resave() (sizeBytes int) {
	for _, e := range lg.entries() {
		e.unsaved = true
		sizeBytes += len(e.json)
	}
	return sizeBytes
}

// Encoded returns the JSON of the losses for which visible returns true, and a digest of them.
func (lg *Ledger) Encoded(visible func(*Loss) bool) (losses [][]byte, digest uint32) {
	for _, e := range lg.entries() {
		if visible(&e.Loss) {
			losses, digest = append(losses, e.json), digest+e.sum
		}
	}
	return losses, digest
}
