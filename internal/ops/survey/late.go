package survey

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/extension/grouphealth"
	"github.com/tidemark-io/tidemark/internal/extension/series"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/historyclient"
	"github.com/tidemark-io/tidemark/internal/ops/survey/expect"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

const (
	// askAgainMs is the time between two questions to the nodes about a group.
	askAgainMs = 30_000
	// nodeIntervalMs is the usual time between a node's samples. A record may arrive that long before the node sees it.
	nodeIntervalMs = 5000
)

// follower applies the rule on late groups to one group. It has the view's own watch, and on Tidemark the state of the
// coordinator's, which is all that a single reading has.
type follower struct {
	watch grouphealth.Watch
	// node is the newest state that a node has sent, at askedMs. It is nil if there is none.
	node      *grouphealth.Standing
	nodeBasis grouphealth.Basis
	askedMs   int64
	seenMs    int64 // of the last reading
	// lateAhead is true if the group was COMMIT-AHEAD when it was last late.
	lateAhead bool
}

type followers struct {
	mu sync.Mutex
	of map[string]*follower
}

// get needs mu.
func (fs *followers) get(group string) *follower {
	if fs.of == nil || fs.of[group] == nil && len(fs.of) >= maxKnown {
		fs.of = map[string]*follower{}
	}
	if fs.of[group] == nil {
		fs.of[group] = &follower{}
	}
	return fs.of[group]
}

// hear takes the state of a node's watch. A former coordinator still knows the group's usual peak.
func (f *follower) hear(s *grouphealth.Standing) {
	f.nodeBasis = f.nodeBasis.With(s.Basis)
	if f.node == nil || s.AgeMs < f.node.AgeMs {
		f.node = s
	}
}

// askNodes gets the coordinators' view of the groups for which that is due. Apache Kafka has none.
func (s *Surveyor) askNodes(ctx context.Context, groups []Group, nowMs int64) {
	var due []string
	s.followers.mu.Lock()
	for i := range groups {
		g := &groups[i]
		if len(g.Readings) > 0 && g.Readings[0].Queue == nil && nowMs-s.followers.get(g.Name).askedMs >= askAgainMs {
			due = append(due, g.Name)
		}
	}
	s.followers.mu.Unlock()
	if len(due) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(s.timeout/3, dateTimeout))
	defer cancel()
	// A node of an older release looks for points, and finds none that are so new.
	answer, _ := historyclient.Nodes(s.from).Series(ctx, series.Question{Groups: due, Standing: true, FromMs: math.MaxInt64 - 1})
	list, _ := cover.Seen(answer)
	s.followers.mu.Lock()
	defer s.followers.mu.Unlock()
	for _, name := range due {
		f := s.followers.get(name)
		f.askedMs, f.node = nowMs, nil
	}
	for _, one := range list {
		if f := s.followers.of[one.Group]; f != nil && one.Standing != nil {
			if f.node == nil {
				f.nodeBasis = grouphealth.Basis{}
			}
			f.hear(one.Standing)
		}
	}
}

// judgeLateness judges the lines of groups again, now as parts of their groups. readings and lines are those of all groups.
func (s *Surveyor) judgeLateness(ctx context.Context, groups []Group, readings []line.Reading, lines []line.Line, o line.Options) {
	stated, err := s.expectations(ctx, slices.ContainsFunc(lines, func(l line.Line) bool { return l.InDoubt() }))
	s.askNodes(ctx, groups, o.NowMs)
	s.addPollIntervals(ctx, readings, lines, o.NowMs)
	s.followers.mu.Lock()
	defer s.followers.mu.Unlock()
	at := 0
	for i := range groups {
		g := &groups[i]
		end := at + len(g.Readings)
		s.followers.get(g.Name).judge(g, readings[at:end], lines[at:end], stated.Of(g.Name), o)
		at = end
	}
	for i := range lines {
		if err != nil && lines[i].Verdict.NeedsAttention() {
			lines[i].Problems = append(lines[i].Problems, "what "+expect.Topic+" says of the group: "+err.Error())
		}
	}
}

