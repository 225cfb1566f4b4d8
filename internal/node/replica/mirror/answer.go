package mirror

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// compareLimitBytes limits the decompressed records of a batch that compaction has changed on one side.
const compareLimitBytes = 128 << 20

// Answer is one partition of the source's Fetch response.
type Answer struct {
	Code                                kerrors.Code
	LogStart, HighWatermark, LastStable int64
	// Records may end within a batch. Fetched changes them in place.
	Records []byte
	// First means that no partition before this one has records. A source then sends at least one whole batch (KIP-74).
	First bool
}

// Tail is what Fetched needs of the local log, if the answer has records.
type Tail struct {
	LeaderEpoch int32
	// Last is the batch that holds the log's last offset, or nil if there is none. Only Question.Compares needs it.
	Last record.Batch
	// InTransaction has the ids of the producers with an open transaction.
	InTransaction []int64
}

// Action says what a leader does after an answer.
type Action int8

const (
	// Nothing is to be done.
	Nothing Action = iota
	// Append the batches of the step, and call Applied.
	Append
	// StartAgain with an empty log at Step.Start, and call Applied.
	StartAgain
	// AskBounds of the source's log with ListOffsets, and call Bounded.
	AskBounds
	// LookUp the partition in the source's metadata again, and call LookedUp.
	LookUp
)

// Step is the next thing that a leader does.
type Step struct {
	Action Action
	// End is the log end for which the step was decided.
	End int64
	// Batches are whole and stamped. If the log is empty, the first may begin below End, which then stays the log
	// start.
	Batches []byte
	Start   int64
	// Loads marks a step of a restore (NextOfLoad).
	Loads bool
}

// Fits reports whether the step may change the log now. The state may have changed while the source was asked, so the
// caller holds the lock under which it changes, from before this call until the step is carried out.
func (s Step) Fits(l Local) bool {
	if s.Loads {
		return l.State == mirroring.Stopped && l.End == s.End
	}
	if s.Action == StartAgain && l.State != mirroring.Starting {
		return false
	}
	return l.State.Copies() && l.End == s.End
}

// Fetched decides what the answer to a question means. l is the partition as it is now.
func (c *Copy) Fetched(nowMs int64, q Question, a Answer, l Local, tail Tail) Step {
	switch {
	case q.End != l.End:
		return Step{}
	case a.Code == kerrors.CorruptMessage:
		return c.holdAs(nowMs, mirroring.Unreadable, q.Offset, "the source answers that its log is damaged")
	case a.Code == kerrors.OffsetOutOfRange, a.Code == kerrors.None && a.HighWatermark < l.End:
		// A new leader of the source may show a high watermark that is too low. ListOffsets waits until it is sure.
		c.Interrupted()
		return Step{Action: AskBounds}
	case a.Code != kerrors.None:
		c.Refused(nowMs, a.Code)
		return Step{Action: LookUp}
	}
	c.progress.saw(nowMs, a.LogStart, a.HighWatermark, a.LastStable)
	first, err := firstBatch(a.Records)
	switch {
	case err != nil:
		return c.unreadable(nowMs, q.Offset, err)
	case first == nil && a.First && len(a.Records) > 0:
		return c.unreadable(nowMs, q.Offset, record.ErrShort)
	case first == nil && (q.Compares || a.HighWatermark > l.End):
		// Other partitions have filled the response, so it shows nothing.
		if c.link != mirroring.LinkBlocked {
			c.answers()
		}
		return Step{}
	case q.Compares && first.BaseOffset() < l.End:
		if !c.compare(nowMs, first, tail.Last, l) {
			return Step{}
		}
		a.Records = a.Records[len(first):]
	case q.Compares && c.doubted: // the source has compacted the batch away
		return c.beyondComparison(nowMs, l)
	}
	return c.take(nowMs, a, l, tail)
}

