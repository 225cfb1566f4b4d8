package producerstate

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// txn is a transaction that holds back the last stable offset.
type txn struct {
	producerID  int64
	firstOffset int64
	lastOffset  int64 // offset of the marker; NoOffset while the transaction is open
}

// State holds the producers and transactions of one partition. It is a pure core: the
// same calls in the same order always give the same state.
type State struct {
	producers     table
	verifications map[int64]*verification
	lastGuard     Guard

	update Update // the append being prepared; reused to avoid an allocation

	ongoing      []txn // open, ordered by first offset
	unreplicated []txn // ended, with a marker at or above the high watermark; ordered by first offset

	endOffset int64 // the state covers the log below this offset
}

// NewState returns the state of an empty log.
func NewState() *State {
	return &State{verifications: map[int64]*verification{}}
}

// Update collects the effects of all batches of one append, so that every batch is
// checked before any byte is written. Get one from Prepare. It is valid until the next
// Prepare of the same State.
type Update struct {
	state   *State
	origin  record.Origin
	nowMs   int64
	entries []Entry // working copies of the producers in this append
	started []txn
	done    []CompletedTxn
	settled []int64 // producers whose verification ends
}

// Prepare begins an append at nowMs. The state does not change until Commit; to give up
// an Update, just drop it.
func (s *State) Prepare(origin record.Origin, nowMs int64) *Update {
	u := &s.update
	u.state, u.origin, u.nowMs = s, origin, nowMs
	u.entries, u.started, u.settled, u.done = u.entries[:0], u.started[:0], u.settled[:0], nil
	return u
}

// Aborts returns how many transactions the append aborts.
func (u *Update) Aborts() (n int) {
	for _, c := range u.done {
		if c.Aborted {
			n++
		}
	}
	return n
}

// Add checks the next batch of the append against the state and the batches already
// added. Batches without a producer id pass. If the verdict is Duplicate, nothing
// was added, and the caller writes nothing.
//
// Errors carry OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE,
// TRANSACTION_COORDINATOR_FENCED or that of checkGuard. Drop the Update after an error.
func (u *Update) Add(b Batch) (Verdict, error) {
	if b.ProducerID < 0 {
		return Verdict{}, nil
	}
	if u.origin == record.OriginClient && !b.Control {
		// Look for duplicates before any other check. A retry of a batch that we accepted
		// must get its offsets, even if the producer's epoch or state has changed since.
		if d, ok := u.duplicateOf(&b); ok {
			return Verdict{Duplicate: true, FirstOffset: d.FirstOffset(), LastOffset: d.LastOffset, TimestampMs: d.TimestampMs}, nil
		}
	}
	if b.Marker != nil {
		if e, ok := u.state.producers.get(b.ProducerID); ok && e.hasCopyOf(b.Marker) {
			return Verdict{Duplicate: true, FirstOffset: e.marked.offset, LastOffset: e.marked.offset}, nil
		}
	}
	v := u.state.verifications[b.ProducerID]
	if endsVerification(&b, v) {
		u.settled = append(u.settled, b.ProducerID)
	}
	if b.Control {
		return Verdict{}, u.addMarker(&b)
	}
	started, err := applyData(u.working(b.ProducerID), &b, u.origin, v)
	if err != nil {
		return Verdict{}, err
	}
	if started {
		u.started = append(u.started, txn{producerID: b.ProducerID, firstOffset: b.BaseOffset, lastOffset: NoOffset})
	}
	return Verdict{}, nil
}

func (u *Update) addMarker(b *Batch) error {
	if b.Marker == nil {
		return nil
	}
	done, ok, err := applyMarker(u.working(b.ProducerID), b, u.origin)
	if err == nil && ok {
		u.done = append(u.done, done)
	}
	return err
}

func (u *Update) duplicateOf(b *Batch) (BatchMeta, bool) {
	if i := u.find(b.ProducerID); i >= 0 {
		return u.entries[i].duplicateOf(b)
	}
	if e, ok := u.state.producers.get(b.ProducerID); ok {
		return e.duplicateOf(b)
	}
	return BatchMeta{}, false
}

func (u *Update) find(pid int64) int {
	return slices.IndexFunc(u.entries, func(e Entry) bool { return e.ProducerID == pid })
}

// working returns this append's working copy of a producer's entry.
func (u *Update) working(pid int64) *Entry {
	i := u.find(pid)
	if i < 0 {
		i = len(u.entries)
		if e, ok := u.state.producers.get(pid); ok {
			u.entries = append(u.entries, e)
		} else {
			u.entries = append(u.entries, emptyEntry(pid))
		}
	}
	return &u.entries[i]
}