// judge takes a reading of the group into account, and sets its lines and its pace.
func (f *follower) judge(g *Group, readings []line.Reading, lines []line.Line, stated grouphealth.Expectation, o line.Options) {
	if everyMs := o.RunsEveryMs(g.Name); everyMs > 0 {
		stated.RunsEveryMs, stated.MaxDelayMs = everyMs, 0
	}
	sample := f.sample(g, readings, lines, o)
	if len(readings) > 0 && o.NowMs >= f.seenMs { // otherwise a reading that began later has ended first
		f.seenMs = o.NowMs
		f.watch.Observe(sample, o.Limits(f.basis(readings), stated).LeastMs(), PaceTime(o).Milliseconds())
	}
	limits := o.Limits(f.basis(readings), stated)
	trend, rates := f.trend(limits, o)
	byTopic := ratesByTopic(readings, rates)
	for i := range readings {
		r := &readings[i]
		r.Limits, r.Trend, r.Rates = limits, trend, byTopic[r.Topic]
		lines[i] = line.Judge(*r, o)
	}
	g.pace = pace{limitMs: limits.LeastMs(), trend: trend, rates: rates, measuredMs: sample.MeasuredMs, stated: stated}
	if f.node != nil {
		g.pace.measuredMs = max(sample.MeasuredMs, min(sample.DelayMs, f.node.DelayMs))
	}
}

// basis combines what the view and the nodes have learned. A group that never commits has only its fetches as a history.
func (f *follower) basis(readings []line.Reading) grouphealth.Basis {
	fetched := slices.ContainsFunc(readings, func(r line.Reading) bool {
		return r.Fetches != nil && r.Fetches.ReadingMs-max(r.Fetches.IdleMs, r.Fetches.RepeatedMs) >= grouphealth.MatureMs
	})
	commits := slices.ContainsFunc(readings, func(r line.Reading) bool { return !r.NeverCommitted })
	return f.watch.Basis().With(f.nodeBasis).With(grouphealth.Basis{Usable: fetched && !commits})
}

// sample adds up the partitions. The coordinator's delay bounds that of each, whatever its record's timestamp says.
func (f *follower) sample(g *Group, readings []line.Reading, lines []line.Line, o line.Options) grouphealth.Sample {
	members, _ := g.Members.Get()
	sample := grouphealth.Sample{AtMs: o.NowMs, Members: members}
	for i := range readings {
		r, l := &readings[i], &lines[i]
		waiting, _ := l.Waiting().Get()
		if n := f.node; n != nil && !r.NoCommit && waiting > 1 { // a node takes a single offset for a marker
			atMostMs := n.DelayMs + n.AgeMs + nodeIntervalMs + o.NowMs - f.askedMs
			r.NodeStep = &grouphealth.Step{DelayMs: n.DelayMs, AtMostMs: atMostMs, Unbounded: n.Unbounded}
			*l = line.Judge(*r, o)
		}
		var step grouphealth.Step
		if r.Step != nil {
			step = *r.Step
		}
		delayMs, _ := l.DelayMs.Get()
		if waiting == 0 || r.Queue != nil && r.Queue.Rests() {
			step = grouphealth.Step{Produced: step.Produced, Committed: step.Committed, BeforeMs: step.BeforeMs}
		}
		if l.InFlight != nil && l.InFlight.Oldest.Present() {
			step.DelayMs = max(step.DelayMs, l.InFlight.OldestMs)
		}
		if r.NoCommit && r.Fetches != nil { // the leader has measured it
			step.DelayMs = max(step.DelayMs, delayMs)
		}
		if openMs, _ := l.UnstableMs.Get(); l.BehindTransaction(o) { // long transactions are learned like rare commits
			step.DelayMs = max(step.DelayMs, openMs)
		}
		sample.Add(step, delayMs)
	}
	return sample
}

