package segments

import (
	"errors"
	"fmt"
	"math"

	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Range is a part of one segment's file.
type Range struct {
	segment.ReadResult
	// Segment is the index of that segment in the View.
	Segment int
	// More is set if later segments hold batches below the upper bound. A read ends with
	// its segment.
	More bool
}

// Request says what to read.
type Request struct {
	Offset   int64
	Upper    int64 // exclusive
	MaxBytes int
	// MinOneBatch returns the first batch whole even if it is larger than MaxBytes.
	MinOneBatch bool
}

// Read returns batches from a single segment, beginning with the one that holds r.Offset.
// If compaction has removed that one, it begins with the next. File is nil if there is
// nothing to return. The caller must release it.
func (v View) Read(r *Request) (Range, error) {
	for i := v.Floor(r.Offset); i < len(v) && v[i].BaseOffset() < r.Upper; i++ {
		seg, next := v[i], int64(math.MaxInt64)
		if i+1 < len(v) {
			next = v[i+1].BaseOffset()
		}
		limit := seg.Size()
		if next > r.Upper {
			var err error
			if limit, err = seg.EndPosition(r.Upper); err != nil {
				return Range{}, err
			}
		}
		got, ok, err := seg.Read(r.Offset, r.MaxBytes, limit, r.MinOneBatch)
		if err != nil || ok {
			return Range{ReadResult: got, Segment: i, More: next < r.Upper}, err
		}
	}
	return Range{}, nil
}

// Aborted returns the aborted transactions that overlap [from, upper) and end in the
// segments of v. If a transaction index is corrupt or has not been checked, it calls
// repair, and reads the index again.
func (v View) Aborted(from, upper int64, repair func(*segment.Segment, error) error) ([]index.AbortedTxn, error) {
	var found []index.AbortedTxn
	for _, seg := range v {
		out, complete, err := seg.CollectAborted(found, from, upper)
		// A check can be followed by damage, and by a truncation that calls for another check.
		for tries := 0; tries < maxRepairs && needsRepair(err); tries++ {
			if err = repair(seg, err); err == nil {
				out, complete, err = seg.CollectAborted(found, from, upper)
			}
		}
		if needsRepair(err) {
			return nil, fmt.Errorf("%w: the transaction index of %s: %w", segment.ErrCorrupt, seg.LogPath(), err)
		}
		if err != nil || complete {
			return out, err
		}
		found = out
	}
	return found, nil
}

// maxRepairs limits how often one read has the same transaction index repaired.
const maxRepairs = 3

func needsRepair(err error) bool {
	return err != nil && (errors.Is(err, index.ErrCorrupt) || errors.As(err, new(segment.UncheckedError)))
}

// AbortedIn returns the aborted transactions that a reader of r must know: those that
// overlap the offsets from the requested one to the end of r, or to upper if that is lower
// (LocalLog.addAbortedTransactions).
func (v View) AbortedIn(r *Range, from, upper int64, repair func(*segment.Segment, error) error) ([]index.AbortedTxn, error) {
	until, ok, err := v[r.Segment].OffsetAfter(r.Pos + int64(r.Len))
	if err != nil {
		return nil, err
	}
	if ok {
		upper = min(upper, until)
	}
	return v[r.Segment:].Aborted(from, upper, repair)
}

// OffsetAfter returns an offset above all that r has, and at most upper. Without a usable index entry, that is the end of the segment.
func (v View) OffsetAfter(r *Range, upper int64) int64 {
	if r.Segment+1 < len(v) {
		upper = min(upper, v[r.Segment+1].BaseOffset())
	}
	if until, ok, err := v[r.Segment].OffsetAfter(r.Pos + int64(r.Len)); ok && err == nil {
		return min(upper, until)
	}
	return upper
}

// FirstSince returns the first record at or after offset start with timestamp ts or
// later. It looks at segments that begin below upper.
func (v View) FirstSince(ts, start, upper int64) (segment.Found, bool, error) {
	for _, seg := range v[v.Floor(start):] {
		if seg.Size() == 0 || seg.BaseOffset() >= upper {
			continue
		}
		largest, err := seg.MaxTimestamp()
		if err != nil {
			return segment.Found{}, false, err
		}
		if largest.TimestampMs < ts {
			continue
		}
		f, ok, err := seg.FindTimestamp(ts, start)
		if err != nil || ok {
			return f, ok, err
		}
	}
	return segment.Found{}, false, nil
}

// Latest returns the first record with the largest timestamp.
func (v View) Latest() (segment.Found, bool, error) {
	var best *segment.Segment
	bestTs := int64(-1)
	for _, seg := range v {
		t, err := seg.MaxTimestamp()
		if err != nil {
			return segment.Found{}, false, err
		}
		if t.TimestampMs > bestTs {
			best, bestTs = seg, t.TimestampMs
		}
	}
	if best == nil {
		return segment.Found{}, false, nil
	}
	return best.FindMaxTimestamp()
}

// Walk calls fn with each batch that ends at or above offset from, and with its segment.
// Callers use it to rebuild what is derived from the log. If a segment is damaged, Walk
// reports that to the logger and continues with the next segment, because the other
// segments can still be used.
func (l *List) Walk(from int64, fn func(record.Batch, *segment.Segment) error) error {
	v := l.View()
	for _, s := range v[v.Floor(from):] {
		err := s.Walk(max(from, s.BaseOffset()), func(b record.Batch, _ int64) (bool, error) { return true, fn(b, s) })
		if errors.Is(err, segment.ErrCorrupt) {
			l.logger.Error("damaged data in the durable part of the log", "directory", l.dir.Path(), "segment", s.BaseOffset(), "error", err)
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}
