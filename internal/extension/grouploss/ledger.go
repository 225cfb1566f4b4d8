package grouploss

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
)

// share is the part of a ledger that an entry counts against.
type share int

// The open findings of active groups, those of idle ones, the endings, and the notes.
const activeShare, idleShare, endedShare, noteShare share = 0, 1, 2, 3

// shareBytes limits each share to many thousand entries. A claim that finds no room is a blind spot, and the oldest
// endings and notes make room for new ones.
var shareBytes = [...]int{4 << 20, 6 << 20, 10 << 20, 2 << 20}

// entryBytes estimates the JSON of an entry without its names.
const entryBytes = 250

// subject names a group in a topic.
type subject struct {
	Group   string `json:"group"`
	Topic   string `json:"topic"`
	TopicID string `json:"topic_id,omitempty"`
}

// entry is one range of a Loss, and the value of a record in Topic. The entries of a loss have the same StartedMs.
type entry struct {
	Kind finding.Kind `json:"kind"`
	subject
	StartedMs int64  `json:"started_ms"`
	EndedMs   int64  `json:"ended_ms,omitempty"`
	Outcome   string `json:"outcome,omitempty"`
	Idle      bool   `json:"idle,omitempty"`
	Range
}

func (e *entry) isOpen() bool   { return e.Outcome == "" }
func (e *entry) isEnding() bool { return !e.isOpen() && !isNote(e.Outcome) }
func (e *entry) sizeBytes() int { return entryBytes + len(e.Group) + len(e.Topic) }

func (e *entry) isExpiry() bool {
	return e.Kind == finding.RecordsExpired && e.Outcome != NoData || e.Doubt == DeletedUncommitted
}

func (e *entry) share() share {
	switch {
	case isNote(e.Outcome):
		return noteShare
	case !e.isOpen():
		return endedShare
	case e.Idle:
		return idleShare
	}
	return activeShare
}

// isExplainedBy reports whether another entry accounts for the records at either end of an open one.
func (e *entry) isExplainedBy(other *entry) bool {
	switch isInside := e.From < other.From && other.To < e.To; {
	case !e.overlaps(other.Range) || isInside || other.Outcome == Unverified:
		return false
	case e.GivenUp: // a record can be given up again in a replay
		return other.isEnding() && other.GivenUp && (other.GivenUpMs == 0 || !e.isGivenUpAfter(&other.Range))
	case other.Outcome == Reset: // a reporter cannot tell a reset from a loss, but the brokers can
		return e.Kind == finding.RecordsUnfinished || e.Doubt == ConsumerGone || e.Doubt == Seek
	case other.Kind == e.Kind: // what has ended stays ended
		return !other.isOpen()
	}
	return e.Kind == finding.RecordsPossiblyLost // any finding goes before a doubt
}

// Ledger has the losses of a cluster: what Replay has read from Topic, and the changes that are Unsaved. The zero value
// is empty.
type Ledger struct {
	entries   map[string]map[string]entry // by group and name
	sizeBytes [len(shareBytes)]int
	// unsaved has the values that Topic lacks, by key. A nil value is a tombstone.
	unsaved map[string][]byte
	// listed has what the entries added up to at the last call of Changes, by group.
	listed []*listedLoss
	// stale has the groups whose entries have changed since then. The value is true if this ledger has changed them.
	stale map[string]bool
}

// find returns copies of the entries that match, in order.
func (lg *Ledger) find(of subject, matches func(*entry) bool) (found []entry) {
	var e entry // it escapes, so there is only one
	for _, e = range lg.entries[of.Group] {
		if e.subject == of && matches(&e) {
			found = append(found, e)
		}
	}
	slices.SortFunc(found, compareEntries)
	return found
}

func compareEntries(a, b entry) int {
	if order := cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.From, b.From)); order != 0 {
		return order
	}
	return cmp.Compare(a.name(), b.name())
}

func (lg *Ledger) has(of subject, matches func(*entry) bool) bool { return lg.find(of, matches) != nil }

func (lg *Ledger) drop(of subject, matches func(*entry) bool) { lg.remove(lg.find(of, matches)...) }

// explains reports whether the ledger knows why a group has passed some offsets.
func (lg *Ledger) explains(of subject, r Range) bool {
	return lg.has(of, func(e *entry) bool { return e.Outcome != Unverified && e.overlaps(r) })
}

// unexplained returns what other entries leave of an open one, and the outcome that it gets if that is nothing.
func (lg *Ledger) unexplained(e entry) (_ entry, outcome string) {
	for e.isValid() {
		others := lg.find(e.subject, e.isExplainedBy)
		if others == nil {
			break
		}
		if e.cut(&others[0].Range); isNote(others[0].Outcome) {
			outcome = Expected
		} else {
			outcome = cmp.Or(others[0].Outcome, Confirmed)
		}
	}
	return e, outcome
}

// merged returns what an open entry adds to the ledger, and the entries that it replaces. Entries of one kind that
// overlap are views of the same records, so their counts do not add up.
func (lg *Ledger) merged(e entry) (_ entry, same []entry, isNews bool) {
	e, _ = lg.unexplained(e)
	same = lg.find(e.subject, func(o *entry) bool {
		return o.isOpen() && o.Kind == e.Kind && o.GivenUp == e.GivenUp && o.overlaps(e.Range)
	})
	if !e.isValid() || same == nil {
		return e, nil, e.isValid()
	}
	all := same[0]
	for _, o := range slices.Concat(same[1:], []entry{e}) {
		all.merge(o.Range)
	}
	if e.Kind == finding.RecordsSkipped || e.isGivenUpAfter(&all.Range) { // a replay has lost them again
		all.Rewound, all.GivenUpMs = e.Rewound, e.GivenUpMs
	}
	return all, same, len(same) > 1 || all != same[0]
}

