package line

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Level is how urgent a summary is.
type Level int

// Levels, the worst last.
const (
	Good    Level = iota // nothing to do
	Note                 // records wait
	Warning              // it gets worse, or could not be read
	Bad                  // somebody has to act
)

// String returns the level as a word.
func (l Level) String() string { return [...]string{"good", "note", "warning", "bad"}[l] }

// Summary tells people how a group is doing.
type Summary struct {
	Level Level
	// Text tells the main thing. Detail adds how much it is about and since when; it may
	// be empty.
	Text, Detail string
}

// String returns the whole sentence.
func (s Summary) String() string {
	if s.Detail == "" {
		return s.Text
	}
	return s.Text + ", " + s.Detail
}

// with adds a detail.
func (s Summary) with(detail string) Summary {
	s.Detail = strings.TrimPrefix(s.Detail+", "+detail, ", ")
	return s
}

// Summary tells how the partition is doing.
func (l *Line) Summary() Summary { return Summarize([]Line{*l}) }

// Headline returns the first line of an explanation: the state of the group in this partition, and its lag.
func (l *Line) Headline() string {
	where := fmt.Sprintf("%s/%d", l.Topic, l.Partition)
	worst := l.topic()
	stalledMs, stalled := l.age(Stalled).Get()
	if !stalled || l.NoConsumer || worst != Stalled && worst != CommitAhead || l.inOutage() || l.Queue != nil || l.Verdict.Has(Skipped) || l.Verdict.Has(Remote) {
		return fmt.Sprintf("%s on %s: %s", l.Group, where, l.Summary())
	}
	lag, _ := l.Lag().Get()
	text := fmt.Sprintf("%s has been stalled on %s for %s. Lag %s", l.Group, where, took(stalledMs), words.Count(lag))
	if undone, _ := l.undone().Get(); undone > 0 {
		return text + ", with " + atMost(undone) + " committed but not done"
	}
	if !l.Verdict.NeedsAttention() {
		return text + ". The alert threshold is " + took(l.LimitMs)
	}
	return text
}

// Summarize tells how a group is doing in some partitions. The worst partitions decide what
// the text is about, and the detail counts all of them.
func Summarize(lines []Line) Summary {
	if len(lines) == 0 {
		return Summary{Note, "nothing committed yet", ""}
	}
	t := total{lines: lines}
	worst := Idle
	for i := range lines {
		l := &lines[i]
		t.add(l)
		if w := l.topic(); rank(w) < rank(worst) {
			worst = w
		}
	}
	for i := range lines {
		if l := &lines[i]; l.topic() == worst {
			t.affected++
			if age, _ := l.age(worst).Get(); age > t.ageMs || t.affected == 1 {
				t.ageMs, t.transaction, t.left = age, l.Transaction, l.Left
				if t.limitMs = 0; !l.Verdict.NeedsAttention() {
					t.limitMs = l.LimitMs
				}
			}
		}
	}
	var s Summary
	switch {
	case worst == Upstream:
		s = withQuarantine(summarizeUpstream(lines), worst, lines)
	case lines[0].Queue != nil:
		s = withRemote(t.summarizeQueue(worst, lines), lines)
	default:
		s = withReports(t.summary(worst), worst, lines)
		s = withRemote(withQuarantine(withOutage(s, worst, lines), worst, lines), lines)
	}
	return withLosses(withSchedule(s, &lines[0]), worst, lines)
}

// topic returns the word of the verdict that a sentence about the line explains. All
// words that only mean that records wait are returned as Uncommitted.
func (l *Line) topic() Word {
	progress := l.Verdict.withoutQuarantine()
	if len(progress) == 0 {
		return Idle
	}
	first := progress[0].Word
	if first == GivenUp && !l.Verdict[0].Unlettered && len(l.Verdict) > 1 {
		first = l.Verdict[1].Word
	}
	switch first {
	case GivenUp:
		if l.Verdict[0].Unlettered {
			return first
		}
	case BeyondEnd, Replaced, CommitAhead, Expired, Stalled, Deserted, TooSlow, Upstream, Committed, Idle:
		return first
	case Unstable:
		if l.Verdict.NeedsAttention() || !l.Verdict.Has(Unknown) {
			return first
		}
	}
	if l.Verdict.Has(Unknown) {
		return Unknown
	}
	return Uncommitted
}

