package rehearsal

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/logread"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// committed returns the committed records of a topic, in the order of each partition.
func (s *shop) committed(c *site, topic string) (records []*kgo.Record) {
	s.t.Helper()
	testkit.Await(s.t, "the records of "+topic, func(ctx context.Context) error {
		records = nil
		ends, err := c.Admin().ListCommittedOffsets(ctx, topic)
		if err != nil {
			return err
		}
		spans := logread.Spans{}
		for number, end := range ends[topic] {
			spans.Put(topic, number, logread.Span{End: end.Offset})
		}
		err = ends.Error()
		for reader := logread.New(c.root, spans, kgo.ReadCommitted()); err == nil && len(reader.Left) > 0; {
			var some []*kgo.Record
			some, err = reader.Next(ctx)
			records = append(records, some...)
		}
		return err
	})
	return records
}

func timesOf(lines []string) map[string]int {
	times := map[string]int{}
	for _, line := range lines {
		times[line]++
	}
	return times
}

// ordersByCustomer counts the lines of a ledger.
func ordersByCustomer(lines []string) map[string]int {
	orders := map[string]int{}
	for _, line := range lines {
		_, customer, _ := strings.Cut(line, " ")
		orders[customer]++
	}
	return orders
}

// awaitWork waits for further orders, and then until all applications have processed them.
func (s *shop) awaitWork(c *site) {
	s.t.Helper()
	before := len(s.ledger("sent"))
	testkit.Until(s.t, "further orders", func() bool { return len(s.ledger("sent")) >= before+100 })
	s.awaitProcessed(c)
}

// awaitProcessed waits until all applications have processed the orders that are acknowledged now.
func (s *shop) awaitProcessed(c *site) {
	s.t.Helper()
	sent := s.ledger("sent")
	testkit.Await(s.t, "the consumer group and the share group", func(context.Context) error {
		billed := timesOf(s.ledger("billed"))
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, order := range sent {
			if id, _, _ := strings.Cut(order, " "); billed[order] == 0 || s.mailed[id] == 0 {
				return fmt.Errorf("order %s was billed %d times and mailed %d times", order, billed[order], s.mailed[id])
			}
		}
		return nil
	})
	testkit.Await(s.t, "the counts of Kafka Streams", func(context.Context) error {
		counts := s.counts(c)
		for customer, orders := range ordersByCustomer(sent) {
			if counts[customer] < orders {
				return fmt.Errorf("%s has %d orders, and the count %d", customer, orders, counts[customer])
			}
		}
		return nil
	})
}

// counts returns the last count of each customer. Each count in the topic must be one more than the one before.
func (s *shop) counts(c *site) map[string]int {
	s.t.Helper()
	counts := map[string]int{}
	for _, r := range s.committed(c, "counts") {
		customer := string(r.Key)
		counts[customer]++
		if string(r.Value) != strconv.Itoa(counts[customer]) {
			s.t.Fatalf("counts/%d has the count %s of %s at offset %d, want %d", r.Partition, r.Value, customer, r.Offset, counts[customer])
		}
	}
	return counts
}

// checkLedgers compares a cluster with the ledgers, once the producers have stopped.
func (s *shop) checkLedgers(c *site) {
	s.t.Helper()
	sent := s.ledger("sent")
	var stored []string
	schemaIDs := map[uint32]bool{}
	for _, r := range s.committed(c, "orders") {
		stored = append(stored, fmt.Sprintf("%s %s", r.Headers[0].Value, r.Key))
		schemaIDs[binary.BigEndian.Uint32(r.Value[1:])] = true
	}
	users := map[string]string{}
	for _, r := range s.committed(c, "users") {
		users[string(r.Key)] = string(r.Value)
		if r.Value == nil {
			delete(users, string(r.Key))
		}
	}
	for what, diff := range map[string]string{
		"the topic orders":    cmp.Diff(timesOf(sent), timesOf(stored)),
		"the group billing":   cmp.Diff(timesOf(sent), timesOf(s.ledger("billed"))),
		"the counts":          cmp.Diff(ordersByCustomer(sent), s.counts(c)),
		"the compacted topic": cmp.Diff(s.users, users),
		"the schemas in use":  cmp.Diff(map[uint32]bool{1: true, 2: true}, schemaIDs),
	} {
		if diff != "" {
			s.t.Errorf("%s (-want +got):\n%s", what, diff)
		}
	}
	secondSchema := func(r *kgo.Record) bool { return strings.Contains(string(r.Value), `"id":2`) }
	if !slices.ContainsFunc(s.committed(c, "_schemas"), secondSchema) {
		s.t.Error("the schema that was registered after the move has not gone back")
	}
	repeats := -len(s.mailed)
	for _, times := range s.mailed {
		repeats += times
	}
	s.t.Logf("checked: %d orders were stored, billed and counted once; the share group has repeated %d; %d users have their last values",
		len(sent), repeats, len(users))
}
