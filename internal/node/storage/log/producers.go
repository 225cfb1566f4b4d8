package log

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// snapshotBytes is how many bytes may be appended before a checkpoint also writes a
// producer snapshot. A restart replays the log from the newest snapshot on.
const snapshotBytes = 1 << 20

// The quiet logs of a data directory share replayBudgetBytes. A replay of minReplayBytes costs no more than a snapshot.
const replayBudgetBytes, minReplayBytes = 8 << 20, 16 << 10

// quietSnapshotBytes takes the place of snapshotBytes for a log that has got nothing since the last checkpoint.
func quietSnapshotBytes(logs int64) int64 {
	return min(max(replayBudgetBytes/max(logs, 1), minReplayBytes), snapshotBytes)
}

// producers is the producer state of a log, and the bookkeeping for its snapshots. Log.mu
// guards it.
type producers struct {
	*producerstate.Manager
	tp     types.TopicPartition
	segs   *segments.List
	logger *slog.Logger

	sinceSnap int64                   // bytes appended since the newest snapshot
	seenBytes int64                   // sinceSnap after the last checkpoint
	strayOf   int64                   // offset of the newest snapshot within a segment, or none
	atRoll    *producerstate.Snapshot // taken at a roll, to be written by the next checkpoint
	partial   bool                    // the last reload has failed, or a truncation has not come as far as its reload
}

// openProducers finds the snapshots among names. The state stays empty until reload.
func openProducers(fs vfs.FS, segs *segments.List, names []string, tp types.TopicPartition, expirationMs int64, logger *slog.Logger) (producers, error) {
	p := producers{tp: tp, segs: segs, logger: logger, strayOf: none}
	var err error
	p.Manager, err = producerstate.Open(producerstate.Options{
		FS: fs, Dir: segs.Path(""), Names: names, ExpirationMs: expirationMs,
		OnCorrupt: func(path string, reason error) {
			logger.Warn("a producer snapshot does not verify; its producers are read from the log", "file", filepath.Base(path),
				"partition", tp.String(), "reason", reason)
		},
	})
	if err != nil {
		return p, err
	}
	var bases []int64
	for _, s := range segs.View() {
		bases = append(bases, s.BaseOffset())
	}
	if err := p.RemoveStraySnapshots(bases); err != nil {
		return p, err
	}
	if newest, ok := p.LatestSnapshot(); ok && newest > bases[len(bases)-1] {
		p.strayOf = newest
	}
	return p, nil
}

// reload rebuilds the producer state from the newest snapshot up to end and the batches after
// it, even those below start. tiered are the producers at the end of the log's tiered part, whose
// batches the segments may lack. After an error it may be called again.
//
// Only the headers are read, which are usually right even if a batch is damaged. If they contradict each other, one of them
// is not, so the batches are replayed again without those that fail their CRC.
func (p *producers) reload(start, end, nowMs int64, tiered []producerstate.Entry) error {
	err := p.replayUpTo(start, end, nowMs, tiered, func(record.Batch, *segment.Segment) bool { return true })
	if errors.Is(err, errContradiction) {
		return p.replayUpTo(start, end, nowMs, tiered, isIntact)
	}
	return err
}

var errContradiction = errors.New("a batch contradicts those before it")

func isIntact(b record.Batch, seg *segment.Segment) bool {
	err := seg.Batches(b.BaseOffset(), func(record.Batch) (bool, error) { return false, nil })
	return !errors.Is(err, segment.ErrCorrupt)
}

func (p *producers) replayUpTo(start, end, nowMs int64, tiered []producerstate.Entry, counts func(record.Batch, *segment.Segment) bool) error {
	if p.partial {
		p.SetEndOffset(none) // otherwise what is there could pass for the state at end
	}
	p.partial = true
	p.sinceSnap = 0
	if err := p.reloadUpTo(start, end, nowMs); err != nil {
		return err
	}
	from := p.EndOffset()
	p.atRoll = nil
	if p.strayOf > end {
		p.strayOf = none
	}
	if from < end {
		err := p.segs.Walk(from, func(b record.Batch, seg *segment.Segment) error {
			p.sinceSnap += int64(b.LengthBytes())
			if !b.HasProducerID() || b.LastOffset() < from || !counts(b, seg) {
				return nil
			}
			return replay(p.tp, p.State, b, nowMs, func(t producerstate.AbortedTxn) error { return p.restoreAborted(seg, t) })
		})
		if err != nil {
			return err
		}
	}
	p.AddMissingUnlessExpired(tiered, nowMs)
	p.OnHighWatermark(start)
	p.SetEndOffset(end)
	p.partial = false
	return nil
}

