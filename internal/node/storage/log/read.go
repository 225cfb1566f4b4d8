package log

import (
	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// Read returns batches from a single segment, beginning with the one that holds
// StartOffset. If StartOffset is below the log start or above the log end, Read returns
// OFFSET_OUT_OF_RANGE. If only the bucket has it, the error is OFFSET_MOVED_TO_TIERED_STORAGE.
// If it is at or above UpperBound, the result is empty. While the log AwaitsPeers, missing and damaged records get
// KAFKA_STORAGE_ERROR, on which clients try again.
func (l *Log) Read(in ReadInput) (ReadResult, error) {
	if err := l.usable(); err != nil {
		return ReadResult{}, err
	}
	var r ReadResult
	err := l.segs.Read(func(v segments.View) (err error) {
		r, err = l.readUpToGap(in, v)
		return err
	})
	if isCorrupt(err) && !in.passesGaps && l.AwaitsPeers() {
		l.lookForGapsSoon()
		return r, kerrors.New(kerrors.KafkaStorageError, "%v; %s", err, damageRemedy)
	}
	return r, l.storage(err, "read the log")
}

// readUpToGap is read for a log that may have gaps. The segments would pass over missing records.
func (l *Log) readUpToGap(in ReadInput, v segments.View) (ReadResult, error) {
	g, stops := l.gapFor(&in)
	for l.segs.Changed(v) { // the gaps may be those of other segments
		v = l.segs.View()
		g, stops = l.gapFor(&in)
	}
	if stops {
		in.UpperBound = g.Start
	}
	r, err := l.read(&in, v)
	if err == nil && stops && r.SizeBytes == 0 && !r.FirstBatchIncomplete {
		r.Release()
		return ReadResult{LogStartOffset: r.LogStartOffset}, errGap(l.tp, g)
	}
	return r, err
}

// gapFor returns the first missing records that a read must not pass over.
func (l *Log) gapFor(in *ReadInput) (ranges.Gap, bool) {
	if in.passesGaps || !in.ForCopy && !l.AwaitsPeers() {
		return ranges.Gap{}, false
	}
	for _, g := range l.ranges.Load().Lacked() {
		if !g.HasSegment() && in.StartOffset < min(g.End, in.UpperBound) && g.Start < in.UpperBound {
			return g, true
		}
	}
	return ranges.Gap{}, false
}

func (l *Log) read(in *ReadInput, v segments.View) (ReadResult, error) {
	set := l.ranges.Load()
	r := ReadResult{LogStartOffset: set.Start}
	if in.IncludeAborted {
		r.Aborted = []wire.AbortedTransaction{}
	}
	end := l.end.Load()
	if in.StartOffset < r.LogStartOffset || in.StartOffset > end {
		return r, kerrors.New(kerrors.OffsetOutOfRange, "offset %d of %s is outside [%d, %d]", in.StartOffset, l.tp, r.LogStartOffset, end)
	}
	if in.StartOffset < set.Local {
		return r, kerrors.OffsetMovedToTieredStorage
	}
	upper := min(in.UpperBound, end)
	if in.StartOffset >= upper {
		return r, nil
	}
	got, err := v.Read(&segments.Request{Offset: in.StartOffset, Upper: upper, MaxBytes: in.MaxBytes, MinOneBatch: in.MinOneBatch})
	if err != nil {
		return r, err
	}
	r.FirstBatchIncomplete = got.FirstIncomplete
	if got.File == nil {
		return r, nil
	}
	r.OlderSegment = got.More
	r.Records = wire.Range{File: got.File, Pos: got.Pos, Len: got.Len}
	r.SizeBytes = got.Len
	if in.IncludeEnd {
		r.End = upper
		if isCut := got.More || got.Len >= in.MaxBytes; isCut {
			r.End = v.OffsetAfter(&got, upper)
		}
	}
	if in.IncludeAborted {
		found, err := v.AbortedIn(&got, in.StartOffset, upper, l.repairTxns)
		if err != nil {
			r.Release()
			return r, err
		}
		for _, t := range found {
			r.Aborted = append(r.Aborted, wire.AbortedTransaction{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset})
		}
	}
	return r, nil
}

// OffsetForTimestamp returns the first local record with timestamp ts or later. It returns
// false if there is none below offset upper. It answers ListOffsets with a time (case
// C049).
func (l *Log) OffsetForTimestamp(ts, upper int64) (TimestampOffset, bool, error) {
	f, ok, err := l.find("look up a time in the log", func(v segments.View) (segment.Found, bool, error) {
		return v.FirstSince(ts, l.LocalStartOffset(), upper)
	})
	if err == nil && ok && l.AwaitsPeers() { // the first such record may be a missing one
		err = l.refuseGaps(l.LogStartOffset(), f.Offset)
	}
	return f, ok && f.Offset < upper, err
}

// OffsetForMaxTimestamp returns the first record with the largest timestamp in the log.
// It answers ListOffsets with timestamp -3 (case C051).
func (l *Log) OffsetForMaxTimestamp() (TimestampOffset, bool, error) {
	return l.find("look up the latest time in the log", segments.View.Latest)
}

func (l *Log) find(what string, search func(segments.View) (segment.Found, bool, error)) (TimestampOffset, bool, error) {
	if err := l.usable(); err != nil {
		return TimestampOffset{}, false, err
	}
	var f segment.Found
	var ok bool
	err := l.segs.Read(func(v segments.View) (err error) {
		f, ok, err = search(v)
		return err
	})
	return TimestampOffset(f), ok, l.storage(err, what)
}
