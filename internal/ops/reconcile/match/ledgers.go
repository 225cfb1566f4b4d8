package match

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/tidemark-io/tidemark/internal/client/ledger"
)

// Options of Ledgers.
type Options struct {
	Topic string
	// Sent and Effects say which ledgers there are.
	Sent, Effects bool
	// Marks has an offset for each partition: the consumer has passed everything below it.
	// Without one, no missing effect is final.
	Marks map[int32]int64
	// Compacted means that the log may drop old records of a key. Then a record that is not
	// there may not be lost.
	Compacted bool
	// FromMs is when the search begins, in Unix milliseconds, if it does not cover the whole
	// log. NowMs is the present time.
	FromMs, NowMs int64
	// Items is how many events of each class are named (MaxItems).
	Items int
}

// lateMs is how long after an unknown answer the record may still be appended. It is the
// default of delivery.timeout.ms in Kafka's clients.
const lateMs = 120_000

// The state of an id consists of the sender's outcome, the number of records in the log,
// the number of effects, and marks. Numbers stop at "more than one".
const (
	used        uint16 = 1 << iota // so that no state is 0
	acked                          // the sender's last outcome, but acked is never replaced
	rejected                       //
	unknown                        //
	once                           // the log has the event
	twice                          // and again
	done                           // it was applied
	doneTwice                      // and again
	quarantined                    //
	settled                        // reported in the second reading of the sender's ledger
	settledDone                    // the same for the consumer's
	underWay                       // a try without an answer is so recent that its record may still come
)

const outcomes = acked | rejected | unknown

// Ledgers compares the ledger of a sender and that of a consumer with the log of a topic.
//
// Call Sent and Effect for every line, then Search once, Record for every record, and
// Settle. If Settle says that a ledger must be read again, call SentAgain or EffectAgain
// for every line of it.
type Ledgers struct {
	o        Options
	ids      *table
	entities *table
	spans    map[int32]Span
	began    map[int32]int64 // timestamps of the first records found, by partition
	classes  classes
	report   Report
	sinceMs  int64 // every record since then must have been found
}

// Span is the searched part of a partition, End excluded.
type Span struct {
	First, End int64
	// High is the high watermark. Records between End and High belong to open transactions.
	// It was read after the ledgers, so an acknowledged record at or above it is lost.
	High int64
	// Expired means that the search should have begun below First, but the log begins there.
	Expired bool
}

// Report is the result of a comparison. The counts are those of different ids, except for
// Records.
type Report struct {
	// Sent counts the sender's outcomes within the searched part of the log.
	Acked    int64 `json:"acked"`
	Rejected int64 `json:"rejected"`
	Unknown  int64 `json:"unknown"`
	// Records and IDs count what is in the log. NoID counts records without an id, and
	// Unlisted the ids that the sender's ledger does not have.
	Records  int64 `json:"records"`
	IDs      int64 `json:"ids"`
	NoID     int64 `json:"records_without_id"`
	Unlisted int64 `json:"not_in_the_senders_ledger"`
	// Passed counts the records that the consumer will not read again.
	Passed int64 `json:"passed_by_the_group"`
	// Done and Quarantined count the consumer's outcomes of ids in the log.
	Done        int64   `json:"done"`
	Quarantined int64   `json:"quarantined"`
	Classes     []Class `json:"classes"`
}

// Count returns the number of events of a class.
func (r *Report) Count(w Word) int64 {
	for _, c := range r.Classes {
		if c.Word == w {
			return c.Count
		}
	}
	return 0
}

// NewLedgers returns an empty comparison.
func NewLedgers(o Options) *Ledgers {
	return &Ledgers{
		o: o, ids: newTable(), entities: newTable(), began: map[int32]int64{},
		classes: newClasses(o.Items, Lost, Refused, Recovered, NotSent, Twice, NoEffect, InHand, NoRecord, SecondEffect, Disorder, Undecided),
	}
}

// ErrNoID means that a line of a ledger cannot be compared.
var ErrNoID = errors.New("the line has no id")

// Sent adds a line of the sender's ledger. An id may have several: one that got no answer
// is often sent again. If one of them is acked, that counts, otherwise the last one.
func (l *Ledgers) Sent(e *ledger.Entry) error {
	var outcome uint16
	switch e.Outcome {
	case ledger.Acked, "":
		outcome = acked
	case ledger.Rejected:
		outcome = rejected
	case ledger.Unknown:
		outcome = unknown
	default:
		return fmt.Errorf("the outcome is %q; it can be acked, rejected or unknown", e.Outcome)
	}
	if e.ID == "" {
		return ErrNoID
	}
	if outcome != acked && l.old(e.AtMs, -lateMs) {
		return nil // if its record is anywhere, then before the searched part
	}
	s, err := l.ids.add([]byte(e.ID), used)
	if err != nil || s.state&acked != 0 {
		return err
	}
	if s.state = s.state&^outcomes | outcome; outcome == acked {
		s.put(e.Partition, e.Offset)
	}
	if outcome == unknown && l.o.NowMs > 0 && e.AtMs > l.o.NowMs-lateMs {
		s.state |= underWay
	}
	return nil
}

