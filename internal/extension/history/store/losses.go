package store

import (
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/extension/grouphealth"
	"github.com/tidemark-io/tidemark/internal/extension/grouploss"
	"github.com/tidemark-io/tidemark/internal/extension/series"
)

// ledgerShelf has an entry for each change of a loss. After one file's worth of them the whole ledger is written
// again, so no loss is pushed out.
var ledgerShelf = Shelf{Name: "ledger", MaxBytes: 16 << 20, Durable: true}

const (
	// stalledMs is the time without a round after which no group counts as monitored.
	stalledMs = 3 * maxIntervalMs
	// fewGroups is how many groups Groups returns without dividing them.
	fewGroups = 200
)

// Losses finds and stores the records that consumer groups have lost. Any goroutine may call it.
type Losses struct {
	store  *Store
	loaded chan struct{}

	mu       sync.Mutex
	ledger   grouploss.Ledger
	detector grouploss.Detector
	// writtenBytes counts the changes since the whole ledger was last written.
	writtenBytes int64
	observedMs   int64
}

func newLosses(st *Store) *Losses {
	return &Losses{store: st, loaded: make(chan struct{}), detector: grouploss.Detector{MaxBytes: MaxTrackedBytes}}
}

// Load reads the losses of earlier runs. Call it once. The next change writes them all again.
func (l *Losses) Load() {
	defer close(l.loaded)
	var lastMs int64
	l.store.Scan(ledgerShelf, func(atMs int64, payload []byte) bool {
		lastMs = atMs
		if loss, err := grouploss.ParseLoss(payload); err == nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.ledger.Merge(loss)
		}
		return true
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ledger.Renote(lastMs - maxIdleMs)
}

// Loaded is closed when Load has returned.
func (l *Losses) Loaded() <-chan struct{} { return l.loaded }

// Merge takes in the losses of another broker.
func (l *Losses) Merge(losses ...grouploss.Loss) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, loss := range losses {
		l.ledger.Merge(loss)
	}
}

func (l *Losses) observe(nowMs int64, samples []series.Sample, stated grouphealth.Expectations) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.observedMs = nowMs
	l.detector.Observe(&l.ledger, nowMs, samples, func(group string) bool { return stated.Of(group).Skips })
	l.save(nowMs)
}

// Settle ends the losses that are acknowledged, and those whose group or topic is gone. isGone may be nil.
func (l *Losses) Settle(nowMs int64, acknowledged []string, isGone func(*grouploss.Loss) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ids := map[string]bool{}
	for _, id := range acknowledged {
		ids[id] = true
	}
	ended := l.ledger.End(nowMs, func(loss *grouploss.Loss) string {
		switch {
		case len(ids) > 0 && ids[loss.ID()]:
			return grouploss.Acknowledged
		case isGone != nil && isGone(loss):
			return grouploss.Deleted
		}
		return ""
	})
	if ended {
		l.save(nowMs)
	}
}

func (l *Losses) save(nowMs int64) {
	changed, events := l.ledger.Changes(nowMs)
	for _, e := range events {
		l.store.Note(e)
	}
	for _, entry := range changed {
		l.store.Append(ledgerShelf, nowMs, entry)
		l.writtenBytes += int64(len(entry))
	}
	if l.writtenBytes > ledgerShelf.fileBytes() {
		l.writtenBytes = -int64(l.ledger.Resave()) // the next rounds write it, which must not cause another
	}
}

// NeedsFollowers is Detector.NeedsFollowers.
func (l *Losses) NeedsFollowers(s *series.Sample, o *series.Offsets) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.detector.NeedsFollowers(s, o)
}

// Overloaded notes that a round has left out active groups.
func (l *Losses) Overloaded(nowMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.detector.CannotSee(grouploss.BlindSpot{Cause: grouploss.MonitorFull}, nowMs+IntervalMs)
}

// BlindSpots returns where a loss could go unnoticed.
func (l *Losses) BlindSpots(nowMs int64) []grouploss.BlindSpot {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.observedMs > 0 && nowMs-l.observedMs > stalledMs {
		return []grouploss.BlindSpot{{Cause: grouploss.Unread}}
	}
	return l.detector.BlindSpots(&l.ledger, nowMs)
}

// Groups returns the groups with open losses. Of many, it returns only one of several parts.
func (l *Losses) Groups(part, parts int) (groups []string) {
	l.Encoded(func(loss *grouploss.Loss) bool {
		if loss.IsOpen() {
			groups = append(groups, loss.Group)
		}
		return false
	})
	if groups = slices.Compact(groups); len(groups) <= fewGroups {
		return groups
	}
	return groups[len(groups)*part/parts : len(groups)*(part+1)/parts]
}

// All returns a copy of the losses, including those that have ended.
func (l *Losses) All() []grouploss.Loss {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ledger.Losses()
}

// Encoded is Ledger.Encoded.
func (l *Losses) Encoded(visible func(*grouploss.Loss) bool) (losses [][]byte, digest uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ledger.Encoded(visible)
}