// firstBatch returns nil if records have no whole batch.
func firstBatch(records []byte) (record.Batch, error) {
	b, err := record.Parse(records)
	if errors.Is(err, record.ErrShort) {
		return nil, nil
	}
	if err == nil {
		err = b.Verify()
	}
	return b, err
}

// compare reports whether the source's batch is the last one of the log. Otherwise it holds the partition.
func (c *Copy) compare(nowMs int64, theirs, ours record.Batch, l Local) bool {
	if ours == nil && c.doubted {
		c.beyondComparison(nowMs, l)
		return false
	}
	same := theirs.NextOffset() == l.End
	at := theirs.BaseOffset()
	if ours != nil {
		var err error
		if same, err = mirroring.SameBatch(ours, theirs, compareLimitBytes); err != nil {
			c.unreadable(nowMs, at, err)
			return false
		}
		at = ours.BaseOffset()
	}
	if !same {
		c.diverged(nowMs, at, l)
		return false
	}
	c.doubted = false
	c.progress.lastTimestampMs = theirs.MaxTimestamp()
	return true
}

func (c *Copy) diverged(nowMs, at int64, l Local) Step {
	c.doubted = !l.empty()
	return c.holdAs(nowMs, mirroring.Diverged, at, fmt.Sprintf("the source has another batch at offset %d", at))
}

func (c *Copy) beyondComparison(nowMs int64, l Local) Step {
	at := l.End - 1
	if c.hold == mirroring.Diverged {
		at = c.holdNumber
	}
	return c.holdAs(nowMs, mirroring.Diverged, at,
		"the source had lost records of the copy, and what it has at their offsets can no longer be compared")
}

func (c *Copy) unreadable(nowMs, at int64, err error) Step {
	return c.holdAs(nowMs, mirroring.Unreadable, at, fmt.Sprintf("the source's batch at offset %d: %v", at, err))
}

// take returns the step that appends the sound batches at the beginning of an answer. If another follows them, the
// next answer begins with that one, and holds the partition.
func (c *Copy) take(nowMs int64, a Answer, l Local, tail Tail) Step {
	sound, misplaced := withoutMisplaced(a.Records, l.End)
	c.misplaced = misplaced != nil || c.misplaced && len(sound) == 0
	if misplaced != nil && len(sound) == 0 {
		return c.unreadable(nowMs, l.End, misplaced)
	}
	a.Records = sound
	size := 0
	next := l.End
	for {
		b, err := firstBatch(a.Records[size:])
		if b != nil && err == nil && b.BaseOffset() >= a.HighWatermark && next >= a.HighWatermark {
			break // the source has read its high watermark before its log
		}
		if b != nil && err == nil && size == 0 && b.BaseOffset() < next && next < b.NextOffset() {
			// DeleteRecords has moved the source's log start into the batch. An empty log that starts there takes it.
			if !l.empty() || a.LogStart != next {
				return c.diverged(nowMs, b.BaseOffset(), l)
			}
			next = b.BaseOffset()
		}
		if b != nil && err == nil {
			err = checkPlace(b, next, a.HighWatermark)
		}
		if err != nil && size == 0 {
			return c.unreadable(nowMs, l.End, err)
		}
		if b == nil || err != nil {
			break
		}
		stamp(b, tail)
		size += len(b)
		next = b.NextOffset()
	}
	if size > 0 {
		return Step{Action: Append, End: l.End, Batches: a.Records[:size]}
	}
	if a.HighWatermark > l.End && (c.hold == mirroring.Unreadable || c.link == mirroring.LinkBlocked) {
		c.comparedEnd = l.End // only the next batch shows whether that has passed
		return Step{}
	}
	c.goesOn(l.End)
	return Step{}
}

