package lossoracle

import (
	"slices"
	"strings"
)

// Lag is the output of "tidemark lag".
type Lag struct{ Groups []Group }

// Group is one group of Lag.
type Group struct {
	Group, Status string
	Lag           int64
	Findings      []struct {
		Kind  string
		Count int64
	}
	Lines    []Line
	Coverage struct {
		BlindSpots []struct{ Cause string } `json:"blind_spots"`
	}
}

// Line is one partition of a group.
type Line struct {
	Partition    int32
	Losses       []Loss
	PossiblyLost []Loss `json:"possibly_lost"`
}

// Loss is Count records among the offsets [From, To).
type Loss struct {
	Kind            string
	From, To, Count int64
	// Bound says whether Count is exact. An unmarked count is taken as exact.
	Bound string
	// Doubt says why the records are only possibly lost.
	Doubt string
}

const (
	atLeast = "at_least"
	atMost  = "at_most"
)

// IsBound reports whether the count is marked as inexact.
func (l Loss) IsBound() bool { return l.Bound == atLeast || l.Bound == atMost }

// First returns the line of partition 0, which is the one that a Ledger describes.
func (g Group) First() Line {
	if i := slices.IndexFunc(g.Lines, func(l Line) bool { return l.Partition == 0 }); i >= 0 {
		return g.Lines[i]
	}
	return Line{}
}

// NotCovered returns the causes of the group's blind spots, or "" if it is covered.
func (g Group) NotCovered() string {
	var causes []string
	for _, spot := range g.Coverage.BlindSpots {
		causes = append(causes, spot.Cause)
	}
	return strings.Join(causes, ", ")
}

// Why is the output of "tidemark why".
type Why struct {
	Status string
	Line   Line
}

// History is the output of "tidemark history".
type History struct{ Entries []Entry }

// Entry is an incident, or a part of one.
type Entry struct {
	Ongoing  bool
	Findings []string
	Details  []Entry
}

// IsLoss reports whether a kind of finding means that records are lost for certain.
func IsLoss(kind string) bool {
	return kind == "records_expired" || kind == "records_skipped" || kind == "records_unfinished"
}

// openLosses returns the sorted kinds of the losses that have not ended.
func openLosses(entries []Entry) (kinds []string) {
	for _, e := range entries {
		kinds = append(kinds, openLosses(e.Details)...)
		for _, kind := range e.Findings {
			if e.Ongoing && IsLoss(kind) {
				kinds = append(kinds, kind)
			}
		}
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// Counts are lost records by kind.
type Counts map[string]int64

// CountsOf adds up losses.
func CountsOf(losses []Loss) Counts {
	all := Counts{}
	for _, loss := range losses {
		all[loss.Kind] += loss.Count
	}
	return all
}
