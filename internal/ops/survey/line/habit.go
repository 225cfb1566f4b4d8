package line

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/survey/habit"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Past is what is known about a group in a topic besides the present reading.
type Past struct {
	// RunsEveryMs is what the cluster stores about the group. A Schedule goes first.
	RunsEveryMs int64
	// Commits is the rhythm that the group has shown.
	Commits habit.Every
	// NeverCommitted is true if it has a commit in no partition of the topic.
	NeverCommitted bool
	// Rates is nil until they are measured. WatchedMs is for how long this view has measured them.
	Rates     *habit.Rates
	WatchedMs int64
}

func (l *Line) readPast(r Reading, o Options) {
	l.Rates = r.Rates
	if l.RunsEveryMs == 0 {
		l.RunsEveryMs = r.RunsEveryMs
	}
	if l.RunsEveryMs == 0 && !l.Stopped() {
		l.CommitsEveryMs = r.Commits.Ms()
	}
	l.Began = r.Began()
	l.Unrated = o.WantsRates && o.BehindMs > 0 && l.lacksRates(r, o)
}

// lacksRates reports whether members work on a backlog, and it is not known how fast.
func (l *Line) lacksRates(r Reading, o Options) bool {
	ageMs, _ := o.since(r.UncommittedMs).Get()
	unchangedMs, _ := o.since(r.CommittedSinceMs).Get()
	works := r.Queue == nil && l.Owner != "" && l.Committed.Present() && unchangedMs < noticedMs
	return l.Rates == nil && works && ageMs >= DefaultWorkingMs
}

// graceMs returns how much longer than others the records of this group may wait.
func (l *Line) graceMs() int64 { return l.RunsEveryMs + l.CommitsEveryMs*3/2 }

// Began returns where a consumer without a commit has begun to read, if it has skipped records. Those are not its own.
func (r *Reading) Began() Offset {
	if start, known := r.LogStart.Get(); known && r.NoCommit && r.Fetches != nil && r.Fetches.Began > start {
		return boundary.At(r.Fetches.Began)
	}
	return Offset{}
}

// readsWithoutCommits reports whether the consumer goes on reading a topic in which it has never committed, as a cache
// does. A group with a schedule is expected to commit.
func (l *Line) readsWithoutCommits(r Reading, o Options) bool {
	if !r.NeverCommitted || l.RunsEveryMs > 0 || l.Stopped() || l.read() == 0 {
		return false
	}
	if l.PositionSource == "beacon" {
		unreadMs, dated := l.UnreadAgeMs.Get()
		return l.Unread == boundary.At(0) || dated && unreadMs < o.StalledMs
	}
	return r.Fetches != nil && r.Fetches.IdleMs < o.StalledMs && r.Fetches.RepeatedMs < o.StalledMs
}

// The doubts about a consumer that reads without commits.
var (
	unprovenReader = cover.Gap{Cause: cover.NotRead, What: "whether the application takes its records",
		Why: "its client fetches, but it has never committed and has read for less than five minutes"}
	unratedReader = cover.Gap{Cause: cover.NotRead, What: "the pace", Why: "old records are not read yet, and the group has never committed"}
)

// DoubtsReader reports whether a gap only leaves open if a consumer without commits is well. Its offsets are all known.
func DoubtsReader(g cover.Gap) bool { return g == unprovenReader || g == unratedReader }

// judgeReader stands in for the rule on commits. A client reads ahead while its application hangs, so fetches prove
// something only once the member has outlasted max.poll.interval.ms.
func (l *Line) judgeReader(r Reading, o Options) {
	if l.PositionSource == "beacon" {
		return
	}
	stillMs, _ := l.StillMs.Get()
	readingMs := min(stillMs, r.Fetches.ReadingMs)
	unreadMs, _ := l.UnreadAgeMs.Get()
	switch {
	case readingMs < o.StalledMs:
	case readingMs < habit.ProvenMs:
		l.Gaps = append(l.Gaps, unprovenReader)
	case o.BehindMs > 0 && unreadMs >= o.BehindMs:
		l.Gaps = append(l.Gaps, unratedReader)
	}
}

// losesGround reports whether the lag of the topic has grown for long, and this partition has a share in it.
func (l *Line) losesGround(o Options) bool {
	ageMs, _ := l.CommitAgeMs.Get()
	if l.Rates == nil || l.Stopped() || ageMs < DefaultStalledMs+l.RunsEveryMs {
		return false
	}
	// Whoever lets records get very old does not want to hear of young ones.
	return l.Rates.LosingMs >= max(o.BehindMs, DefaultBehindMs) && ageMs >= o.BehindMs/5
}

// InDoubt reports whether a statement about the group could change what a view says or alerts on.
func (l *Line) InDoubt() bool {
	stillMs, _ := l.StillMs.Get()
	ageMs, _ := l.CommitAgeMs.Get()
	v := l.Verdict
	alerts := v.NeedsAttention() || v.Has(Unknown) || v.Has(Quarantined) || v.Has(GivenUp) || v.Has(Full)
	return alerts || stillMs >= noticedMs || ageMs >= DefaultStalledMs
}

// NeedsPast reports whether the group's rhythm or rates could change what is said about the line.
func (l *Line) NeedsPast(o Options) bool {
	if l.Queue != nil || l.WithoutCommits {
		return false
	}
	ageMs, _ := l.CommitAgeMs.Get()
	unchangedMs, _ := l.UnchangedMs.Get()
	old := ageMs >= DefaultStalledMs && !l.NoCommit || unchangedMs >= DefaultStalledMs && l.Verdict.Has(Unknown)
	return o.WantsRates || !l.Stopped() && (old || l.Verdict.Has(Stalled) || l.Verdict.Has(Unstable))
}

// RatesText tells people both rates. It is "" if they are not known, or nothing has moved.
func (l Line) RatesText() string {
	r := l.Rates
	if r == nil || r.InPerSec+r.CommittedPerSec == 0 {
		return ""
	}
	text := fmt.Sprintf("%s a second come into %s and %s are committed, measured over %s",
		words.Rate(r.InPerSec), l.Topic, words.Rate(r.CommittedPerSec), took(r.OverMs))
	if r.LosingMs > 0 {
		text += "; the group has lost ground for " + took(r.LosingMs)
	}
	return text
}

// KnowsBlocking reports whether the offset of Blocking is known to be the cause. Otherwise it is only the first that waits.
func (l *Line) KnowsBlocking() bool {
	switch _, what := l.Blocking(); what {
	case "", "position", "committed":
		return false
	case "effect": // an old report says nothing of what was fetched after it, nor an old reporter's of what was finished
		return l.EffectSource == "effects" || l.PositionSource == "beacon" || l.Verdict.Has(CommitAhead) && l.Report == nil
	}
	return true
}
