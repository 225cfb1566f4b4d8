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

const (
	// These limit the JSON of the losses of active groups, of idle ones, and of the summaries of idle ones. That is
	// several thousand of each. Ended losses make room, the oldest first. A claim that finds none is a blind spot.
	activeBytes, idleBytes, summaryBytes = 2 << 20, 1 << 20, 2 << 20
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
	byGroup                 map[string][]*ledgerEntry
	active, idle, summaries ledgerShare
}

type ledgerShare struct {
	sizeBytes int
	// allOpen is true from a search for room that has found nothing to drop, until the next call of Changes.
	allOpen bool
}

type ledgerEntry struct {
	Loss
	json []byte // as of the last seal
	sum  uint32
	// share has been charged sizeBytes for the entry.
	share     *ledgerShare
	sizeBytes int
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

// charge counts an entry at a size, in the share that it belongs to now.
func (lg *Ledger) charge(e *ledgerEntry, sizeBytes int) {
	if e.share != nil {
		e.share.sizeBytes -= e.sizeBytes
	}
	e.share, _ = lg.shareOf(&e.Loss)
	e.share.sizeBytes += sizeBytes
	e.sizeBytes = sizeBytes
}

func (lg *Ledger) shareOf(l *Loss) (share *ledgerShare, maxBytes int) {
	switch {
	case !l.Idle:
		return &lg.active, activeBytes
	case len(l.Ranges) > 0 && l.Ranges[0].Partition == AllPartitions:
		return &lg.summaries, summaryBytes
	}
	return &lg.idle, idleBytes
}

func (lg *Ledger) seal(e *ledgerEntry) {
	e.json, _ = json.Marshal(e.Loss) // it has only strings, integers and flags
	lg.charge(e, len(e.json))
	e.sum, e.changed, e.unsaved = crc32.ChecksumIEEE(e.json), false, true
}

// Offer is Merge, except that it drops a loss that has ended if there is no room for it.
func (lg *Ledger) Offer(l Loss) {
	if l.IsOpen() || lg.has(&l, func(o *Loss) bool { return o.Key() == l.Key() }) || lg.makeRoom(&l, lossBytes) {
		lg.Merge(l)
	}
}

// Merge takes in a loss of another ledger, or of an earlier run. Of two versions, an ended one wins, and then the newer.
func (lg *Ledger) Merge(l Loss) {
	known := lg.byGroup[l.Group]
	i := slices.IndexFunc(known, func(e *ledgerEntry) bool { return e.StartedMs == l.StartedMs && e.Key() == l.Key() })
	l.Ranges = slices.Clone(l.Ranges)
	switch {
	case i < 0:
		lg.seal(lg.insert(l))
	case known[i].isOlderThan(&l):
		known[i].Loss, known[i].unnoted = l, known[i].unnoted && l.IsOpen()
		lg.seal(known[i])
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

// makeRoom drops ended losses from the share of l, the oldest first. If l has ended itself, it drops only older ones.
func (lg *Ledger) makeRoom(l *Loss, sizeBytes int) bool {
	share, maxBytes := lg.shareOf(l)
	if fits := share.sizeBytes+sizeBytes <= maxBytes; fits || share.allOpen {
		return fits
	}
	var ended []*ledgerEntry
	for _, entries := range lg.byGroup {
		for _, e := range entries {
			if e.share == share && !e.IsOpen() && !e.unnoted && (l.IsOpen() || e.EndedMs < l.EndedMs) {
				ended = append(ended, e)
			}
		}
	}
	share.allOpen = len(ended) == 0 && l.IsOpen()
	slices.SortFunc(ended, func(a, b *ledgerEntry) int {
		return cmp.Or(cmp.Compare(a.EndedMs, b.EndedMs), cmp.Compare(a.sum, b.sum))
	})
	for ; len(ended) > 0 && share.sizeBytes+sizeBytes > maxBytes; ended = ended[1:] {
		lg.remove(ended[0])
	}
	return share.sizeBytes+sizeBytes <= maxBytes
}

func (lg *Ledger) remove(e *ledgerEntry) {
	lg.charge(e, 0)
	lg.byGroup[e.Group] = slices.DeleteFunc(lg.byGroup[e.Group], func(o *ledgerEntry) bool { return o == e })
	if len(lg.byGroup[e.Group]) == 0 {
		delete(lg.byGroup, e.Group)
	}
}

// claim records lost records, unless a loss that has ended covers them. It returns false if there is no room. of names
// the loss, and its StartedMs is now. claim.AtMs is the time of the evidence, so a group that was deleted and created
// again starts with a clean slate.
func (lg *Ledger) claim(of Loss, claim Range) bool {
	claim.Count = min(claim.Count, claim.To-claim.From, maxLostCount)
	var into *ledgerEntry
	for e := range lg.inTopic(&of) {
		switch {
		case e.Kind == of.Kind && e.Outcome == of.Outcome:
			into = cmp.Or(into, e)
		case e.Kind != of.Kind && of.Kind != finding.RecordsPossiblyLost:
		case e.IsOpen(), e.Outcome == Acknowledged, e.Outcome == NoData, e.Outcome == Lapsed, claim.AtMs <= e.EndedMs:
			claim = e.excuse(claim)
		}
	}
	if claim.isEmpty() || claim.From < 0 {
		return true
	}
	growth := lostRangeBytes
	if into == nil {
		growth += lossBytes + len(of.Group)
	} else if !into.IsOpen() || slices.ContainsFunc(into.Ranges, func(r Range) bool { return r.overlaps(&claim) }) {
		growth = 0
	}
	if of.Ranges = []Range{claim}; growth > 0 && !lg.makeRoom(&of, growth) {
		return false
	}
	if of.Ranges = nil; into == nil {
		into = lg.insert(of)
	}
	claim.AtMs = of.StartedMs
	if into.add(claim) {
		into.changed, into.unnoted = true, into.IsOpen()
	}
	into.changed, into.Idle = into.changed || into.Idle != of.Idle, of.Idle
	lg.charge(into, into.sizeBytes+growth)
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
	if lg.makeRoom(&of, lossBytes) {
		lg.insert(of).changed = true
	}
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
func (lg *Ledger) wantsSummary(of *Loss, fetchedLately bool) bool {
	maxBytes := idleBytes / 4
	if fetchedLately {
		maxBytes *= 3
	}
	hasOffsets := func(l *Loss) bool {
		return l.Kind == finding.RecordsExpired && slices.ContainsFunc(l.Ranges, func(r Range) bool { return r.Partition != AllPartitions })
	}
	isExpiry := func(l *Loss) bool { return l.Kind == finding.RecordsExpired }
	return (lg.idle.sizeBytes > maxBytes || lg.has(of, isExpiry) && !fetchedLately) && !lg.has(of, hasOffsets)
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

// End ends each open loss for which outcome returns one.
func (lg *Ledger) End(nowMs int64, outcome func(*Loss) string) {
	for _, e := range lg.entries() {
		if !e.IsOpen() {
			continue
		}
		if e.Outcome = outcome(&e.Loss); !e.IsOpen() {
			e.EndedMs, e.unnoted = max(nowMs, e.StartedMs), true
			lg.seal(e)
		}
	}
}

// Changes returns the JSON of the losses that have changed since the last call, and the events for the history. A loss
// that keeps growing gets its event again, at intervals that grow with its age.
func (lg *Ledger) Changes(nowMs int64) (changed [][]byte, events []history.Event) {
	lg.active.allOpen, lg.idle.allOpen, lg.summaries.allOpen = false, false, false
	sizeBytes := 0
	for _, e := range lg.entries() {
		if e.changed {
			e.ChangedMs = max(nowMs, e.ChangedMs+1)
			if e.IsOpen() && e.Count() == 0 {
				e.Outcome, e.EndedMs, e.unnoted = Reprocessed, nowMs, true
			}
			lg.seal(e)
		}
		if e.unnoted && (!e.IsOpen() || nowMs-e.notedMs >= min((nowMs-e.StartedMs)/4, maxNotePauseMs)) {
			e.unnoted, e.notedMs = false, nowMs
			events = append(events, e.Event())
		}
		switch {
		case !e.IsOpen() && nowMs-max(e.EndedMs, e.ChangedMs) > keepEndedMs:
			lg.remove(e)
		case e.unsaved && sizeBytes < maxChangeBytes:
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
		hasEvents := e.Outcome != NoData && e.Outcome != Unverified && e.share != &lg.summaries
		e.unnoted = e.unnoted || hasEvents && (e.IsOpen() || e.EndedMs >= sinceMs)
	}
}

// Resave makes Changes return every loss again. It returns their size.
func (lg *Ledger) Resave() (sizeBytes int) {
	for _, e := range lg.entries() {
		e.unsaved = true
	}
	return lg.active.sizeBytes + lg.idle.sizeBytes + lg.summaries.sizeBytes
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