// ranks lists the results of topic, the worst first.
var ranks = []Word{BeyondEnd, Replaced, CommitAhead, Expired, Stalled, Deserted, TooSlow, GivenUp, Unstable, Unknown, Uncommitted, Upstream, Committed, Idle}

func rank(w Word) int { return slices.Index(ranks, w) }

// age returns the age that belongs to a finding.
func (l *Line) age(w Word) Offset {
	for _, f := range l.Verdict {
		if f.Word == w {
			return f.AgeMs
		}
	}
	return Offset{}
}

// total adds up lines for a summary.
type total struct {
	lines       []Line
	affected    int
	ageMs       int64        // the largest age among the affected lines
	transaction *Transaction // of the line with that age
	left        bool         // the same
	limitMs     int64        // the same, if that line is still within its limit

	waiting, beyond, replaced, expired, unstable int64
	// At least aheadLeast and at most ahead records are committed and not done.
	ahead, aheadLeast int64
	// read counts what is read and not committed, and unread the rest. Both are only known
	// if every position is.
	read, unread int64
	positions    bool
	unowned      int // partitions with records and without an owner
	none         int // partitions with records and without a commit
	readers      int // partitions in which records do not wait for a commit
	oldestMs     int64
	olderMaybe   bool // an age is only a bound
	leftMs       int64
	stillMs      int64  // since when no commit has moved in any partition where records wait
	unchangedMs  Offset // since when no commit has moved in any partition
	growing      float64
	gone         bool // nobody reads
	members      bool // some group has members, as far as its coordinator tells
	scheduled    bool // the group runs only now and then
	elsewhere    bool // the owner of a partition is busy with others
	problem      string
}

func (t *total) add(l *Line) {
	first := t.waiting == 0
	n, _ := l.Waiting().Get()
	if l.needsNoCommit() {
		n = 0
		t.readers++
	}
	t.waiting += n
	for _, f := range []struct {
		to   *int64
		from Offset
	}{{&t.beyond, l.BeyondEnd}, {&t.replaced, l.Replaced}, {&t.ahead, l.undone()}, {&t.expired, l.AllExpired()}, {&t.unstable, l.Unstable}, {&t.unread, l.Unread}} {
		v, _ := f.from.Get()
		*f.to += v
	}
	if l.Verdict.Has(Unknown) && t.problem == "" {
		t.problem = slices.Concat(l.Problems, l.Unknown)[0]
	}
	if l.Ledger != nil {
		t.aheadLeast += l.Ledger.UndoneAtLeast
	}
	if ms, ok := l.UnchangedMs.Get(); ok {
		if least, known := t.unchangedMs.Get(); !known || ms < least {
			t.unchangedMs = l.UnchangedMs
		}
	}
	if n == 0 {
		return
	}
	t.positions = (first || t.positions) && l.Position.Present() && !l.PositionAtLeast && !l.Stopped()
	t.gone = (first || t.gone) && l.Unattended()
	t.members = t.members || l.State != "" && !l.Stopped()
	t.scheduled = l.UsualMs() > 0
	t.read += l.read()
	if l.NoCommit {
		t.none++
	}
	if l.Unowned {
		t.unowned++
	}
	age, _ := l.DelayMs.Get()
	t.oldestMs = max(t.oldestMs, age)
	t.olderMaybe = t.olderMaybe || l.AgeAtLeast
	left, ok := l.LeftMs.Get()
	if !ok {
		left = -1
	}
	switch {
	case first:
		t.leftMs = left
	case left < 0 || t.leftMs < 0:
		t.leftMs = -1
	default:
		t.leftMs = max(t.leftMs, left)
	}
	t.growing += l.Growing
	if left > 0 { // many consumers catch up in one partition while the others grow
		t.growing -= float64(n) * 1000 / float64(left)
	}
	still, _ := l.StillMs.Get()
	if l.Elsewhere {
		still, t.elsewhere = 0, true
	}
	if t.stillMs = min(t.stillMs, still); first {
		t.stillMs = still
	}
}

