package segment

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/index"
)

// A .txnindex has no checksum, and a segment without aborts has no such file. So a file that was removed, cut short or
// changed looks like a right one, and readers would take aborted records for committed ones. The index of a segment
// from before this process therefore serves nobody until it is checked: against an AbortedSum that the log has kept,
// or else against the markers in the .log.

// AbortedSum is the checksum of the entries whose markers lie below offset End.
type AbortedSum struct {
	End   int64
	Count int32
	CRC   uint32
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (a *AbortedSum) add(t index.AbortedTxn) {
	a.Count++
	a.CRC = crc32.Update(a.CRC, castagnoli, index.AppendTxnEntry(nil, t))
}

func sumOf(entries []index.AbortedTxn, end int64) AbortedSum {
	sum := AbortedSum{End: end}
	for _, t := range entries {
		sum.add(t)
	}
	return sum
}

// abortedState is what a segment knows about its transaction index. Segment.mu guards it.
type abortedState struct {
	sum AbortedSum
	// unchecked is set while the entries below offset uncheckedEnd may be wrong. This process has written the others.
	unchecked    bool
	uncheckedEnd int64
	// decidedBelow: every transaction that began below this offset has ended in an earlier segment.
	decidedBelow int64
	// lostMarker is set if records are missing behind the segment, and with them the marker of the transaction that
	// began at lostMarkerFrom.
	lostMarker     bool
	lostMarkerFrom int64
}

// sumIsWhole reports whether the sum covers all entries that the index should have, and so grows with it.
func (a *abortedState) sumIsWhole() bool { return !a.unchecked || a.sum.End >= a.uncheckedEnd }

// UncheckedError is the answer of CollectAborted while the index has not been checked. Upper is that of the question.
type UncheckedError struct{ Upper int64 }

func (UncheckedError) Error() string { return "the transaction index has not been checked" }

// DoubtAborted says that the entries below offset end may be wrong. sum is zero if nothing is known about them.
func (s *Segment) DoubtAborted(sum AbortedSum, end int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.doubtAborted(sum, end)
}

func (s *Segment) doubtAborted(sum AbortedSum, end int64) {
	if sum.End < s.base || sum.End > end {
		sum = AbortedSum{End: s.base}
	}
	s.aborted.sum = sum
	s.aborted.unchecked = true
	s.aborted.uncheckedEnd = end
}

// AbortedSum returns what is proven about the index of a segment that ends at end.
func (s *Segment) AbortedSum(end int64) AbortedSum {
	s.mu.RLock()
	defer s.mu.RUnlock()
	sum := s.aborted.sum
	if s.aborted.sumIsWhole() {
		sum.End = end
	}
	return sum
}

// AbortedCheck is the result of CheckAborted.
type AbortedCheck struct {
	// Done is set if the index is right. Otherwise the markers from offset From to End have to be read.
	Done      bool
	From, End int64
	// Proven are the entries below From.
	Proven []index.AbortedTxn
	// Damage is set if the file is known to be wrong.
	Damage error
}

// CheckAborted compares the index with its sum. Unless that is enough, call ConfirmAborted afterwards.
func (s *Segment) CheckAborted() (AbortedCheck, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := &s.aborted
	if !a.unchecked {
		return AbortedCheck{Done: true}, nil
	}
	stored, damage := s.txns.All()
	if damage != nil && !errors.Is(damage, index.ErrCorrupt) {
		return AbortedCheck{}, damage
	}
	proven := stored[:min(len(stored), max(0, int(a.sum.Count)))]
	if damage == nil && sumOf(proven, a.sum.End) != a.sum {
		damage = fmt.Errorf("%w: it does not have the %d entries that were written", index.ErrCorrupt, a.sum.Count)
	}
	if damage == nil && a.sumIsWhole() && len(proven) == len(stored) {
		a.unchecked = false
		return AbortedCheck{Done: true}, nil
	}
	isCovered := func(t index.AbortedTxn) bool { return t.LastOffset < a.sum.End }
	if damage != nil || a.sumIsWhole() || slices.ContainsFunc(stored[len(proven):], isCovered) {
		a.sum = AbortedSum{End: s.base}
		proven = nil
	}
	return AbortedCheck{From: a.sum.End, End: a.uncheckedEnd, Proven: slices.Clone(proven), Damage: damage}, nil
}

// ConfirmAborted ends a check. entries are all those below AbortedCheck.End. The file is replaced if it has others.
// lacked reports whether it had no entry for one of the markers.
func (s *Segment) ConfirmAborted(entries []index.AbortedTxn) (lacked bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored, err := s.txns.All()
	corrupt := errors.Is(err, index.ErrCorrupt)
	if err != nil && !corrupt {
		return false, err
	}
	markers := map[int64]bool{}
	for _, t := range stored {
		markers[t.LastOffset] = true
		if s.aborted.uncheckedEnd <= t.LastOffset && t.LastOffset < s.next {
			entries = append(entries, t)
		}
	}
	if corrupt || !slices.Equal(stored, entries) {
		s.txnDirty = true
		if err := s.txns.Replace(entries); err != nil {
			return false, err
		}
	}
	s.aborted.sum = sumOf(entries, 0)
	s.aborted.unchecked = false
	return slices.ContainsFunc(entries, func(t index.AbortedTxn) bool { return !markers[t.LastOffset] }), nil
}

// LastAborted returns the offset of the last marker in the index, checked or not, or -1.
func (s *Segment) LastAborted() (int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.txns.LastOffset()
}

// NoteDecidedBelow says that every transaction that began below offset has ended in an earlier segment. Readers below
// offset then need no check of this index and of the later ones.
func (s *Segment) NoteDecidedBelow(offset int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.aborted.decidedBelow = offset
}

// NoteLostMarker says that the transaction which began at offset first is open at the end of this segment, and that
// the records after it are missing. Nobody can tell whether it was aborted, so CollectAborted refuses.
func (s *Segment) NoteLostMarker(first int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.aborted.lostMarker = true
	s.aborted.lostMarkerFrom = first
}

// NoteGapClosed says that a gap of the log has been closed, right behind this segment or before it. What was
// concluded from the missing records no longer holds.
func (s *Segment) NoteGapClosed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.aborted.lostMarker = false
	s.aborted.decidedBelow = 0
}