// coalesce merges the open entries of one kind that overlap. They come from coordinators that found the same records
// before they had read each other's findings. Only the group's coordinator calls it, because another broker could
// overwrite a range that has grown since it last read Topic.
func (lg *Ledger) coalesce(of subject) {
	type class struct {
		kind    finding.Kind
		givenUp bool
	}
	last := map[class]entry{}
	for _, e := range lg.find(of, (*entry).isOpen) {
		key := class{e.Kind, e.GivenUp}
		if earlier := last[key]; earlier.overlaps(e.Range) {
			both := earlier
			both.merge(e.Range)
			both.Rewound, both.GivenUpMs = earlier.Rewound && e.Rewound, max(earlier.GivenUpMs, e.GivenUpMs)
			lg.put(both, earlier, e)
			e = both
		}
		last[key] = e
	}
}

// claim records lost records, unless other entries explain them. It returns false if there is no room. The open
// entries must be coalesced, or joining two of them would count records twice.
func (lg *Ledger) claim(now Now, e entry) bool {
	isSibling := func(o *entry) bool { return o.isOpen() && o.Kind == e.Kind && o.Partition == e.Partition }
	if e.Count = min(e.Count, e.To-e.From, maxLostCount); e.Partition != AllPartitions { // offsets replace a summary
		lg.drop(e.subject, func(o *entry) bool { return o.isOpen() && o.Kind == e.Kind && o.Partition == AllPartitions })
	}
	e, same, isNews := lg.merged(e)
	switch {
	case !isNews:
		return true
	case same == nil && lg.sizeBytes[e.share()]+e.sizeBytes() > shareBytes[e.share()], len(lg.unsaved) >= maxUnsaved:
		return false
	case same == nil:
		e.StartedMs = lg.startOf(now, &e)
	case e.Partition == AllPartitions && e.Count < 2*same[0].Count: // thousands of summaries must change rarely
		if e = same[0]; e.Bound != Exact {
			return true
		}
		e.Bound = AtLeast
	}
	e.AtMs = now.WallMs
	lg.put(e, same...)
	if open := lg.find(e.subject, isSibling); len(open) > maxRangesPerPartition { // the newest can still grow
		open[0].join(open[1].Range)
		lg.put(open[0], open[1])
	}
	return true
}

// startOf returns the StartedMs of the loss that a new entry joins, or else one that no loss of the group has.
func (lg *Ledger) startOf(now Now, e *entry) int64 {
	ranges := map[int64]int{}
	known := lg.find(e.subject, func(o *entry) bool { return o.Kind == e.Kind })
	for _, o := range known {
		ranges[o.StartedMs]++
	}
	for _, o := range known {
		if o.Outcome == e.Outcome && o.Cause == e.Cause && ranges[o.StartedMs] < maxRanges {
			return o.StartedMs
		}
	}
	for ranges[now.WallMs] > 0 {
		now.WallMs++
	}
	return now.WallMs
}

// note stores evidence that is no finding. Storing a blind spot again prolongs it.
func (lg *Ledger) note(now Now, of subject, outcome string, r Range) {
	r.Count, r.AtMs = min(r.Count, maxLostCount), now.WallMs
	e := entry{Kind: finding.RecordsPossiblyLost, subject: of, EndedMs: now.WallMs, Outcome: outcome, Range: r}
	if outcome == NoData {
		e.Kind = finding.RecordsExpired
	}
	isSame := func(o *entry) bool { return o.Outcome == outcome && o.Partition == r.Partition && o.covers(&r) }
	if e.isValid() && len(lg.unsaved) < maxUnsaved && (outcome == Unverified || !lg.has(of, isSame)) {
		e.StartedMs = lg.startOf(now, &e)
		lg.put(e)
	}
}

// end ends open entries, and deletes notes.
func (lg *Ledger) end(now Now, outcome string, entries ...entry) {
	for _, e := range entries {
		if e.isOpen() {
			e.Outcome, e.EndedMs = outcome, max(now.WallMs, e.StartedMs)
			lg.put(e)
		} else {
			lg.remove(e)
		}
	}
}

// Import takes in losses as brokers list them, or as any release has stored them. They keep their ids. It is
// idempotent: endings win, and ranges that overlap count once, in the earlier loss.
func (lg *Ledger) Import(losses []Loss) {
	var open []entry
	for _, l := range slices.SortedStableFunc(slices.Values(losses), func(a, b Loss) int { return cmp.Compare(a.StartedMs, b.StartedMs) }) {
		for _, r := range l.Ranges {
			e := entry{l.Kind, subject{l.Group, l.Topic, l.TopicID}, l.StartedMs, l.EndedMs, l.Outcome, l.Idle, r}
			if e.Done = false; r.Done && l.Outcome != Confirmed {
				e.Outcome, e.EndedMs = Reprocessed, cmp.Or(l.EndedMs, l.ChangedMs)
			}
			if known := lg.entries[e.Group][e.name()]; e.isOpen() {
				open = append(open, e)
			} else if known.isOpen() || known.To < e.To {
				lg.put(e)
			}
		}
	}
	for _, e := range open {
		if e, same, isNews := lg.merged(e); isNews {
			lg.put(e, same...)
		}
	}
}