// old reports whether a line was written before the search begins, with a margin in
// milliseconds.
func (l *Ledgers) old(atMs, marginMs int64) bool {
	return l.o.FromMs > 0 && atMs >= 0 && atMs < l.o.FromMs+marginMs
}

// Effect adds a line of the consumer's ledger.
func (l *Ledgers) Effect(e *ledger.Entry) error {
	if e.ID == "" {
		return ErrNoID
	}
	var outcome uint16
	switch strings.ToLower(e.Outcome) {
	case "", ledger.Done, ledger.Applied:
		outcome = done
	case ledger.Quarantined:
		outcome = quarantined
	case ledger.Duplicate:
		return nil // the event was not applied again
	default:
		return fmt.Errorf("the outcome is %q; it can be done, applied, duplicate or quarantined", e.Outcome)
	}
	s, err := l.ids.add([]byte(e.ID), used)
	if err != nil {
		return err
	}
	if outcome&s.state&done != 0 {
		s.state |= doneTwice
	}
	if s.state |= outcome; outcome == quarantined {
		return nil
	}
	return l.sequence(e)
}

// sequence checks that the events of an entity were applied in their order.
func (l *Ledgers) sequence(e *ledger.Entry) error {
	if e.Entity == "" || e.Seq < 0 {
		return nil
	}
	s, err := l.entities.add([]byte(e.Entity), used)
	if err != nil {
		return err
	}
	// The place of a position holds the last sequence here.
	if last := int64(s.at[0])<<32 | int64(s.at[1]); s.at != nowhere && e.Seq < last {
		l.found(Disorder, e.ID, "%s: %d was applied after %d", e.Entity, e.Seq, last)
		return nil
	}
	s.at = [2]uint32{uint32(e.Seq >> 32), uint32(e.Seq)}
	return nil
}

func (l *Ledgers) where(prefix string, partition int32, offset int64) string {
	if partition < 0 || offset < 0 {
		return ""
	}
	return fmt.Sprintf("%s%s/%d:%d", prefix, l.o.Topic, partition, offset)
}

// Search begins the search of the log. spans has every partition of the topic, also the
// empty ones.
func (l *Ledgers) Search(spans map[int32]Span) { l.spans = spans }

// Record adds a record of the log. atMs is its timestamp.
func (l *Ledgers) Record(id []byte, partition int32, offset, atMs int64) error {
	l.report.Records++
	if offset < l.o.Marks[partition] {
		l.report.Passed++
	}
	if _, ok := l.began[partition]; !ok {
		l.began[partition] = atMs
	}
	if len(id) == 0 {
		l.report.NoID++
		return nil
	}
	s, err := l.ids.add(id, used)
	if err != nil {
		return err
	}
	at := Spot{l.o.Topic, partition, offset}
	if s.state&once != 0 {
		if s.state&twice == 0 {
			s.state |= twice
			first, offset, _ := s.position()
			l.found(Twice, string(id), "%v and %v", Spot{l.o.Topic, first, offset}, at)
		}
		return nil
	}
	s.state |= once
	s.put(partition, offset)
	switch {
	case s.state&unknown != 0:
		l.found(Recovered, string(id), "the sender got no answer, and it is at %v", at)
	case s.state&rejected != 0:
		l.found(Refused, string(id), "the sender was refused, and it is at %v", at)
	}
	switch {
	case s.state&doneTwice != 0:
		l.found(SecondEffect, string(id), "applied more than once, from %v", at)
	case l.o.Effects && s.state&(done|quarantined) == 0:
		l.found(l.noEffect(partition, offset), string(id), "%v", at)
	}
	return nil
}

// found adds an event to a class.
func (l *Ledgers) found(w Word, id, format string, args ...any) {
	l.classes.of(w).Count++
	l.classes.name(w, id, format, args...)
}

// noEffect returns the class of a record without an effect.
func (l *Ledgers) noEffect(partition int32, offset int64) Word {
	if mark, ok := l.o.Marks[partition]; ok && offset < mark {
		return NoEffect
	}
	return InHand
}