// CollectAborted appends to dst the aborted transactions that overlap [from, upper) and
// end in this segment. complete means that later segments have no more of them.
func (s *Segment) CollectAborted(dst []index.AbortedTxn, from, upper int64) (_ []index.AbortedTxn, complete bool, err error) {
	s.mu.RLock()
	if s.txns.Loaded() {
		defer s.mu.RUnlock()
	} else { // Collect loads it
		s.mu.RUnlock()
		s.mu.Lock()
		defer s.mu.Unlock()
	}
	a := &s.aborted
	switch {
	case a.unchecked && upper <= a.decidedBelow:
		return dst, true, nil
	case a.unchecked:
		return dst, false, UncheckedError{Upper: upper}
	case a.lostMarker && upper > a.lostMarkerFrom:
		return dst, false, fmt.Errorf("%w: the transaction that began at offset %d may have been aborted in the records that are missing after %s",
			ErrCorrupt, a.lostMarkerFrom, s.FilePath(kindLog))
	}
	return s.txns.Collect(dst, from, upper)
}

// appendAborted adds an entry to the file and to the sum. The caller holds s.mu.
func (s *Segment) appendAborted(t index.AbortedTxn) error {
	s.txnDirty = true
	if err := s.txns.Append(t); err != nil {
		return err
	}
	if s.aborted.sumIsWhole() {
		s.aborted.sum.add(t)
	}
	return nil
}

// noteAbortedCut adapts the state to a segment that ends at offset from now on. changed is set if entries go. The
// caller holds s.mu.
func (s *Segment) noteAbortedCut(offset int64, changed bool) {
	s.aborted.lostMarker = false
	if changed || s.aborted.unchecked {
		s.doubtAborted(AbortedSum{}, offset)
	}
}
