package habit

// Sample has the offsets of a partition, or their sums in a topic, at one time.
type Sample struct {
	Ms, End, Committed int64
	// Markers is how many of the waiting offsets may be transaction markers, which many clients never commit.
	Markers int64
	// Upset is true if a member has come or gone since the sample before, or if nobody reads.
	Upset bool
}

func (s Sample) lag() int64 { return max(0, s.End-s.Committed) }

// follows reports whether nothing important can have been missed since the sample before.
func (s Sample) follows(before Sample) bool {
	return before.Ms > 0 && s.Ms-before.Ms <= maxStepMs && s.End >= before.End && s.Committed >= before.Committed
}

const (
	maxStepMs = 150_000
	// minPauseMs is far above the five seconds of an automatic commit. What is rarer than maxEveryMs must be stated.
	minPauseMs = 30_000
	maxEveryMs = 35 * 60_000
	// So many rounds of one kind in a row show a rhythm.
	enoughPauses = 3
	enoughPrompt = 20
)

// Every is the time between two commits in milliseconds, or one of two constants.
type Every int64

// The values of Every that are no time.
const (
	NotShown Every = 0
	Promptly Every = -1
)

// Best returns the shorter of two rhythms.
func Best(a, b Every) Every {
	if a == NotShown || b == NotShown {
		return a + b
	}
	return min(a, b)
}

// Ms returns for how long the group is known to pause, or 0.
func (e Every) Ms() int64 { return max(0, int64(e)) }

// round lasts from a sample until everything is committed that the log had then.
type round struct {
	beginMs, target int64
	movedMs         int64 // when the commit last moved, or the round began
	stillMs         int64 // the longest time for which it was seen to stand
	records         bool  // more than markers have waited
	upset           bool
}

// Rhythm learns how often a group commits. The zero value is ready.
type Rhythm struct {
	last    Sample
	round   round
	endedMs int64 // of the round before, 0 if it was not seen
	// pauses and prompt count the last rounds of their kind.
	pauses, prompt int
	// shortest is the least time between the ends of those pauses, and longestMs the longest of them.
	shortest  Every
	longestMs int64
	shown     Every
}

// Every returns the best rhythm that the group has shown.
func (r *Rhythm) Every() Every { return r.shown }

// NothingWaits corrects the last sample, whose uncommitted offsets turned out to hold no record.
func (r *Rhythm) NothingWaits() { r.round.target = r.last.Committed }

// Add takes the next sample into account.
func (r *Rhythm) Add(s Sample) {
	r.round.upset = r.round.upset || s.Upset
	moved := s.Committed > r.last.Committed
	switch {
	case !s.follows(r.last):
		*r = Rhythm{shown: r.shown}
		r.begin(s)
	case s.Committed >= r.round.target:
		if moved {
			r.end(s)
		}
		r.begin(s)
	case moved:
		r.round.movedMs = s.Ms
	default:
		r.round.stillMs = max(r.round.stillMs, s.Ms-r.round.movedMs)
		r.round.records = r.round.records || s.lag() > s.Markers
	}
	r.last = s
}

func (r *Rhythm) begin(s Sample) { r.round = round{beginMs: s.Ms, movedMs: s.Ms, target: s.End} }

func (r *Rhythm) end(s Sample) {
	// A consumer that takes several long steps for one round does not pause. It is slow.
	oneStep := 3*r.round.stillMs >= 2*(r.last.Ms-r.round.beginMs)
	switch {
	case r.round.stillMs < minPauseMs:
		r.pauses = 0
		r.prompt++
	case !r.round.records:
	case r.round.upset, !oneStep:
		r.pauses, r.prompt = 0, 0
	default:
		r.addPause(s)
	}
	if r.prompt >= enoughPrompt {
		r.shown = Promptly
	}
	r.endedMs = s.Ms
}

func (r *Rhythm) addPause(s Sample) {
	if r.pauses == 0 {
		r.shortest, r.longestMs = NotShown, 0
	} else {
		r.shortest = Best(r.shortest, Every(s.Ms-r.endedMs))
	}
	r.longestMs = max(r.longestMs, s.Ms-r.round.beginMs)
	r.pauses++
	r.prompt = 0
	// In a quiet topic, most of the time between two commits passes without a record.
	every := min(r.shortest, Every(2*r.longestMs))
	if r.pauses >= enoughPauses && every <= maxEveryMs {
		r.shown = Best(r.shown, every)
	}
}
