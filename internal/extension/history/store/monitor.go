package store

import (
	"cmp"
	"sync"

	"github.com/tidemark-io/tidemark/internal/extension/series"
)

const (
	// IntervalMs is the shortest time between two rounds of samples.
	IntervalMs = 5000
	// AllEveryMs is the longest time for which a round may leave out a group that rests.
	AllEveryMs = 5 * 60_000

	// The interval grows, so that in each IntervalMs only so many rows are written, and so many offsets sampled.
	rowsPerInterval    = 1000
	offsetsPerInterval = 10_000
	maxIntervalMs      = 60_000
)

// Monitor keeps the series of one node or recorder. One goroutine calls Round, Coarsen and End, and any may call Answer.
type Monitor struct {
	// Losses has the records that groups have lost. Round adds to it.
	Losses *Losses

	store *Store
	// uncoarsenedMs is, for each tier, the time of its first entry that the next tier lacks. It is 0 if there is none.
	uncoarsenedMs [len(tiers)]int64
	writtenMs     [len(tiers)]int64

	mu      sync.Mutex
	tracker tracker
}

// NewMonitor returns a monitor that writes to st. The caller flushes that.
func NewMonitor(st *Store) *Monitor {
	return &Monitor{Losses: newLosses(st), store: st, tracker: tracker{tracks: map[series.Key]*track{}, refused: map[series.Key]int64{}, maxBytes: MaxTrackedBytes}}
}

// LimitTo replaces MaxTrackedBytes. Call it before the first round.
func (k *Monitor) LimitTo(maxBytes int) {
	k.tracker.maxBytes = maxBytes
	k.Losses.detector.MaxBytes = maxBytes
}

// Round takes the samples of one moment, and does no I/O. It returns the interval at which such rounds are affordable.
func (k *Monitor) Round(nowMs int64, samples []series.Sample) (intervalMs int64) {
	k.FindLosses(nowMs, samples)
	k.mu.Lock()
	defer k.mu.Unlock()
	out := k.tracker.round(nowMs, samples)
	k.write(0, nowMs, out.rows)
	for _, e := range out.events {
		k.store.Note(e)
	}
	// Idle groups are sampled less often if they are many, so they do not slow the others down.
	rows, offsets := 0, 0
	for i := range samples {
		if s := &samples[i]; s.Group == "" || !s.IsIdle(nowMs) {
			rows, offsets = rows+1, offsets+1+len(s.Partitions)
		}
	}
	load := max(min(len(out.rows), rows)/rowsPerInterval, offsets/offsetsPerInterval)
	return min(int64(1+load)*IntervalMs, maxIntervalMs)
}

// FindLosses is the part of Round that needs no fixed interval, and not all groups.
func (k *Monitor) FindLosses(nowMs int64, samples []series.Sample) {
	k.mu.Lock()
	stated := k.tracker.late.stated
	k.mu.Unlock()
	k.Losses.observe(nowMs, samples, stated)
}

// End writes the idle times, before a stop. It does no I/O, and need not wait for a Coarsen that hangs.
func (k *Monitor) End() {
	k.mu.Lock()
	defer k.mu.Unlock()
	atMs := k.tracker.roundMs + 1 // a coarse entry may cover the last round already
	for _, entry := range series.Encode(k.tracker.end().rows) {
		k.store.Append(tiers[0].Shelf, atMs, entry)
	}
}

func (k *Monitor) write(tier int, nowMs int64, rows []series.Row) {
	for _, entry := range series.Encode(rows) {
		k.store.Append(tiers[tier].Shelf, nowMs, entry)
		k.writtenMs[tier] = nowMs
		k.uncoarsenedMs[tier] = cmp.Or(k.uncoarsenedMs[tier], nowMs)
	}
}

// Answer reads what q asks for, of the series for which visible returns true.
func (k *Monitor) Answer(nowMs int64, q series.Question, visible func(series.Key) bool) series.Answer {
	if q.Standing {
		return k.standings(nowMs, q.Groups, visible)
	}
	c := series.NewCollector(q, visible)
	idle, refusedMs := k.unwritten(c.Wants) // first, or a round could write them behind the scan
	problem := k.read(nowMs, q, c.Add)
	for _, row := range idle {
		c.Add(row)
	}
	if refusedMs > max(0, q.FromMs) {
		problem = "there are more groups and partitions than it follows"
	}
	a := c.Answer()
	a.Problem = cmp.Or(a.Problem, problem)
	return a
}

func (k *Monitor) unwritten(wants func(series.Key) bool) (idle []series.Row, refusedMs int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var out output
	for key, tr := range k.tracker.tracks {
		if tr.idle.ToMs != 0 && wants(key) {
			out.rows = append(out.rows, series.Row{Key: key, Point: tr.idle})
		}
	}
	out.sortRows()
	for key, atMs := range k.tracker.refused {
		if key == (series.Key{}) || wants(key) {
			refusedMs = max(refusedMs, atMs)
		}
	}
	return out.rows, refusedMs
}
