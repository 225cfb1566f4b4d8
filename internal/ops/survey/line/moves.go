package line

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Blocking returns the offset that holds up the partition, and which one it is: "in
// flight", "effect", "log start", "last stable offset", "position" or "committed", and in a queue
// "unfinished" or "given up". The offset is absent if nothing holds the partition up.
func (l *Line) Blocking() (at Offset, what string) {
	positive := func(o Offset) bool { n, _ := o.Get(); return n > 0 }
	switch {
	case l.Queue != nil && !l.Verdict.Has(Unstable):
		return l.blockingInQueue()
	case l.InFlight != nil && l.InFlight.Oldest.Present():
		return l.InFlight.Oldest, "in flight"
	case positive(l.EffectBehind), positive(l.CommitAhead):
		return l.Effect, "effect"
	case positive(l.Expired):
		return l.LogStart, "log start"
	case l.Verdict.Has(Unstable):
		return l.LastStable, "last stable offset"
	case positive(l.Unread) && !l.Verdict.Has(Uncommitted):
		return l.Position, "position"
	case positive(l.Uncommitted):
		return l.Committed, "committed"
	}
	return Offset{}, ""
}

// Moves tells for every word of the verdict what to do about it.
func (l *Line) Moves() []string {
	var out []string
	for _, f := range l.Verdict {
		covered := l.Verdict.Has(Stalled) || l.Verdict.Has(Deserted) || l.Verdict.Has(TooSlow)
		if covered && (f.Word == Uncommitted || f.Word == Unread && l.Paused == "") {
			continue // the advice for the worse word covers it
		}
		if f.Word == Remote && !f.Unreadable {
			continue // the group needs nothing for that
		}
		if f.Word == Working && (covered || l.Queue != nil && len(out) > 0) {
			continue // there is something to do
		}
		if text := l.move(f); !slices.Contains(out, text) {
			out = append(out, text)
		}
	}
	out = l.withDoubts(out)
	for _, p := range l.Problems {
		if !slices.ContainsFunc(l.Gaps, func(g cover.Gap) bool { return g.String() == p }) {
			out = append(out, "a request failed: "+p)
		}
	}
	return out
}

// Causes returns the findings that explain the state of the line, a stall first. It leaves out those that only
// describe ordinary lag, unless there are no others.
func (l *Line) Causes() Verdict {
	var causes Verdict
	for _, f := range l.Verdict {
		switch {
		case f.Word == Stalled:
			causes = slices.Insert(causes, 0, f)
		case slices.Contains([]Word{Working, CommitBehind, Uncommitted, Unread}, f.Word), f.Word == Remote && !f.Unreadable:
		case f.Word != EffectBehind || len(causes) == 0:
			causes = append(causes, f)
		}
	}
	if len(causes) == 0 {
		return l.Verdict[:min(1, len(l.Verdict))]
	}
	return causes
}

// Advice is the part of Moves that is about the Causes.
func (l *Line) Advice() []string {
	var out []string
	for _, f := range l.Causes() {
		sameReset := f.Word == Unfinished && l.Verdict.Has(CommitAhead)
		if text := l.move(f); !sameReset && f.Word != Unknown && !slices.Contains(out, text) {
			out = append(out, text)
		}
	}
	return l.withDoubts(out)
}

