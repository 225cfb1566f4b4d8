package log

import (
	"errors"
	"io/fs"
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// This file checks the transaction index of a segment when it is first used: by a read_committed fetch, a compaction
// or an upload. Usually the summary has its checksum. Otherwise the markers of the segment are read, once.

// txnCheck lets one check run at a time. Appends go on meanwhile.
type txnCheck struct {
	mu sync.Mutex
	// reached is where the last check has ended. Compacted segments have no snapshots, and each check would
	// otherwise read the log from its start.
	reached openTxns
}

// openTxns are the producers that have a transaction open at offset.
type openTxns struct {
	offset     int64
	generation uint64
	producers  []producerstate.Entry
}

// first returns the offset at which the oldest of the transactions began, or o.offset if there is none.
func (o openTxns) first() int64 {
	if first, ok := producerstate.StateOf(o.producers).FirstUndecidedOffset(); ok {
		return first
	}
	return o.offset
}

// doubtTxns is the step of open that has all transaction indexes checked before their first use. That of the active
// segment is checked at once if an append could not continue it.
func (l *Log) doubtTxns(summary *segments.Summary) error {
	end, active := l.end.Load(), l.segs.Active()
	l.segs.DoubtAborted(summary, end)
	last, err := active.LastAborted()
	if errors.Is(err, index.ErrCorrupt) || err == nil && last >= end {
		return l.checkTxns(active)
	}
	return err
}

// repairTxns makes the transaction index of a segment fit for use. reason is the error of CollectAborted.
func (l *Log) repairTxns(seg *segment.Segment, reason error) error {
	l.txnCheck.mu.Lock()
	defer l.txnCheck.mu.Unlock()
	var unchecked segment.UncheckedError
	if !errors.As(reason, &unchecked) { // the file has changed since it was checked
		l.mu.Lock()
		v := l.segs.View()
		seg.DoubtAborted(segment.AbortedSum{}, v.EndOf(v.Floor(seg.BaseOffset()), l.end.Load()))
		l.mu.Unlock()
		return l.checkTxns(seg)
	}
	// A reader of earlier segments needs this one only for transactions that were open when it began. Without this
	// step, the first fetch of a log without a summary would read all later segments.
	if base := seg.BaseOffset(); unchecked.Upper <= base {
		if open := l.knownOpenTxns(base); open.offset == base && open.first() >= unchecked.Upper {
			seg.NoteDecidedBelow(open.first())
			return nil
		}
	}
	return l.checkTxns(seg)
}

// checkTxns checks the transaction index of a segment, and rebuilds it if it is wrong. The caller holds l.txnCheck.mu,
// or is opening the log.
func (l *Log) checkTxns(seg *segment.Segment) error {
	l.mu.Lock()
	generation := l.segs.Generation()
	l.mu.Unlock()
	check, err := seg.CheckAborted()
	if err != nil || check.Done {
		return err
	}
	found, err := l.abortedIn(seg, check.From, check.End)
	lacked := false
	l.mu.Lock()
	switch {
	case l.gone.Load() || l.cutting != nil || l.segs.Generation() != generation:
		err = kerrors.New(kerrors.KafkaStorageError, "%s was truncated or closed while its aborted transactions were read", l.tp)
	case !slices.Contains(l.segs.View(), seg):
		err = fs.ErrNotExist // List.Read asks again, with the new segments
	case err == nil:
		lacked, err = seg.ConfirmAborted(append(check.Proven, found...))
	}
	l.mu.Unlock()
	if err != nil {
		return err
	}
	if lacked || check.Damage != nil {
		l.home.logger.Warn("rebuilding a transaction index from the log, because it is missing or wrong",
			"partition", l.tp.String(), "segment", seg.BaseOffset(), "reason", check.Damage)
	}
	if check.From < check.End && l.SizeBytes() > unsummarizedBytes {
		l.summarizeSoon()
	}
	return nil
}

// abortedIn returns the transactions that the markers of seg from offset from to end abort.
func (l *Log) abortedIn(seg *segment.Segment, from, end int64) ([]index.AbortedTxn, error) {
	if from >= end || seg.Size() == 0 {
		return nil, nil
	}
	hasMarker := false
	err := seg.Walk(from, func(b record.Batch, _ int64) (bool, error) {
		hasMarker = b.IsControl() && b.BaseOffset() < end
		return !hasMarker && b.NextOffset() < end, nil
	})
	if err != nil || !hasMarker {
		return nil, err
	}
	var found []index.AbortedTxn
	_, err = l.replayTxns(from, end, func(t producerstate.AbortedTxn) error {
		if t.LastOffset >= from {
			found = append(found, index.AbortedTxn(t))
		}
		return nil
	})
	return found, err
}

// replayTxns follows the transactions up to offset end, and returns those that are open there. It begins at or below
// offset from, and calls aborted for each abort on the way.
func (l *Log) replayTxns(from, end int64, aborted func(producerstate.AbortedTxn) error) (openTxns, error) {
	open, v := l.knownOpenTxns(from), l.segs.View()
	begin := max(open.offset, v[0].BaseOffset())
	st := producerstate.StateOf(open.producers)
	for _, seg := range v[v.Floor(begin):] {
		if seg.BaseOffset() >= end {
			break
		}
		err := seg.Walk(max(begin, seg.BaseOffset()), func(b record.Batch, _ int64) (bool, error) {
			if b.BaseOffset() >= end || !b.IsTransactional() && !b.IsControl() {
				return b.BaseOffset() < end, nil
			}
			st.OnHighWatermark(b.BaseOffset()) // or the state would keep every ended transaction
			return true, replay(l.tp, st, b, 0, aborted)
		})
		if err != nil {
			return openTxns{}, err
		}
	}
	l.txnCheck.reached = openTxns{offset: end, generation: open.generation, producers: st.Undecided()}
	return l.txnCheck.reached, nil
}

// knownOpenTxns returns the open transactions at the highest offset, up to limit, for which a producer snapshot or
// the last check has them. Without either, the offset is none.
func (l *Log) knownOpenTxns(limit int64) openTxns {
	l.mu.Lock()
	known := openTxns{offset: none, generation: l.segs.Generation()}
	snapshots, first := l.producers.SnapshotOffsets(), l.segs.View()[0].BaseOffset()
	l.mu.Unlock()
	if r := l.txnCheck.reached; r.generation == known.generation && first <= r.offset && r.offset <= limit {
		known = r
	}
	for _, offset := range slices.Backward(snapshots) {
		if offset > limit || offset < first || offset <= known.offset {
			continue
		}
		entries, err := l.producers.ReadSnapshot(offset)
		if err != nil {
			continue // an older one will do, or the log itself
		}
		return openTxns{offset: offset, generation: known.generation, producers: producerstate.StateOf(entries).Undecided()}
	}
	return known
}