// withoutMisplaced cuts records off before a batch that leaves out offsets which the batch after it has. It looks like
// one that compaction has left, but its base offset is damaged, and the copy would pass over all records up to there.
func withoutMisplaced(records []byte, next int64) (sound []byte, why error) {
	size := 0
	var leaping record.Batch // the batch before b, if it leaves out offsets
	for b, err := range record.Batches(records) {
		if err != nil {
			break
		}
		if leaping != nil && b.BaseOffset() < next {
			return records[:size-len(leaping)], fmt.Errorf("it claims to begin at offset %d, and the next one at %d",
				leaping.BaseOffset(), b.BaseOffset())
		}
		leaping = nil
		if b.BaseOffset() > next {
			leaping = b
		}
		size += len(b)
		next = b.NextOffset()
	}
	return records, nil
}

// checkPlace checks the base offset of a batch, which its checksum does not cover.
func checkPlace(b record.Batch, next, highWatermark int64) error {
	if b.BaseOffset() < next || b.BaseOffset() >= highWatermark || b.NextOffset() <= b.BaseOffset() {
		return fmt.Errorf("it claims to begin at offset %d, which is not from %d to %d", b.BaseOffset(), next, highWatermark-1)
	}
	return nil
}

// stamp makes a batch one of this log.
//
// After a failover, the old cluster may become a mirror of the new one while a transaction of its own is still open.
// The marker that ends it comes back with the id that the producer had over there, and must get its first id again.
func stamp(b record.Batch, tail Tail) {
	own := b.ProducerID() &^ mirroring.ProducerIDBit
	returns := b.IsTransactional() && mirroring.IsCopiedProducerID(b.ProducerID()) && slices.Contains(tail.InTransaction, own)
	mirroring.Stamp(b, tail.LeaderEpoch)
	if returns {
		b.SetProducerID(own)
	}
}

// Bounded decides by the log start and the high watermark of the source, after AskBounds.
func (c *Copy) Bounded(nowMs, start, end int64, l Local) Step {
	c.progress.saw(nowMs, start, end, mirroring.Unknown)
	switch {
	case end < l.End:
		c.doubted = !l.empty()
		return c.holdAs(nowMs, mirroring.Ahead, l.End-end, fmt.Sprintf("the source ends at %d, and the copy at %d", end, l.End))
	case start < l.End:
		// The source has grown since the fetch. If it contradicts itself again and again, this must not spin.
		c.notBeforeMs = nowMs + minPauseMs
	case c.doubted:
		return c.beyondComparison(nowMs, l)
	case start == l.End:
		if !l.empty() {
			c.uncomparedBelow = l.End
		}
		c.goesOn(l.End) // the source no longer has the last batch
		c.notBeforeMs = nowMs + minPauseMs
	case l.State == mirroring.Starting && (c.mayDrop || l.empty()):
		return Step{Action: StartAgain, End: l.End, Start: start}
	default:
		c.mayDrop = c.mayDrop || l.State == mirroring.Following
		return c.holdAs(nowMs, mirroring.Gone, start-l.End,
			fmt.Sprintf("the source starts at %d, and the copy ends at %d", start, l.End))
	}
	return Step{}
}

// Applied notes the outcome of a step that fitted. end is the log end now: an append may have taken only the first
// batches. CORRUPT_MESSAGE means that the log cannot make sense of the batch at end.
func (c *Copy) Applied(nowMs int64, s Step, end int64, err error) {
	for b, malformed := range record.Batches(s.Batches) {
		if malformed != nil || b.NextOffset() > end {
			break
		}
		c.progress.copiedBytes += int64(len(b))
		c.progress.lastTimestampMs = b.MaxTimestamp()
	}
	switch {
	case err == nil:
		c.awaited = s.End
		c.goesOn(end)
	case kerrors.CodeOf(err) == kerrors.CorruptMessage:
		c.unreadable(nowMs, end, err)
	default:
		c.Failed(nowMs, mirroring.LinkBlocked, kerrors.MessageOf(err))
	}
}

// Missed notes that a step did not fit any more, or that an answer could not be compared yet.
func (c *Copy) Missed(nowMs int64) {
	c.Interrupted()
	c.notBeforeMs = nowMs + minPauseMs
}