func (l *Line) move(f Finding) string {
	if l.Mirror != nil && (f.Word == Upstream || f.Word == Unstable) {
		return l.Mirror.move(f.Word)
	}
	if f.Word == Remote {
		return "the leader cannot read from the bucket. The group is blocked until it can, and skips nothing"
	}
	if l.Refused && slices.Contains([]Word{Deserted, Stalled, TooSlow, Unread, Uncommitted}, f.Word) {
		return "no consumer can join the group, because " + NoMemory
	}
	if text := l.moveOfReport(f.Word); text != "" {
		return text
	}
	if l.Queue != nil {
		if text := l.moveInQueue(f); text != "" {
			return text
		}
	}
	if (f.Word == Committed || f.Word == Idle) && l.hidden() {
		return fmt.Sprintf("everything below %v is committed. Consumers with read_committed wait there for a recent transaction (tidemark txn list --topic %s)", l.LastStable, l.Topic)
	}
	if l.inOutage() && slices.Contains([]Word{Stalled, EffectBehind, Working, TooSlow, Unread, Uncommitted}, f.Word) {
		return "the consumer paused because a downstream service is failing. Fix the error: it resumes automatically, and quarantines nothing meanwhile"
	}
	if l.Unowned && slices.Contains([]Word{Stalled, TooSlow, Unread, Uncommitted}, f.Word) {
		return "no member owns the partition. If it is new, wait for metadata.max.age.ms or restart a member. Otherwise check the assignor"
	}
	if l.neglected() && f.Word == Stalled {
		return "the assigned member has never fetched this partition. If the topic was recreated, restart the consumer. Otherwise check its log"
	}
	switch f.Word {
	case CommitAhead:
		return l.skipped()
	case Expired:
		return l.afterExpiry()
	case Skipped:
		return l.moveOfLoss(finding.RecordsSkipped)
	case Unfinished:
		return l.moveOfLoss(finding.RecordsUnfinished)
	case Quarantined:
		return "quarantined records are not done. List them (tidemark dlq list), fix the cause, then redrive or drop them"
	case BeyondEnd:
		return fmt.Sprintf("the log ends at %v, below the group's offset: it was truncated, or the topic was recreated. Records were lost, and new ones may be skipped. Stop the group and reset it (tidemark group reset %s --topic %s:%d --to ...)",
			l.HighWatermark, words.Shell(l.Group), l.Topic, l.Partition)
	case Replaced:
		at, _ := l.Committed.Minus(l.Replaced)
		return fmt.Sprintf("the log was truncated at %d, as after an unclean election, and the group is skipping the new records below %v. Stop the group and reset it (tidemark group reset %s --topic %s:%d --to %d). If nothing was truncated, the client commits a stale leader epoch",
			at, l.Committed, words.Shell(l.Group), l.Topic, l.Partition, at)
	case Deserted:
		if l.Left {
			return l.unread()
		}
		if l.Abandoned() {
			return fmt.Sprintf("the group looks abandoned. Delete it (tidemark group delete %s), or mute it (tidemark group expect %[1]s --no-alert). If it is a job, set its schedule (tidemark group expect %[1]s --runs-every 7d)", words.Shell(l.Group))
		}
		return "the group has no members: start the consumer. " + evicted + ". " + l.unused()
	case TooSlow:
		if l.NoCommit {
			return l.unread()
		}
		return "producers are faster than the group. Speed up the handler"
	case Unstable:
		return l.unstable()
	case Stalled:
		return l.standstill(f)
	case EffectBehind:
		// With auto-commit, that is COMMIT-AHEAD only after a minute. But a hung worker is often restarted sooner.
		if early, _ := l.Committed.Minus(l.Effect); early > 0 && !l.Verdict.Has(CommitAhead) {
			return fmt.Sprintf("%s. Offsets %v to %s are already committed, so a restart would skip those that are not done", l.inHand(), l.Effect, minusOne(l.Committed))
		}
		return l.inHand()
	case Working:
		return "records are being processed. No action is needed"
	case CommitBehind:
		return "the next commit should clear the lag. If not, check the consumer's log for failed commits"
	case Unread, Uncommitted:
		return l.unread()
	case Committed:
		return "no action is needed: everything is committed"
	case Unknown:
		return "unknown: " + l.Gaps.String()
	}
	return "no action is needed: all records are done and committed"
}

// NoMemory is the cause and the remedy for a group that is refused.
const NoMemory = `its coordinator has no memory left for a new member: "tidemark cluster describe" says what uses it, and how to make room`

// noMembers names no cause, because a reset, a mirror and a consumer that uses assign() all commit without joining.
const noMembers = "no member has joined the group: start the consumer. If it uses assign(), check that it is running"

// evicted names the setting, because a client that hangs leaves its group by itself, and the broker sees no fault.
const evicted = "If its process is still running, it exceeded max.poll.interval.ms and left the group"

// unused tells what to do if nothing is broken.
func (l *Line) unused() string {
	return fmt.Sprintf("For a scheduled job, set its interval (tidemark group expect %s --runs-every 24h). If it is unused, delete it (tidemark group delete %[1]s)", words.Shell(l.Group))
}