// replay applies one batch to a producer state. It calls aborted for each transaction
// that the batch aborts.
func replay(tp types.TopicPartition, st *producerstate.State, b record.Batch, nowMs int64, aborted func(producerstate.AbortedTxn) error) error {
	view, err := producerstate.BatchOf(b)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", segment.ErrCorrupt, tp, err)
	}
	_, done, err := st.Apply(view, record.OriginReplication, nowMs)
	if err != nil {
		return fmt.Errorf("replay producers of %s at offset %d: %w: %w", tp, b.BaseOffset(), errContradiction, err)
	}
	for _, c := range done {
		if t, ok := st.Aborted(c); ok {
			if err := aborted(t); err != nil {
				return err
			}
		}
		if err := st.CompleteTxn(c); err != nil {
			return err
		}
	}
	return nil
}

// restoreAborted adds an aborted transaction that a replay found to the segment's
// transaction index, unless it is there already. A corrupt index is left to its check (aborted.go).
func (p *producers) restoreAborted(seg *segment.Segment, t producerstate.AbortedTxn) error {
	p.segs.NamesChanged()
	if err := seg.RestoreAborted(index.AbortedTxn(t)); !errors.Is(err, index.ErrCorrupt) {
		return err
	}
	return nil
}

// captureAtRoll copies the producer state at the start of a new segment. The next
// checkpoint writes it, because with many producers that takes longer than an append may
// wait. If the log rolls several times before the checkpoint, only the first copy is
// kept: each one may need as much memory as the state itself.
func (p *producers) captureAtRoll(base int64) {
	p.SetEndOffset(base)
	if p.atRoll != nil {
		return
	}
	if s, ok := p.Capture(); ok {
		p.atRoll, p.sinceSnap = &s, 0
	}
}

// dueSnapshots returns the snapshots to write. inside reports whether the last of them
// lies within a segment.
func (p *producers) dueSnapshots(quietBytes int64) (due []producerstate.Snapshot, inside bool) {
	if p.atRoll != nil {
		due = append(due, *p.atRoll)
		p.atRoll = nil
	}
	isQuiet := p.sinceSnap == p.seenBytes
	p.seenBytes = p.sinceSnap
	if p.sinceSnap >= snapshotBytes || isQuiet && p.sinceSnap >= quietBytes {
		p.sinceSnap, p.seenBytes = 0, 0
		if s, ok := p.Capture(); ok {
			return append(due, s), true
		}
	}
	return due, false
}

// written notes the snapshots that dueSnapshots returned as written, and removes the one
// within a segment that they replace.
func (p *producers) written(due []producerstate.Snapshot, inside bool) {
	for _, s := range due {
		p.Keep(s)
	}
	if inside {
		newest := due[len(due)-1]
		p.dropStray(p.strayOf)
		p.strayOf = newest.Offset
		due = due[:len(due)-1]
	}
	for _, s := range due {
		p.dropStray(s.Offset) // retention may have deleted its segment meanwhile
	}
}

// dropStray removes a snapshot, unless a segment begins at its offset.
func (p *producers) dropStray(offset int64) {
	if offset == none || p.segs.View().Has(offset) {
		return
	}
	if err := p.RemoveSnapshot(offset); err != nil {
		p.logger.Warn("an old producer snapshot was not removed", "partition", p.tp.String(), "error", err)
	}
}

// Producers gives access to the producers that a log remembers.
type Producers struct{ l *Log }

// Producers returns the producers of the log.
func (l *Log) Producers() Producers { return Producers{l} }

// All returns the state of every producer.
func (p Producers) All() []producerstate.Entry {
	p.l.mu.Lock()
	all := p.l.producers.Producers()
	p.l.mu.Unlock()
	return all.Entries()
}

// InTransaction returns the state of those that have a transaction open.
func (p Producers) InTransaction() []producerstate.Entry {
	p.l.mu.Lock()
	defer p.l.mu.Unlock()
	return p.l.producers.Undecided()
}

// Guard returns the guard for AppendInput. Verification can be switched off only for
// producers that add their partitions themselves.
func (p Producers) Guard(producer record.Producer, sequence int32, implicit bool) (producerstate.Guard, error) {
	m := p.l.home.m
	if !implicit && !m.cfg.Load().VerifyTransactions {
		return producerstate.Unverified, nil
	}
	p.l.mu.Lock()
	defer p.l.mu.Unlock()
	return p.l.producers.Guard(producer, sequence, implicit, m.o.Now())
}

// ExpirationMs returns producer.id.expiration.ms.
func (p Producers) ExpirationMs() int64 { return p.l.home.m.cfg.Load().ProducerIDExpirationMs }

// RemoveExpired forgets those that have written nothing for producer.id.expiration.ms. It
// returns how many.
func (p Producers) RemoveExpired(nowMs int64) int {
	p.l.mu.Lock()
	defer p.l.mu.Unlock()
	p.l.producers.SetExpirationMs(p.l.home.m.cfg.Load().ProducerIDExpirationMs)
	return p.l.producers.RemoveExpired(nowMs)
}
