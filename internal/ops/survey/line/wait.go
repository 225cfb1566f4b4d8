package line

import (
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// judgeWait adds what is wrong with records that wait for long although nothing is stalled:
// the members have gone, or they are too slow.
func (l *Line) judgeWait(r Reading, o Options) {
	waiting := l.Waiting()
	if n, _ := waiting.Get(); n == 0 || l.Left || l.Verdict.Has(Stalled) {
		return
	}
	if l.Stopped() {
		if age := l.deserted(r, o); age >= o.StalledMs {
			l.Verdict = append(l.Verdict, Finding{Word: Deserted, N: waiting, AgeMs: boundary.At(age)})
			return
		}
	}
	// A consumer that starts at the log end has no commit, and the old records are not its own.
	if o.BehindMs <= 0 || l.NoCommit && l.read() == 0 && !l.Stopped() || r.Pace != nil && r.Pace.Cleared {
		return
	}
	// If a group has never had members, a tool may have set its offsets, and nobody is slow.
	if l.State == "" && (r.Pace == nil || r.Pace.CommittedPerSec == 0) {
		return
	}
	age, _ := l.CommitAgeMs.Get()
	switch {
	case r.AgeFailed:
		l.Gaps = append(l.Gaps, cover.Gap{
			Cause: cover.NotRead, What: "the age of the oldest waiting record",
			Why: "the record could not be read; --no-ages judges without it",
		})
	case r.Undated:
		l.judgeUndated(r, o)
	case age < o.BehindMs, l.Stopped():
	case r.Pace == nil || !r.Pace.Rated:
		l.Unrated = true
		l.Gaps = append(l.Gaps, cover.Gap{Cause: cover.NotRead, What: "the pace", Why: "old records wait, and it takes some seconds to see whether the group catches up"})
	case !l.LeftMs.Present() && !r.Pace.OwnerGains:
		l.Verdict = append(l.Verdict, Finding{Word: TooSlow, N: waiting, AgeMs: l.CommitAgeMs})
	}
	if !l.Unrated && !l.Verdict.Has(TooSlow) && age >= o.StalledMs && l.mayBeStalled(r) {
		l.Unrated = true
		l.Gaps = append(l.Gaps, cover.Gap{
			Cause: cover.NotRead, What: "since when the commit stands",
			Why: "old records wait, no commit was seen to move, and the cluster does not tell when one last did",
		})
	}
}

// judgeUndated stands in for the age of a waiting record that has no timestamp. It may be new or
// days old, so only the movement of the group can show that all is well.
func (l *Line) judgeUndated(r Reading, o Options) {
	within := func(at Offset, ms int64) bool {
		age, ok := o.since(at).Get()
		return ok && age < ms
	}
	switch p := r.Pace; {
	case p != nil && within(p.EmptyMs, o.BehindMs):
	case l.Stopped() && (within(r.CommittedSinceMs, o.StalledMs) || within(r.GroupMovedMs, o.StalledMs)):
	case !l.Stopped() && p != nil && p.Rated && (l.LeftMs.Present() || p.OwnerGains):
	default:
		l.Unrated = !l.Stopped() && (p == nil || !p.Rated)
		l.Gaps = append(l.Gaps, cover.Gap{
			Cause: cover.NotRead, What: "the age of the oldest waiting record",
			Why: "it has no timestamp, and the group was not seen to catch up",
		})
	}
}

// judgeUnfetched adds STALLED for records that nobody asks for. That needs neither a commit nor a report
// of the consumer. But a member that has just got the partition has not asked either, so it takes two readings.
func (l *Line) judgeUnfetched(r Reading, o Options) {
	if waiting, _ := l.Waiting().Get(); waiting == 0 || !l.neglected() || l.Verdict.Has(Stalled) {
		return
	}
	var watchedMs int64
	if r.Pace != nil {
		watchedMs, _ = o.since(r.Pace.StillSinceMs).Get()
	}
	ageMs, _ := o.since(r.writtenMs(o)).Get()
	if sinceCommit, ok := l.UnchangedMs.Get(); ok {
		ageMs = min(ageMs, sinceCommit)
	}
	ageMs = max(ageMs, watchedMs)
	switch {
	case ageMs < o.StalledMs, l.Elsewhere:
	case r.Pace != nil && r.Pace.Rated && watchedMs > 0:
		l.Verdict = append(l.Verdict, Finding{Word: Stalled, Offset: l.Committed.Or(l.LogStart), AgeMs: boundary.At(ageMs)})
	default:
		l.Unrated = true
	}
}

// neglected reports whether it is known that no member asks for the records of the partition.
func (l *Line) neglected() bool { return l.Unowned || l.NotFetched && l.Paused == "" && !l.Away }

// mayBeStalled reports whether a running consumer may have stood still for longer than it was
// watched. Apache Kafka does not tell since when an offset has been committed.
func (l *Line) mayBeStalled(r Reading) bool {
	if l.State == "" || l.InFlight != nil || r.CommittedSinceMs.Present() || r.OwnerMovedMs.Present() || !l.Committed.Present() {
		return false
	}
	p := r.Pace
	return p == nil || !p.MovedMs.Present() && !p.EmptyMs.Present() && p.CommittedPerSec == 0
}

// stalledByTimestamp reports whether STALLED rests on nothing but the timestamp of a record. That
// may be the time of an old event, in a record that has only just come to an idle partition.
func (l *Line) stalledByTimestamp(r Reading) bool {
	reported := l.InFlight != nil && l.InFlight.Oldest.Present()
	return !reported && (r.Pace == nil || !r.Pace.StillSinceMs.Present())
}

// writtenMs returns when the first uncommitted record was written. That is its timestamp, unless
// an earlier reading has shown that the log did not have the record by then.
func (r *Reading) writtenMs(o Options) Offset {
	if r.Pace != nil {
		if early, ok := r.Pace.EmptyMs.Minus(r.UncommittedMs); ok && early > 0 {
			return r.Pace.StillSinceMs.Or(boundary.At(o.NowMs))
		}
	}
	return r.UncommittedMs
}

// deserted returns for how long records have waited for a group without members. A consumer
// that is restarted has committed a moment ago. If the coordinator does not tell when that was,
// and no earlier reading has seen it, there is only the age of the oldest record.
func (l *Line) deserted(r Reading, o Options) int64 {
	age, _ := l.StillMs.Get()
	if waited, ok := o.since(r.writtenMs(o)).Get(); ok {
		age = max(age, waited)
	}
	for _, moved := range []Offset{r.CommittedSinceMs, r.GroupMovedMs} {
		if since, ok := boundary.At(o.NowMs).Minus(moved); ok {
			age = min(age, since)
		}
	}
	return age
}