// trend prefers the coordinator's measurement until the view's own covers a whole window.
func (f *follower) trend(limits line.Limits, o line.Options) (grouphealth.Trend, *grouphealth.Rates) {
	own := f.watch.Standing(o.NowMs)
	young := own.WatchedMs < grouphealth.WindowMs(limits.LeastMs(), PaceTime(o).Milliseconds())
	if n := f.node; young && n != nil && n.Trend != grouphealth.TrendUnknown && n.AgeMs <= askAgainMs {
		return n.Trend, n.Rates
	}
	return own.Trend, own.Rates
}

// ratesByTopic splits the rates of a group that reads several topics.
func ratesByTopic(readings []line.Reading, ofGroup *grouphealth.Rates) map[string]*grouphealth.Rates {
	byTopic := map[string]*grouphealth.Rates{}
	if len(readings) > 0 && !slices.ContainsFunc(readings, func(r line.Reading) bool { return r.Topic != readings[0].Topic }) {
		byTopic[readings[0].Topic] = ofGroup
		return byTopic
	}
	for i := range readings {
		r := &readings[i]
		if r.Pace == nil || !r.Pace.Rated {
			continue
		}
		if byTopic[r.Topic] == nil {
			byTopic[r.Topic] = &grouphealth.Rates{OverMs: r.Pace.OverMs}
		}
		byTopic[r.Topic].InPerSec += r.Pace.AppendedPerSec
		byTopic[r.Topic].CommittedPerSec += r.Pace.CommittedPerSec
	}
	return byTopic
}

// pace is what a follower has found about a group as a whole.
type pace struct {
	limitMs    int64
	measuredMs int64 // the delay that sampled offsets prove
	trend      grouphealth.Trend
	rates      *grouphealth.Rates
	stated     grouphealth.Expectation
}

// catchesUp reports whether the lag is falling now. The trend alone outlasts the commits, so that a pause raises no alert.
func (p *pace) catchesUp() bool {
	return p.trend == grouphealth.Falling && (p.rates == nil || p.rates.CommittedPerSec > 0)
}

// conclude lets the watch learn from a finished view, and gives the view its incident, its finding and its row.
func (f *follower) conclude(v *View) {
	cause := v.lateCause()
	// A group that could not be read has not recovered.
	unseen := cause == "" && !v.NoAlert && (v.Err != nil || slices.ContainsFunc(v.Lines, func(l line.Line) bool { return len(l.Gaps) > 0 }))
	if !unseen && v.AtMs >= f.seenMs {
		if len(v.Lines) == 0 {
			f.watch.Observe(grouphealth.Sample{AtMs: v.AtMs}, v.pace.limitMs, grouphealth.RatedMs)
		}
		f.watch.Conclude(grouphealth.Verdict{
			Late: cause != "", Cause: cause, LimitMs: v.pace.limitMs, Measured: v.pace.measuredMs >= v.pace.limitMs, Muted: v.NoAlert,
		})
	}
	if cause != "" {
		f.lateAhead = slices.ContainsFunc(v.Lines, func(l line.Line) bool { return l.Verdict.Has(line.CommitAhead) })
	}
	if incident, open := f.watch.Incident(); open && f.lateAhead {
		v.Incident = line.CommitAhead
	} else if open {
		v.Incident = line.Word(incident.Cause)
	}
	v.Findings = v.lossFindings()
	if cause != "" {
		v.Findings = append(v.Findings, v.lateFinding(cause))
	}
	v.Row = v.row()
}

// conclude finishes the views of a survey.
func (s *Surveyor) conclude(views []View) {
	s.followers.mu.Lock()
	defer s.followers.mu.Unlock()
	for i := range views {
		s.followers.get(views[i].Group).conclude(&views[i])
	}
}
