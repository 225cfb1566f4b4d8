// Command grow is the producer of run.sh. It commits one small transaction after the other, and writes
// what it was told about each record into a ledger for tidemark reconcile. Each line of its standard input
// begins a step. It prints the longest wait for a commit in each step, and ends with its input.
//
//	grow HOST:PORT,... LEDGER
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer"
)

const (
	topic          = "orders"
	perTransaction = 8
	// pause is the time between two transactions, and retry the client's before it looks for a new leader.
	pause, retry = 10 * time.Millisecond, 100 * time.Millisecond
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: grow HOST:PORT,... LEDGER (examples/grow/run.sh does that)")
		os.Exit(2)
	}
	if err := run(strings.Split(os.Args[1], ","), os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "grow:", err)
		os.Exit(1)
	}
}

func run(servers []string, ledgerPath string) error {
	file, err := os.Create(ledgerPath)
	if err != nil {
		return err
	}
	defer file.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(servers...), kgo.DefaultProduceTopic(topic), kgo.TransactionalID("grow"), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(retry), kgo.RetryBackoffFn(func(int) time.Duration { return retry }))
	if err != nil {
		return err
	}
	defer client.Close()
	p := &producer{client: client, ledger: json.NewEncoder(file)}
	steps := make(chan string, 100)
	go func() {
		defer close(steps)
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			steps <- lines.Text()
		}
	}()
	fmt.Printf("%-40s %8s %8s %13s\n", "step", "commits", "aborts", "longest wait")
	for step, more := <-steps; more; {
		var next string
		if next, more, err = p.runStep(step, steps); err != nil {
			return fmt.Errorf("%s: %w", step, err)
		}
		step = next
	}
	return nil
}

type producer struct {
	client *kgo.Client
	ledger *json.Encoder
	sent   int
}

// runStep commits until the next step begins. A wait belongs to the step in which it began.
func (p *producer) runStep(name string, steps <-chan string) (next string, more bool, err error) {
	var commits, aborts int
	var longest time.Duration
	for {
		began := time.Now()
		for committed := false; !committed; {
			if committed, err = p.transact(); err != nil {
				return "", false, err
			} else if !committed {
				aborts++
			}
		}
		commits, longest = commits+1, max(longest, time.Since(began))
		select {
		case next, more = <-steps:
			fmt.Printf("%-40s %8d %8d %13v\n", name, commits, aborts, longest.Round(time.Millisecond))
			return next, more, nil
		case <-time.After(pause):
		}
	}
}

// entry is a line of the ledger.
type entry struct {
	ID        string `json:"id"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// transact runs one transaction. Only a committed one gets into the ledger. If the client cannot find out
// how it has ended, that is an error: no step should cause that.
func (p *producer) transact() (committed bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if err := p.client.BeginTransaction(); err != nil {
		return false, err
	}
	records := make([]*kgo.Record, perTransaction)
	for i := range records {
		p.sent++
		id := fmt.Appendf(nil, "order-%d", p.sent)
		records[i] = &kgo.Record{Key: id, Value: id, Headers: []kgo.RecordHeader{{Key: consumer.HeaderEventID, Value: id}}}
	}
	if failed := p.client.ProduceSync(ctx, records...).FirstErr(); failed != nil {
		if err := p.client.EndTransaction(ctx, kgo.TryAbort); err != nil {
			return false, errors.Join(failed, err)
		}
		return false, nil
	}
	if err := p.client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return false, err
	}
	for _, r := range records {
		if err := p.ledger.Encode(entry{string(r.Key), r.Topic, r.Partition, r.Offset}); err != nil {
			return true, err
		}
	}
	return true, nil
}