// Commit applies the update to the state. It returns the transactions that ended, in log
// order. The caller adds the aborted ones to the transaction index (see Aborted) and then
// calls CompleteTxn for each.
func (s *State) Commit(u *Update) []CompletedTxn {
	for i := range u.entries {
		e := &u.entries[i]
		e.appendedMs = u.nowMs
		s.producers.set(e)
	}
	for _, pid := range u.settled {
		delete(s.verifications, pid)
	}
	for _, t := range u.started {
		s.ongoing = insertTxn(s.ongoing, t)
	}
	if s.producers.count > maxProducers {
		s.forgetQuietest(maxProducers / 10)
	}
	return u.done
}

// maxProducers limits the producers that one partition remembers, to about 4 MB. Programs
// that open a producer for each record would otherwise fill the memory until the producers
// expire.
const maxProducers = 100_000

// forgetQuietest forgets the n producers that appended nothing for the longest time. Kafka
// keeps them for producer.id.expiration.ms. A producer that was forgotten may go on with any
// sequence number; only a retry of its last batches would no longer be recognized. Producers
// with an open transaction stay.
func (s *State) forgetQuietest(n int) {
	var timesMs []int64
	for e := range s.producers.all {
		if !e.InTransaction() {
			timesMs = append(timesMs, e.appendedMs)
		}
	}
	n = min(n, len(timesMs))
	if n == 0 {
		return
	}
	slices.Sort(timesMs)
	lastMs := timesMs[n-1]
	ties := n - slices.Index(timesMs, lastMs) // of those with this very time, the lowest ids go
	s.producers.deleteFunc(func(e Entry) bool {
		if e.InTransaction() {
			return false
		}
		if e.appendedMs == lastMs {
			ties--
			return ties >= 0
		}
		return e.appendedMs < lastMs
	})
}

// Check returns the verdict for one batch and changes nothing, not even an Update being
// prepared.
func (s *State) Check(b Batch, origin record.Origin) (Verdict, error) {
	u := Update{state: s, origin: origin}
	return u.Add(b)
}

// Apply runs Prepare, Add and Commit for one batch. It is used to replay the log. The log
// does not store when a batch was appended, so the caller passes the present time: expiry
// then never comes too early.
func (s *State) Apply(b Batch, origin record.Origin, nowMs int64) (Verdict, []CompletedTxn, error) {
	u := s.Prepare(origin, nowMs)
	v, err := u.Add(b)
	if err != nil || v.Duplicate {
		return v, nil, err
	}
	return v, s.Commit(u), nil
}

func insertTxn(l []txn, t txn) []txn {
	i, found := slices.BinarySearchFunc(l, t.firstOffset, func(x txn, off int64) int { return cmp.Compare(x.firstOffset, off) })
	if found {
		l[i] = t
		return l
	}
	return slices.Insert(l, i, t)
}

// Aborted returns the transaction index entry for c if it was aborted. The entry's last
// stable offset is the first offset of the oldest open transaction of another producer,
// or else the offset after the marker.
func (s *State) Aborted(c CompletedTxn) (AbortedTxn, bool) {
	if !c.Aborted {
		return AbortedTxn{}, false
	}
	lso := c.LastOffset + 1
	for _, t := range s.ongoing {
		if t.producerID != c.ProducerID {
			lso = min(lso, t.firstOffset) // a follower's append may have begun t after this marker
			break
		}
	}
	return AbortedTxn{ProducerID: c.ProducerID, FirstOffset: c.FirstOffset, LastOffset: c.LastOffset, LastStableOffset: lso}, true
}

// CompleteTxn ends a transaction. It still holds back the first unstable offset until the
// high watermark has passed its marker.
func (s *State) CompleteTxn(c CompletedTxn) error {
	for i, t := range s.ongoing {
		if t.firstOffset == c.FirstOffset {
			s.ongoing = slices.Delete(s.ongoing, i, i+1)
			t.lastOffset = c.LastOffset
			s.unreplicated = insertTxn(s.unreplicated, t)
			return nil
		}
	}
	return kerrors.New(kerrors.InvalidTxnState, "producer %d ends a transaction at offset %d that was not begun", c.ProducerID, c.FirstOffset)
}

// FirstUnstableOffset returns the first offset of the oldest transaction that is open, or
// whose marker the high watermark has not passed. The last stable offset is this or the
// high watermark, whichever is lower.
func (s *State) FirstUnstableOffset() (int64, bool) {
	first, ok := s.FirstUndecidedOffset()
	if len(s.unreplicated) > 0 && (!ok || s.unreplicated[0].firstOffset < first) {
		return s.unreplicated[0].firstOffset, true
	}
	return first, ok
}