// standstill advises about STALLED. Unless the consumer holds a record that explains it, the commit is what stands still.
func (l *Line) standstill(stalled Finding) string {
	f := l.InFlight
	holds := f != nil && f.Oldest.Present()
	ageMs, _ := stalled.AgeMs.Get()
	withoutMembers := l.State == "" && len(l.Gaps) == 0
	switch {
	case l.Away, holds && (f.OldestMs >= ageMs || f.Attempts > 0 || f.RetryWait > 0):
		return l.inHand()
	case withoutMembers && l.Mirror != nil:
		return "commits have stopped on a mirrored topic. Check the group in the source cluster, and that \"tidemark mirror run\" is copying its offsets"
	case f != nil && l.Paused != "":
		return fmt.Sprintf("the consumer has paused the partition (%s). Check its log for the reason", words.Name(l.Paused))
	case withoutMembers:
		return noMembers + ". " + l.unused()
	case slices.Contains([]string{"PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"}, l.State):
		return "the group is rebalancing. Look for members that keep restarting or exceed max.poll.interval.ms"
	case f != nil:
		return fmt.Sprintf("commits stopped at offset %v, but the last report shows no stuck record. The consumer has stopped, or keeps restarting before it commits, as after max.poll.interval.ms. Check its log", stalled.Offset)
	}
	return l.inHand()
}

// skipped tells what to do about records that are committed and not done. A reset also repeats
// the records after them that are done.
func (l *Line) skipped() string {
	reset := fmt.Sprintf("tidemark group reset %s --topic %s:%d --to %v", words.Shell(l.Group), l.Topic, l.Partition, l.Effect)
	const cause = "Then find what commits early: auto-commit, or a reset"
	if l.Ledger != nil && l.Ledger.Done > 0 {
		return fmt.Sprintf("a restart would skip offset %v. List the missing records (tidemark reconcile %s) and apply them separately. Reset the group only if the consumer is idempotent (%s): that applies %s twice. %s",
			l.Effect, l.Topic, reset, words.Of(l.Ledger.Done, "record"), cause)
	}
	text := fmt.Sprintf("a restart would skip offsets %v to %s. To reprocess them, stop the group and reset it (%s)", l.Effect, minusOne(l.Committed), reset)
	if l.Ledger == nil {
		return text + ". Finished records will be applied twice"
	}
	return text + ". " + cause
}

func (l *Line) unstable() string {
	t := l.Transaction
	text := fmt.Sprintf("consumers with read_committed wait at %v for the end of %s", l.LastStable, t)
	switch {
	case t != nil && t.Hanging:
		return fmt.Sprintf("%s. No coordinator will end it, so abort it (tidemark txn abort --partition %s/%d --offset %d)", text, l.Topic, l.Partition, t.FirstOffset)
	case t != nil && t.ID != "":
		return fmt.Sprintf("%s. End it in its producer, wait for its timeout, or abort it (tidemark txn abort %s). Do not abort a Flink job's transaction: its records would be lost", text, words.Shell(t.ID))
	}
	return fmt.Sprintf("%s. Find its producer (tidemark txn list --topic %s)", text, l.Topic)
}

// quarantineIt names both ways, because a beacon does not tell whether push or the library has written it.
const quarantineIt = `have the application quarantine it (with push, answer 422 or "quarantine"; in Go, return Quarantine)`

func (l *Line) inHand() string {
	f := l.InFlight
	switch {
	case l.Stopped():
		return fmt.Sprintf("no consumer is running. Records from offset %v are not done, and those below the committed offset will not be redelivered", l.Effect)
	case l.Away:
		return l.awaited()
	case f == nil && l.OwnerCommits && !l.PassedOver:
		return fmt.Sprintf("the member is working through a backlog in other partitions, so this one may only be waiting its turn. "+
			"If the consumer should be faster, check its log: the partition could be paused or stuck at offset %v", l.Committed.Or(l.LogStart))
	case f == nil && l.OwnerCommits:
		return fmt.Sprintf("the partition is paused or stuck at offset %v: the same member keeps committing other partitions. Check its log for a pause or a failing record", l.Committed.Or(l.LogStart))
	case l.Static && l.Verdict.Has(Stalled) && f == nil && (l.silent() || !l.FetchAgeMs.Present()):
		return fmt.Sprintf("the static member %s keeps its partitions until session.timeout.ms expires. If it has exited, restart it with the same group.instance.id. Otherwise check its log from offset %v", words.Name(l.Owner), l.Committed.Or(l.LogStart))
	case f == nil && l.Effect.Present() && !l.silent():
		return fmt.Sprintf("records from offset %v are not done. Check the consumer's log", l.Effect)
	case f == nil && l.silent():
		return fmt.Sprintf("the consumer has stopped fetching. It may be stuck processing offset %v or later: check its log or a thread dump. It will leave the group after max.poll.interval.ms", l.Committed.Or(l.LogStart))
	case f == nil:
		return fmt.Sprintf("the consumer may be stuck near offset %v, have paused the partition, or keep exceeding max.poll.interval.ms. Check its log or a thread dump", l.Committed.Or(l.LogStart))
	case f.Total() == 0:
		return fmt.Sprintf("the consumer has no records in flight here, so those from offset %v will not be finished", l.Effect)
	case strings.HasPrefix(f.LastError, "quarantine held, the budget"):
		return fmt.Sprintf("the record failed %s, and QuarantineBudget is used up. Fix the error, raise the budget (push --quarantine-budget), or %s", times(f.Attempts), quarantineIt)
	case strings.HasPrefix(f.LastError, "quarantine held"):
		return fmt.Sprintf("the record failed %s, and the consumer has no QuarantineTopic. Set one (push --quarantine), or fix the error", times(f.Attempts))
	case f.Attempts > 0:
		return fmt.Sprintf("the record failed %s and is being retried. Fix the error, or %s", times(f.Attempts), quarantineIt)
	case f.Running == 0 && f.RetryWait > 0 && f.LastError != "":
		return "the record failed and is being retried. Fix the error"
	case f.Running > 0:
		return "the handler is slow or hung. Check its downstream calls, or take a thread dump"
	}
	return "the record is queued behind others of its key or partition, or all handlers are busy. Speed up the handler, or raise its concurrency if the keys differ"
}

