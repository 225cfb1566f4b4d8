package watch

import (
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// Lines returns the lines of the group, as "tidemark lines" shows them, at the time of the
// snapshot.
func (g *Group) Lines(at time.Time) []line.Line {
	read := map[string]bool{}       // topics of which a member has a partition
	moved := map[string]time.Time{} // when each member last committed something new
	for _, p := range g.Parts {
		read[p.Topic] = read[p.Topic] || p.Owner != ""
		for _, at := range []time.Time{p.Progress, p.Since} {
			if at.After(moved[p.Owner]) {
				moved[p.Owner] = at
			}
		}
	}
	anything := g.Members > 0 && g.State == "Stable"
	lines := make([]line.Line, len(g.Parts))
	for i := range g.Parts {
		r := g.Parts[i].reading()
		r.Group, r.State, r.Left = g.Name, g.State, anything && !read[r.Topic]
		if at := moved[g.Parts[i].Owner]; r.Owner != "" && !at.IsZero() {
			r.OwnerMovedMs = boundary.At(at.UnixMilli())
		}
		lines[i] = line.Judge(r, line.Options{NowMs: at.UnixMilli()})
	}
	return lines
}

// known returns an offset that may be absent.
func known(n int64) line.Offset {
	if n < 0 {
		return line.Offset{}
	}
	return boundary.At(n)
}

func (p *Part) reading() line.Reading {
	r := line.Reading{
		Topic: p.Topic, Partition: p.Partition, Owner: p.Owner, Beacon: p.Beacon, OnlyMarkers: p.OnlyMarkers,
		LogStart: known(p.Start), LastStable: known(p.Stable), HighWatermark: known(p.End), Committed: known(p.Committed), NoCommit: p.Committed < 0,
		Pace: &line.Pace{CommittedPerSec: p.Done, AppendedPerSec: p.Incoming, Rated: p.Done+p.Incoming > 0},
	}
	if p.Behind() > 0 {
		r.Pace.StillSinceMs = boundary.At(p.Moved.UnixMilli())
	}
	if !p.Since.IsZero() {
		r.CommittedSinceMs = boundary.At(p.Since.UnixMilli())
	}
	if !p.Oldest.IsZero() {
		r.UncommittedMs = boundary.At(p.Oldest.UnixMilli())
	}
	if p.End < 0 {
		r.Problems = []string{"the bounds of the log could not be read"}
	}
	return r
}

// summarize sets the summary.
func (g *Group) summarize(at time.Time) {
	g.Summary = line.Summarize(g.Lines(at))
	if g.Err != "" {
		g.Summary = line.Summary{Level: line.Warning, Text: g.Err}
	}
	// A group without members is probably not used any more, so what retention did to it is
	// no alarm. But "nobody is reading" stays a warning: a consumer that hangs loses its membership.
	if g.Members == 0 && g.Summary.Level == line.Bad {
		g.Summary.Level = min(g.Summary.Level, line.Note)
	}
}

// Left returns how long the group needs to reach the end at its present pace. ok is false
// if the group is not catching up.
func (g *Group) Left() (d time.Duration, ok bool) {
	gain := g.Done - g.Incoming
	if g.Behind == 0 || gain <= g.Incoming/50 {
		return 0, false
	}
	return time.Duration(float64(g.Behind) / gain * float64(time.Second)), true
}

// Summary tells how the partitions of a topic are doing.
func (t *Topic) Summary() line.Summary {
	none, behind := 0, 0
	for i := range t.Partitions {
		switch p := &t.Partitions[i]; {
		case p.Leader < 0:
			none++
		case !p.Healthy():
			behind++
		}
	}
	switch {
	case t.Err != "":
		return line.Summary{Level: line.Bad, Text: "could not be read: " + t.Err}
	case none > 0:
		return line.Summary{Level: line.Bad, Text: fmt.Sprintf("%d of %s without a leader: nobody can read or write there", none, words.Of(len(t.Partitions), "partition"))}
	case behind > 0:
		return line.Summary{Level: line.Warning, Text: fmt.Sprintf("%d of %s not fully replicated", behind, words.Of(len(t.Partitions), "partition"))}
	}
	return line.Summary{Level: line.Good, Text: "healthy"}
}