// FirstUndecidedOffset returns the first offset of the oldest open transaction.
func (s *State) FirstUndecidedOffset() (int64, bool) {
	if len(s.ongoing) == 0 {
		return NoOffset, false
	}
	return s.ongoing[0].firstOffset, true
}

// OnHighWatermark forgets ended transactions with markers below hw.
func (s *State) OnHighWatermark(hw int64) {
	if len(s.unreplicated) == 0 {
		return
	}
	s.unreplicated = slices.DeleteFunc(s.unreplicated, func(t txn) bool { return t.lastOffset != NoOffset && t.lastOffset < hw })
}

// Undecided returns the entries of the producers with an open transaction, oldest first.
func (s *State) Undecided() []Entry {
	out := make([]Entry, len(s.ongoing))
	for i, t := range s.ongoing {
		out[i], _ = s.Entry(t.producerID)
	}
	return out
}

// HasTransactions reports whether a producer that it has known uses transactions.
func (s *State) HasTransactions() bool { return s.producers.transactional }

// EndOffset returns the end of the part of the log that the state covers, exclusive.
func (s *State) EndOffset() int64 { return s.endOffset }

// SetEndOffset records that the state covers the log below offset. Batches without a
// producer id count too.
func (s *State) SetEndOffset(offset int64) { s.endOffset = offset }

// Entry returns a copy of a producer's entry.
func (s *State) Entry(pid int64) (Entry, bool) { return s.producers.get(pid) }

// InTransaction reports whether a producer has a transaction open at epoch.
func (s *State) InTransaction(pid int64, epoch int16) bool {
	e, ok := s.producers.get(pid)
	return ok && e.Epoch == epoch && e.InTransaction()
}

// Producers holds all producers of a state as they were at one moment.
type Producers struct{ byID table }

// Producers returns the producers as they are now. This copies no entry, and later
// appends do not change the result. So the log's lock is needed for the call, but not to
// read the result.
func (s *State) Producers() Producers { return Producers{s.producers.clone()} }

// Entries returns copies of the entries, ordered by producer id.
func (p Producers) Entries() []Entry {
	return slices.AppendSeq(make([]Entry, 0, p.byID.count), p.byID.all)
}

// Entries returns copies of all entries, ordered by producer id.
func (s *State) Entries() []Entry { return Producers{s.producers}.Entries() }

// AddMissing adds what the state lacks of an earlier one, from the end of a slice of tiered storage: whole producers,
// and the older batches of those that it has. Their transactions count as ended, because a slice has only records whose
// fate is known.
func (s *State) AddMissing(entries []Entry) {
	for _, e := range entries {
		if known, ok := s.producers.get(e.ProducerID); ok {
			known.addEarlier(e)
			s.producers.set(&known)
			continue
		}
		e.CurrentTxnFirstOffset = NoOffset
		s.load(e)
	}
}

// StateOf returns the state with these producers and their open transactions.
func StateOf(entries []Entry) *State {
	s := NewState()
	for _, e := range entries {
		s.load(e)
	}
	return s
}

// Len returns the number of producers.
func (s *State) Len() int { return s.producers.count }

// SizeBytes returns the memory that the producers take.
func (s *State) SizeBytes() int64 { return s.producers.sizeBytes() }

// Empty reports whether there is nothing that a truncation could change.
func (s *State) Empty() bool { return s.producers.count == 0 && len(s.unreplicated) == 0 }

// RemoveExpired forgets producers without an open transaction that have appended nothing
// for expirationMs (producer.id.expiration.ms), and verifications that were never
// answered. It returns the number of producers removed.
//
// We count from the time of the append. Kafka counts from the timestamps in the records
// and therefore forgets a producer of old records at once: its retries are then written
// twice.
func (s *State) RemoveExpired(nowMs, expirationMs int64) int {
	removed := s.producers.deleteFunc(func(e Entry) bool { return expired(&e, nowMs, expirationMs) })
	for pid, v := range s.verifications {
		if nowMs-v.sinceMs >= expirationMs {
			delete(s.verifications, pid)
		}
	}
	return removed
}

func expired(e *Entry, nowMs, expirationMs int64) bool {
	return !e.InTransaction() && nowMs-e.appendedMs >= expirationMs
}

// load adds an entry from a snapshot to the state.
func (s *State) load(e Entry) {
	s.producers.set(&e)
	if e.InTransaction() {
		s.ongoing = insertTxn(s.ongoing, txn{producerID: e.ProducerID, firstOffset: e.CurrentTxnFirstOffset, lastOffset: NoOffset})
	}
}

// clear forgets producers, transactions and verifications.
func (s *State) clear() {
	clear(s.verifications)
	s.producers = table{}
	s.ongoing, s.unreplicated = nil, nil
}
