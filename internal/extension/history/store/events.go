package store

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/history"
)

// eventShelf is a shelf with the kinds of event that it takes.
type eventShelf struct {
	Shelf
	kinds []history.Kind
}

// eventShelves keeps what comes in storms apart from what is rare. Among events of one millisecond, an answer has them
// in this order. The last shelf also takes the kinds that none names.
var eventShelves = []eventShelf{
	{Shelf{Name: "nodes", MaxBytes: 1 << 20}, []history.Kind{history.Started, history.Stopped, history.Crashed, history.Paused, history.Fenced, history.Unfenced}},
	{Shelf{Name: "changes", MaxBytes: 4 << 20}, []history.Kind{
		history.TopicCreated, history.TopicGrown, history.TopicDeleted, history.SettingsChanged,
		history.StaticSettingsChanged, history.VersionChanged, history.FeaturesChanged, history.QuotaChanged, history.AlertLimitChanged,
	}},
	{Shelf{Name: "leaders", MaxBytes: 16 << 20}, []history.Kind{history.LeadersChanged, history.ISRShrank, history.ISRGrew, history.Reassigned, history.Truncated}},
	{Shelf{Name: "losses", MaxBytes: 12 << 20, Durable: true}, history.LossKinds()},
	{Shelf{Name: "groups", MaxBytes: 8 << 20}, []history.Kind{history.Rebalanced, history.GroupDeleted}},
	{Shelf{Name: "findings", MaxBytes: 8 << 20}, []history.Kind{history.FindingStarted, history.FindingEnded}},
	{Shelf{Name: "acts", MaxBytes: 4 << 20}, []history.Kind{history.Unasked, history.RecordsDeleted, history.OffsetsReset, history.Held, history.Released}},
}

func (sh eventShelf) takes(kind history.Kind) bool { return slices.Contains(sh.kinds, kind) }

func shelfFor(kind history.Kind) Shelf {
	for _, sh := range eventShelves {
		if sh.takes(kind) {
			return sh.Shelf
		}
	}
	return eventShelves[len(eventShelves)-1].Shelf
}

// Note adds an event. A nil Store forgets it.
func (s *Store) Note(e history.Event) {
	if s == nil {
		return
	}
	for _, part := range e.Parts() {
		payload, _ := json.Marshal(part) // it has only strings and integers
		s.Append(shelfFor(e.Kind), e.AtMs+e.TookMs, payload)
	}
}

// NoteGap says that events of any kind may be missing between the last one and atMs.
func (s *Store) NoteGap(atMs int64) {
	for _, sh := range eventShelves {
		s.Append(sh.Shelf, atMs, nil)
	}
}

// Events returns an answer with NowMs, SinceMs, and the events that q asks for with their gaps. Of each shelf it has the
// newest, up to answerBytes. Damage at the end of a shelf becomes a gap that ends now.
func (s *Store) Events(q *history.Query, nowMs int64) history.Answer {
	a := history.Answer{NowMs: nowMs, SinceMs: s.sinceMs(nowMs)}
	for _, sh := range eventShelves {
		if !q.Events || len(q.Kinds) > 0 && !slices.ContainsFunc(q.Kinds, func(k history.Kind) bool { return shelfFor(k) == sh.Shelf }) {
			continue
		}
		events, gaps := s.selected(sh.Shelf, q)
		a.Events = append(a.Events, events...)
		for _, gap := range gaps {
			if gap.ToMs == math.MaxInt64 && s.isLoaded() { // a quiet shelf would have that gap until its next event
				s.Append(sh.Shelf, nowMs, nil)
			}
			gap.FromMs = max(gap.FromMs, a.SinceMs)
			gap.ToMs = min(gap.ToMs, nowMs)
			if q.Covers(gap.FromMs, gap.ToMs) {
				a.Gaps = append(a.Gaps, gap)
			}
		}
	}
	return a
}

// OpenFindings returns the start of each finding that has no end, the oldest first. It leaves out the losses of groups,
// which the ledger follows.
func (s *Store) OpenFindings() []history.Event {
	var starts []history.Event
	ended := map[string]bool{}
	s.Scan(shelfFor(history.FindingStarted), func(_ int64, payload []byte) bool {
		var e history.Event
		switch {
		case json.Unmarshal(payload, &e) != nil || e.Finding == nil:
		case e.Kind == history.FindingEnded:
			ended[e.Key] = true
		case e.Group == "" || e.Finding.Kind == finding.GroupLate:
			starts = append(starts, e)
		}
		return true
	})
	return history.Merge(slices.DeleteFunc(starts, func(e history.Event) bool { return ended[e.Key] }))
}

// sinceMs returns the time of the oldest event.
func (s *Store) sinceMs(nowMs int64) int64 {
	sinceMs := nowMs
	for _, sh := range eventShelves {
		s.Scan(sh.Shelf, func(atMs int64, _ []byte) bool {
			sinceMs = min(sinceMs, atMs)
			return false
		})
	}
	return sinceMs
}

// answerBytes limits an answer's events from one shelf. Brief leader changes are under half their stored size even when
// all partitions go offline, so a brief answer has room for that whole shelf.
func answerBytes(of Shelf, q *history.Query) int64 {
	if q.Brief && of == shelfFor(history.LeadersChanged) {
		return of.MaxBytes / 2
	}
	return of.fileBytes()
}

func (s *Store) selected(of Shelf, q *history.Query) (events []history.Event, gaps []history.Gap) {
	var sizes []int64 // of events
	var total, cutMs int64
	group, _ := json.Marshal(q.Group) // it is a string
	anyTime := q.AllFindings && of == shelfFor(history.FindingStarted)
	gaps = s.Scan(of, func(endMs int64, payload []byte) bool {
		var whole history.Event
		otherGroup := q.Group != "" && bytes.Contains(payload, []byte(`,"group":`)) && !bytes.Contains(payload, group)
		if endMs < q.FromMs && !anyTime || otherGroup || json.Unmarshal(payload, &whole) != nil {
			return true
		}
		e, ok := q.Select(whole)
		if !ok {
			return true
		}
		if q.Brief || len(q.Topics)+len(q.GroupTopics) > 0 {
			payload, _ = json.Marshal(e) // it has only strings and integers
		}
		size := int64(len(payload))
		events = append(events, e)
		sizes = append(sizes, size)
		for total += size; total > answerBytes(of, q); {
			cutMs = max(cutMs, events[0].AtMs)
			total -= sizes[0]
			events[0] = history.Event{}
			events, sizes = events[1:], sizes[1:]
		}
		return true
	})
	if cutMs > 0 {
		gaps = append(gaps, history.Gap{FromMs: q.FromMs, ToMs: cutMs, Of: of.Name, Why: whyTooMany})
	}
	return events, gaps
}