// caughtUp is the summary of a lag of 0.
const caughtUp = "caught up"

// noticedMs is how long no commit may move before a summary mentions it. Many consumers
// commit every five seconds.
const noticedMs = 12_000

// where says how many partitions a sentence is about, unless it is about all.
func (t *total) where() string {
	if t.affected == len(t.lines) {
		return ""
	}
	return fmt.Sprintf(" in %d of %s", t.affected, words.Of(len(t.lines), "partition"))
}

func (t *total) summary(topic Word) Summary {
	age := took(t.ageMs)
	switch topic {
	case BeyondEnd:
		return Summary{Bad, "committed beyond the end of the log" + t.where(), "records were lost and new ones may be skipped"}
	case Replaced:
		return Summary{Bad, atMost(t.replaced) + " below the commit replaced" + t.where(), "the old ones were lost and the new ones are skipped"}
	case CommitAhead:
		count := atMost(t.ahead)
		if t.aheadLeast == t.ahead {
			count = words.Of(t.ahead, "record")
		}
		return Summary{Bad, count + " committed but not done" + t.where(), "a restart would skip them"}
	case Expired:
		return Summary{Bad, bounded(t.expired, t.lines, finding.RecordsExpired) + " deleted before the commit" + t.where(), t.amounts()}
	case Stalled:
		if t.limitMs > 0 {
			return Summary{Warning, "stalled for " + age + t.where(), t.amounts() + ", alerts at " + took(t.limitMs)}
		}
		if !t.gone {
			return Summary{Bad, "stalled for " + age + t.where(), t.amounts()}
		}
		fallthrough
	case Deserted:
		return Summary{Bad, t.deserted("consumer"), t.amounts() + ", oldest " + took(max(t.ageMs, t.oldestMs))}
	case TooSlow:
		return Summary{Bad, "too slow" + t.where() + ", " + t.amounts(), t.trend()}
	case Unstable:
		text := words.Of(t.unstable, "record") + " hidden by " + t.transaction.String() + t.where()
		switch {
		case t.ageMs > 0:
			return Summary{Bad, text, "open for " + age}
		case t.transaction != nil && t.transaction.Hanging:
			return Summary{Bad, text, ""}
		}
		return Summary{Note, text, ""}
	case Unknown:
		return Summary{Warning, "unknown" + t.where(), t.problem}
	case Committed:
		return Summary{Good, caughtUp, t.rest()}
	case Idle:
		return Summary{Good, caughtUp + ", all records done", t.rest()}
	}
	if t.readers > 0 && t.waiting == 0 {
		return t.summaryOfReaders()
	}
	s := Summary{Note, t.amounts(), t.trend()}
	switch {
	case t.gone:
		s.Text = "no consumers, " + s.Text
		if t.oldestMs >= DefaultStalledMs && !t.scheduled {
			s.Level = Warning
		}
	case t.stillMs >= noticedMs:
		if t.members && !t.scheduled { // otherwise it may have been a single commit of a tool
			s.Level = Warning
		}
		s.Text = "no commit for " + took(t.stillMs) + ", " + s.Text
	case t.growing > 0 && t.oldestMs > DefaultStalledMs:
		if s.Level = Warning; len(t.lines) > 1 || !t.elsewhere {
			s.Text = "falling behind, " + s.Text
		}
	case t.oldestMs > 0 && t.oldestMs < DefaultWorkingMs && t.none == 0:
		s.Level = Good // consumers commit every few seconds
	}
	return s
}

// needsNoCommit reports whether the consumer does well without one: it reads on, or has got no record yet.
func (l *Line) needsNoCommit() bool {
	return !l.Verdict.NeedsAttention() && (l.WithoutCommits || l.Began.Present() && l.awaitsFirstRecord())
}

func (t *total) summaryOfReaders() Summary {
	s := Summary{Good, "at the end of the log", "no commit yet"}
	if t.unread > 0 {
		s.Level, s.Text = Note, "lag "+words.Count(t.unread)
	}
	if len(t.lines) > 1 {
		s.Detail = "no commit in " + words.Of(t.readers, "partition")
	}
	return s
}

