package source

import (
	"context"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/quarantine"
	"github.com/tidemark-io/tidemark/internal/client/ledger"
)

// Owner is who writes a ledger.
type Owner int

// Owners. The owner decides which table of a database is read by default.
const (
	Sender Owner = iota
	Consumer
)

// LedgerOptions of OpenLedger.
type LedgerOptions struct {
	Owner Owner
	// Client reads topics.
	Client *kgo.Client
	// Topic leaves out lines about other topics. Lines that name no topic are kept.
	Topic string
	// Group selects the effects of one group in the inbox.
	Group string
	// Query is the SQL query for databases. Its columns are found by name: id, topic,
	// partition, offset, outcome, entity, seq and at_ms; all but id may be left out. $1 is
	// the topic for a sender, and the group for a consumer.
	Query string
	// ID finds the id of a quarantined record.
	ID ID
}

// Each is called for every line. The entry is valid until the call returns.
type Each func(*ledger.Entry) error

// Ledger is a ledger that can be read, also several times.
type Ledger struct {
	topic string
	read  func(context.Context, Each) error
}

// OpenLedger returns the ledger at a place; see Locate. It does not read it yet.
func OpenLedger(spec string, o LedgerOptions) (*Ledger, error) {
	at, err := Locate(spec)
	if err != nil {
		return nil, err
	}
	s := &Ledger{topic: o.Topic}
	switch at.Kind {
	case File:
		s.read = (&ledgerFile{path: at.Name}).read
	case Topic:
		s.read = func(ctx context.Context, each Each) error { return readTopic(ctx, at.Name, o, each) }
	case Database:
		s.read = func(ctx context.Context, each Each) error { return readDatabase(ctx, at, o, each) }
	}
	return s, nil
}

// OpenAll opens several ledgers of one owner, with the same query.
func (o LedgerOptions) OpenAll(owner Owner, specs []string, query string) ([]*Ledger, error) {
	o.Owner, o.Query = owner, query
	var out []*Ledger
	for _, spec := range specs {
		s, err := OpenLedger(spec, o)
		if err != nil {
			return nil, err
		}
		out = append(out, s)
	}
	return out, nil
}

// Read calls each for every line of the ledger, in its order.
func (s *Ledger) Read(ctx context.Context, each Each) error {
	return s.read(ctx, func(e *ledger.Entry) error {
		if s.topic != "" && e.Topic != "" && e.Topic != s.topic {
			return nil
		}
		return each(e)
	})
}

// ledgerFile is a ledger in a file, which may grow between two readings.
type ledgerFile struct {
	path string
	seen os.FileInfo // at the last reading
}

// read fails if it may not find the lines of the last reading again. A comparison names the
// lost events in its second reading, and would otherwise report none.
func (f *ledgerFile) read(ctx context.Context, each Each) error {
	info, err := os.Stat(f.path)
	switch {
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file, and a ledger may be read twice: save it in one", f.path)
	case f.seen != nil && (!os.SameFile(f.seen, info) || info.Size() < f.seen.Size()):
		return fmt.Errorf("%s was replaced or shortened while it was read: use a copy", f.path)
	}
	f.seen = info
	var e ledger.Entry // one for all lines, because it escapes to the heap
	return ReadLines(ctx, f.path, func(text []byte) (err error) {
		if e, err = ledger.Parse(text); err != nil {
			return err
		}
		return each(&e)
	})
}

// readTopic reads a topic whose values are lines of a ledger, or a quarantine topic.
func readTopic(ctx context.Context, topic string, o LedgerOptions, each Each) error {
	return ReadTopic(ctx, o.Client, topic, func(r *kgo.Record) error {
		if _, _, ok := quarantine.Marked(r.Headers); ok {
			return nil // it says what was done with another record
		}
		e, err := entryOf(r, o.ID)
		if err == nil {
			err = each(&e)
		}
		if err != nil {
			return fmt.Errorf("%s/%d offset %d: %w", r.Topic, r.Partition, r.Offset, err)
		}
		return nil
	})
}

func entryOf(r *kgo.Record, id ID) (ledger.Entry, error) {
	origin, ok, err := quarantine.Parse(r.Headers)
	if err != nil || !ok {
		if err == nil {
			return ledger.Parse(r.Value)
		}
		return ledger.Blank(), err
	}
	e := ledger.Blank()
	e.Topic, e.Partition, e.Offset, e.Epoch = origin.Topic, origin.Partition, origin.Offset, origin.LeaderEpoch
	e.Outcome, e.AtMs, e.Error = ledger.Quarantined, origin.QuarantinedMs, origin.Reason
	if id != nil {
		e.ID = string(id(r))
	}
	return e, nil
}
