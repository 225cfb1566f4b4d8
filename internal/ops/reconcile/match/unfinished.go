package match

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/client/ledger"
)

// This file is about events that are on their way or set aside: in an outbox, in the hands of a
// consumer, or in a quarantine.

// MaxFollowed bounds the events in hand that are waited for, and the repeats that are compared.
const MaxFollowed = 100_000

// Unpublished adds a row that the sender's outbox has not published.
func (l *Ledgers) Unpublished(id string, poison bool) {
	if poison {
		l.found(Poison, id, "refused; the later events of its key wait in the outbox")
		return
	}
	l.found(InOutbox, id, "not published yet")
}

// Closed adds offsets that an inbox has closed without a line. Those from 0 on were pruned, and any
// other is a repeat. Call it before Record.
func (l *Ledgers) Closed(partition int32, first, last int64) {
	if first == 0 {
		l.prunedBelow[partition] = max(l.prunedBelow[partition], last+1)
		return
	}
	l.closed = append(l.closed, Spot{Partition: partition, Offset: first})
}

func (l *Ledgers) noteQuarantined(e *ledger.Entry) error {
	if e.Handled {
		return nil
	}
	_, err := l.waiting.add([]byte(e.ID), used)
	return err
}

// foundQuarantined reports an event that was quarantined and not applied, unless somebody has handled it.
func (l *Ledgers) foundQuarantined(id, note string) {
	if l.waiting.get([]byte(id)) != nil {
		l.found(Quarantined, id, "%s", note)
	}
}

// AwaitsEffects reports whether a later reading of the consumer's ledger could leave no event in hand.
func (l *Ledgers) AwaitsEffects() bool {
	return len(l.inHand) > 0 && int64(len(l.inHand)) == l.classes.of(InHand).Count
}

// LateEffect takes a line of a later reading of the consumer's ledger, after Settle. Only the events that
// were in hand count.
func (l *Ledgers) LateEffect(e *ledger.Entry) {
	if _, inHand := l.inHand[e.ID]; !inHand {
		return
	}
	switch strings.ToLower(e.Outcome) {
	case "", ledger.Done, ledger.Applied:
		l.report.Done++
	case ledger.Quarantined:
		l.report.Quarantined++
		l.found(Quarantined, e.ID, "%s", l.where("", e.Partition, e.Offset))
	default:
		return
	}
	delete(l.inHand, e.ID)
	l.classes.withdraw(InHand, e.ID)
}

// nameInHand names other events in hand, if some of those that were named have got their effects.
func (l *Ledgers) nameInHand() {
	class := l.classes.of(InHand)
	want := min(len(l.inHand), l.classes.items)
	if len(class.First) >= want {
		return
	}
	class.First = slices.SortedFunc(maps.Values(l.inHand), func(a, b Item) int {
		return cmp.Or(cmp.Compare(a.At.Partition, b.At.Partition), cmp.Compare(a.At.Offset, b.At.Offset))
	})[:want]
}