// deserted says that the group has no reader, which is a "consumer" or a "worker".
func (t *total) deserted(reader string) string {
	if t.left {
		return "no " + reader + " subscribes to the topic" + t.where()
	}
	return "no " + reader + "s" + t.where()
}

// atMost writes a number of offsets, some of which may be markers or gaps and not records.
func atMost(n int64) string { return "up to " + words.Of(n, "record") }

// Sort puts the worst partitions first, and those with more records that wait before
// others of the same kind.
func Sort(lines []Line) {
	sums := make(map[*Line]Summary, len(lines))
	order := make([]*Line, len(lines))
	for i := range lines {
		order[i], sums[&lines[i]] = &lines[i], lines[i].Summary()
	}
	slices.SortStableFunc(order, func(a, b *Line) int { return Compare(a, sums[a], b, sums[b]) })
	sorted := make([]Line, len(lines))
	for i, l := range order {
		sorted[i] = *l
	}
	copy(lines, sorted)
}

// Compare is the order of Sort, for lines whose summaries are known.
func Compare(a *Line, x Summary, b *Line, y Summary) int {
	m, _ := a.Waiting().Get()
	n, _ := b.Waiting().Get()
	return cmp.Or(cmp.Compare(y.Level, x.Level), cmp.Compare(rank(a.topic()), rank(b.topic())),
		cmp.Compare(b.evidence(), a.evidence()), cmp.Compare(n, m),
		cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// evidence ranks how well a line explains a stall. One record can stall all partitions of a single-threaded consumer.
func (l *Line) evidence() int {
	if stillMs, _ := l.StillMs.Get(); stillMs < noticedMs && !l.Verdict.Has(Stalled) || !l.KnowsBlocking() {
		return 0
	}
	if l.InFlight != nil && l.InFlight.Running+l.InFlight.RetryWait > 0 {
		return 2
	}
	return 1
}

// amounts returns the lag, and how much of it has been read.
func (t *total) amounts() string {
	lag := "lag " + words.Count(t.waiting)
	switch {
	case t.waiting == 0:
	case t.unowned > 0 && len(t.lines) == 1:
		return lag + ", unassigned"
	case t.unowned > 0:
		return lag + ", " + words.Of(t.unowned, "partition") + " unassigned"
	case len(t.lines) == 1 && t.none == 1 && t.read == 0 && (t.gone || t.stillMs < noticedMs):
		return lag + ", no commit yet"
	case t.positions && t.unread == 0:
		return lag + " (fetched, not committed)"
	case t.positions && t.read > 0:
		return lag + " (" + words.Count(t.read) + " read)"
	case t.positions:
		return lag + " (unread)"
	}
	return lag
}

// rest tells since when a group that has reached the end has had nothing to do.
func (t *total) rest() string {
	if ms, _ := t.unchangedMs.Get(); ms >= noticedMs {
		return "idle for " + took(ms)
	}
	return ""
}

// trend tells how old the oldest waiting record is, and how long the group will need to
// catch up.
func (t *total) trend() string {
	var parts []string
	if t.oldestMs > 0 {
		age := took(t.oldestMs)
		if t.olderMaybe {
			age = "at least " + age
		}
		parts = append(parts, "oldest "+age)
	}
	switch {
	case t.gone, t.stillMs >= noticedMs:
	case t.oldestMs > 0 && t.oldestMs < DefaultWorkingMs: // the rise and fall between two commits
	case t.leftMs > 0:
		parts = append(parts, "catches up in about "+took(t.leftMs))
	case t.growing >= 1:
		parts = append(parts, "growing by "+words.Rate(t.growing)+"/s")
	}
	if t.elsewhere && len(t.lines) == 1 {
		parts = append(parts, "its consumer is busy with other partitions")
	}
	if t.none > 0 && len(t.lines) > 1 {
		parts = append(parts, "no commit in "+words.Of(t.none, "partition"))
	}
	return strings.Join(parts, ", ")
}
