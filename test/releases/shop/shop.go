// Package shop is a small user of the consumer library, with an outbox, an inbox and a quarantine.
// It is compiled with each release to write that release's files, and with today's code to go on
// from them. So it may use only what all releases have.
package shop

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/tidemark-io/tidemark/consumer"
	"github.com/tidemark-io/tidemark/consumer/effect"
	"github.com/tidemark-io/tidemark/consumer/outbox"
)

// The topics must exist, with one partition each.
const (
	Topic      = "orders"
	Quarantine = "orders.quarantine"
	Group      = "invoices"
)

// Shop sends numbered events and books them. Every fifth one cannot be booked.
type Shop struct {
	Outbox *outbox.Outbox
	inbox  *effect.Store

	broker       string
	sent, booked *sql.DB
}

// Open opens outbox.db and inbox.db in dir.
func Open(ctx context.Context, broker, dir string) (s *Shop, err error) {
	s = &Shop{broker: broker}
	if s.sent, err = effect.OpenSQLite(filepath.Join(dir, "outbox.db")); err != nil {
		return nil, err
	}
	if s.booked, err = effect.OpenSQLite(filepath.Join(dir, "inbox.db")); err != nil {
		return nil, err
	}
	if s.Outbox, err = outbox.Open(ctx, s.sent, outbox.SQLite, "shop"); err != nil {
		return nil, err
	}
	s.inbox, err = effect.Open(ctx, s.booked, effect.SQLite, effect.Options{Scope: Group})
	return s, err
}

// Close closes the databases.
func (s *Shop) Close() error { return errors.Join(s.sent.Close(), s.booked.Close()) }

// ID returns the id of event n.
func ID(n int) string { return fmt.Sprint("event-", n) }

// Broken reports whether event n is quarantined.
func Broken(n int) bool { return n%5 == 4 }

// Add puts the events with the numbers from (included) to to (excluded) into the outbox.
func (s *Shop) Add(ctx context.Context, from, to int) error {
	tx, err := s.sent.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	for n := from; n < to; n++ {
		m := outbox.Message{ID: ID(n), Topic: Topic, Key: []byte("customer"), Value: []byte(strconv.Itoa(n))}
		if err := s.Outbox.Add(ctx, tx, m); err != nil {
			return errors.Join(err, tx.Rollback())
		}
	}
	return tx.Commit()
}

// Publish returns when the outbox has published so many events in all.
func (s *Shop) Publish(ctx context.Context, total int) error {
	p, err := outbox.NewPublisher(s.Outbox, outbox.PublisherOptions{Brokers: []string{s.broker}, Poll: 20 * time.Millisecond})
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- p.Run(running) }()
	defer func() { stop(); <-ended }()
	for ; ; time.Sleep(20 * time.Millisecond) {
		if counts, err := s.Outbox.Counts(ctx); err != nil || counts[outbox.Published] >= int64(total) {
			return err
		}
	}
}

// Book applies event n, which was read at an offset. Each fifth of the events is one entity.
func (s *Shop) Book(ctx context.Context, n int, offset int64) (effect.Outcome, error) {
	tx, err := s.booked.BeginTx(ctx, nil)
	if err != nil {
		return 0, err
	}
	e := effect.Event{ID: ID(n), Entity: fmt.Sprint("order-", n%5), Sequence: int64(n/5 + 1), Topic: Topic, Offset: offset}
	res, err := s.inbox.ApplyEvent(ctx, tx, e)
	if err != nil {
		return 0, errors.Join(err, tx.Rollback())
	}
	return res.Outcome, tx.Commit()
}

// Consume handles the events up to number last, and returns what became of each.
func (s *Shop) Consume(ctx context.Context, last int) (map[int]string, error) {
	c, err := consumer.Open(consumer.Config{
		Brokers: []string{s.broker}, Group: Group, Topics: []string{Topic}, QuarantineTopic: Quarantine, Concurrency: 1,
		QuarantineBudget: consumer.QuarantineBudget{Unlimited: true},
	})
	if err != nil {
		return nil, err
	}
	outcomes := map[int]string{}
	err = c.Handle(func(ctx context.Context, r consumer.Record) consumer.Outcome {
		n, _ := strconv.Atoi(string(r.Value))
		if Broken(n) {
			outcomes[n] = "quarantined"
			return consumer.Quarantine("broken " + r.EventID())
		}
		outcome, err := s.Book(ctx, n, r.Offset)
		if err != nil {
			return consumer.Retry(0).Because(err)
		}
		if outcomes[n] == "" { // a record comes again if the member has lost its partition
			outcomes[n] = outcome.String()
		}
		return consumer.Done
	})
	for ; err == nil; time.Sleep(20 * time.Millisecond) {
		var lines []consumer.Line
		if lines, err = c.Line(ctx); len(lines) == 1 && lines[0].Committed > int64(last) {
			break
		}
	}
	return outcomes, errors.Join(err, c.Close(ctx))
}

// What FirstDay leaves behind: the outbox has Added events, of which Handled are published and consumed.
const (
	Handled = 20
	Added   = 25
)

// FirstDay is what a release runs.
func FirstDay(ctx context.Context, broker, dir string) error {
	s, err := Open(ctx, broker, dir)
	if err != nil {
		return err
	}
	if err := errors.Join(s.Add(ctx, 0, Handled), s.Publish(ctx, Handled)); err != nil {
		return err
	}
	_, err = s.Consume(ctx, Handled-1)
	return errors.Join(err, s.Add(ctx, Handled, Added), s.Close())
}