// Settle ends the search of the log. It returns whether the ledgers must be read again, to
// decide about the ids that are in no log, and to name them.
func (l *Ledgers) Settle() (sent, effects bool) {
	r := &l.report
	l.ids.each(func(s *slot) {
		if s.state&once == 0 {
			sent = sent || s.state&(acked|unknown) != 0
			effects = effects || s.state&done != 0
			if s.state&rejected != 0 {
				r.Rejected++
			}
			return
		}
		r.IDs++
		for _, c := range []struct {
			bit   uint16
			count *int64
		}{{acked, &r.Acked}, {rejected, &r.Rejected}, {unknown, &r.Unknown}, {done, &r.Done}} {
			if s.state&c.bit != 0 {
				*c.count++
			}
		}
		if s.state&(done|quarantined) == quarantined {
			r.Quarantined++
		}
		if l.o.Sent && s.state&outcomes == 0 {
			r.Unlisted++
		}
	})
	// The second reading looks every line up, but only asks about ids that the log lacks.
	// They are usually so few that their table fits into the processor's cache.
	l.ids.forget(once)
	l.sinceMs = l.since()
	return sent, effects
}

// place says in which part of the log the position in a line of a ledger lies.
type place int

const (
	searched place = iota // or above the log end, where it cannot be unless the log was cut
	earlier               // below the start of the search
	pending               // in an open transaction
	missing               // the line has no position
)

func (l *Ledgers) locate(partition int32, offset int64) place {
	span, ok := l.spans[partition]
	switch {
	case partition < 0 || offset < 0:
		return missing
	case ok && offset < span.First:
		return earlier
	case ok && offset >= span.End && offset < span.High:
		return pending
	}
	return searched // also if the topic does not have the partition any more
}

// since returns the time from which on every record must have been found, whatever its
// partition. Older ones may have been deleted by retention, or are before the start of the
// search.
func (l *Ledgers) since() int64 {
	latest := l.o.FromMs
	for partition, span := range l.spans {
		if !span.Expired {
			continue
		}
		began, ok := l.began[partition]
		if !ok {
			return math.MaxInt64 / 2 // all records of this partition are gone
		}
		latest = max(latest, began)
	}
	return latest
}

// timely reports whether a record of which only the time is known must have been found.
func (l *Ledgers) timely(atMs int64) bool {
	if atMs < 0 {
		return l.sinceMs == 0
	}
	return (l.sinceMs == 0 || atMs >= l.sinceMs+lateMs) && (l.o.NowMs == 0 || atMs <= l.o.NowMs-lateMs)
}

// SentAgain decides about the ids of the sender's ledger that are not in the log.
func (l *Ledgers) SentAgain(e *ledger.Entry) {
	s := l.ids.get([]byte(e.ID))
	if s == nil || s.state&settled != 0 || s.state&(acked|unknown) == 0 {
		return
	}
	if s.state&unknown != 0 {
		s.state |= settled
		l.report.Unknown++
		if l.timely(e.AtMs) && s.state&underWay == 0 && !l.o.Compacted {
			l.found(NotSent, e.ID, "the sender got no answer, and the log does not have it")
		} else {
			l.found(Undecided, e.ID, "the sender got no answer; it may still come, or have been removed")
		}
		return
	}
	if e.Outcome != ledger.Acked && e.Outcome != "" {
		return // an earlier try
	}
	at := l.locate(e.Partition, e.Offset)
	if at == earlier || at == missing && l.old(e.AtMs, 0) {
		return
	}
	s.state |= settled
	l.report.Acked++
	switch {
	case l.o.Compacted:
		l.found(Undecided, e.ID, "acknowledged%s, and compaction may have removed it", l.where(" at ", e.Partition, e.Offset))
	case at == pending:
		l.found(Undecided, e.ID, "acknowledged%s, in a transaction that is still open", l.where(" at ", e.Partition, e.Offset))
	case at == missing && !l.timely(e.AtMs):
		l.found(Undecided, e.ID, "acknowledged at an unknown position; it may be older than the searched part")
	default:
		l.found(Lost, e.ID, "acknowledged%s, and the log does not have it", l.where(" at ", e.Partition, e.Offset))
	}
}

// EffectAgain decides about the effects whose records are not in the log.
func (l *Ledgers) EffectAgain(e *ledger.Entry) {
	s := l.ids.get([]byte(e.ID))
	if s == nil || s.state&settledDone != 0 || s.state&done == 0 {
		return
	}
	at := l.locate(e.Partition, e.Offset)
	if at == earlier || at == missing && l.old(e.AtMs, 0) {
		return
	}
	s.state |= settledDone
	if l.o.Compacted || at == pending || at == missing && !l.timely(e.AtMs) {
		l.found(Undecided, e.ID, "applied, and its record may have been removed")
		return
	}
	l.found(NoRecord, e.ID, "applied%s, and the log does not have it", l.where(" from ", e.Partition, e.Offset))
}

// Report returns the result.
func (l *Ledgers) Report() Report {
	l.report.Classes = l.classes.list()
	return l.report
}