// withoutCause leaves of a consumer's error only what the library has put before it, which inHand goes by.
func withoutCause(lastError string) string {
	const hidden = "***"
	switch own, _, cut := strings.Cut(lastError, ": "); {
	case lastError == "":
		return ""
	case cut && strings.HasPrefix(own, "quarantine held"):
		return own + ": " + hidden
	}
	return hidden
}

func (l *Line) awaited() string {
	return fmt.Sprintf("the static member %s has left, and keeps its partitions until session.timeout.ms expires. Restart it with the same group.instance.id, or wait", words.Name(l.Owner))
}

// silent reports whether the consumer has stopped fetching.
func (l *Line) silent() bool {
	age, ok := l.FetchAgeMs.Get()
	return ok && age > DefaultWorkingMs
}

func (l *Line) unread() string {
	switch {
	case l.Left:
		return fmt.Sprintf("no member subscribes to the topic. Subscribe again, or delete its offsets (tidemark group offsets %s --delete %s)", words.Shell(l.Group), l.Topic)
	case l.RunsEveryMs > 0 && (l.Stopped() || l.State == ""):
		return "the group is expected to run every " + took(l.RunsEveryMs) + ", and its next run reads these records"
	case l.Stopped():
		return "the group has no members: start the consumer. " + evicted
	case l.Away:
		return l.awaited()
	case l.Paused == "held", l.Paused == "drain":
		return fmt.Sprintf("fetching is paused (%s) until the application resumes it", l.Paused)
	case l.Paused != "":
		return fmt.Sprintf("fetching is paused (%s) until fewer records are in flight", l.Paused)
	case l.State == "PreparingRebalance" || l.State == "CompletingRebalance":
		return "the group is rebalancing, and will resume afterwards"
	case l.Owner == "" && l.State == "Stable":
		return "no member owns the partition. Check the members' subscriptions"
	}
	if l.Elsewhere {
		return "the group is catching up, and this partition is waiting for its turn"
	}
	if delayMs, _ := l.DelayMs.Get(); l.CommitsEveryMs > 0 && delayMs <= l.CommitsEveryMs*3/2 {
		return "nothing to do yet: this group's delay usually peaks at " + took(l.CommitsEveryMs)
	}
	if l.NoCommit {
		return "the group has not committed anything here, so a restart follows auto.offset.reset. Check that the consumer receives and commits records"
	}
	if l.State == "" && l.Owner == "" && !l.Position.Present() {
		return noMembers
	}
	if l.Static && !l.Position.Present() && !l.FetchAgeMs.Present() {
		return fmt.Sprintf("the static member %s may have exited. The group waits for it until session.timeout.ms expires", words.Name(l.Owner))
	}
	if still, _ := l.StillMs.Get(); still >= noticedMs {
		return fmt.Sprintf("the consumer commits rarely, is slow at offset %v, or has stopped. Check its log if this continues", l.Committed)
	}
	if delayMs, _ := l.DelayMs.Get(); delayMs >= DefaultStalledMs && l.Rates != nil && l.Rates.Loses() {
		return fmt.Sprintf("produced %s/s, committed %s/s. If this continues, speed up processing or add consumers",
			words.Rate(l.Rates.InPerSec), words.Rate(l.Rates.CommittedPerSec))
	}
	return "no action is needed unless the lag keeps growing"
}

func minusOne(o Offset) string {
	v, _ := o.Get()
	return strconv.FormatInt(v-1, 10)
}

func times(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}
