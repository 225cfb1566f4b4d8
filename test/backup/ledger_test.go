package backup

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// ledger is all that the cluster has of the bank.
type ledger struct {
	transfers map[place]transfer
	// committed has the teller's offset in each partition of the transfers.
	committed map[int32]int64
	postings  map[posting]int
	balances  map[string]int64
}

// readLedger is for a time at which nobody books.
func (b *bank) readLedger() (l ledger) {
	testkit.Await(b.t, "the ledger", func(ctx context.Context) (err error) {
		l = ledger{transfers: map[place]transfer{}, postings: map[posting]int{}}
		serde := b.newSerde()
		if l.committed, err = b.readCommitted(ctx); err != nil {
			return err
		}
		if l.balances, err = b.readBalances(ctx, serde); err != nil {
			return err
		}
		transfersErr := b.readAll(ctx, transfersTopic, func(r *kgo.Record) (err error) {
			l.transfers[place{r.Partition, r.Offset}], err = decode[transfer](ctx, serde, r)
			return err
		})
		return errors.Join(transfersErr, b.readAll(ctx, postingsTopic, func(r *kgo.Record) error {
			p, err := decode[posting](ctx, serde, r)
			l.postings[p]++
			return err
		}))
	})
	return l
}

func (b *bank) readCommitted(ctx context.Context) (map[int32]int64, error) {
	cl, err := kgo.NewClient(b.with(ctx)...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	offsets, err := kadm.NewClient(cl).FetchOffsets(kadm.RequireStable(ctx), tellerName)
	committed := map[int32]int64{}
	for partition, offset := range offsets[transfersTopic] {
		committed[partition] = offset.At
	}
	return committed, errors.Join(err, offsets.Error())
}

// awaitBooked waits until the teller has committed all transfers.
func (b *bank) awaitBooked() {
	admin := kadm.NewClient(testkit.NewClient(b.t, b.options...))
	testkit.Await(b.t, "the teller", func(ctx context.Context) error {
		ends, err := admin.ListEndOffsets(ctx, transfersTopic)
		committed, commitErr := b.readCommitted(ctx)
		for partition, end := range ends[transfersTopic] {
			if committed[partition] != end.Offset {
				err = errors.Join(err, fmt.Errorf("partition %d ends at %d, and has the commit %d", partition, end.Offset, committed[partition]))
			}
		}
		return errors.Join(err, commitErr, ends.Error())
	})
}

// check requires the acknowledged transfers at their offsets, and that the transfers below the commits, and no others, are
// booked exactly once. So the postings and the balances each add up to zero.
func (l ledger) check(t *testing.T, when string, acked []ackedTransfer) {
	t.Helper()
	for _, want := range acked {
		if got := l.transfers[want.place]; got != want.transfer {
			t.Fatalf("%s, %+v has %+v, and %+v was acknowledged", when, want.place, got, want.transfer)
		}
	}
	for partition, offset := range l.committed {
		if _, exists := l.transfers[place{partition, offset - 1}]; !exists {
			t.Errorf("%s, the commit %d of partition %d is beyond its log", when, offset, partition)
		}
	}
	postings, balances := map[posting]int{}, map[string]int64{}
	for at, booked := range l.transfers {
		if at.offset >= l.committed[at.partition] {
			continue
		}
		for _, p := range booked.postings() {
			postings[p]++
			balances[p.Account] += p.Cents
		}
	}
	if diff := cmp.Diff(postings, l.postings); diff != "" {
		t.Fatalf("%s, the postings are not those of the committed transfers (-want +got):\n%s", when, diff)
	}
	if diff := cmp.Diff(balances, l.balances); diff != "" {
		t.Fatalf("%s, the balances are not the sums of the postings (-want +got):\n%s", when, diff)
	}
	t.Logf("%s, the ledger balances: %d transfers, of which %d are booked", when, len(l.transfers), l.booked())
}

// booked counts the transfers below the commits. Their topic has no markers.
func (l ledger) booked() (transfers int64) {
	for _, offset := range l.committed {
		transfers += offset
	}
	return transfers
}
