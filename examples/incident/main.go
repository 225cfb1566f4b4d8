// Command incident is a small order service for run.sh: a shop that sends orders, and a
// billing service that books them. Both keep a ledger, so that it can be told afterwards
// what became of every order.
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/consumer"
	"github.com/tidemark-io/tidemark/consumer/effect"
)

const (
	topic   = "orders"
	group   = "billing"
	tills   = 4                     // orders that are sent at the same time
	between = 20 * time.Millisecond // two orders of a till
)

func main() {
	brokers := flag.String("bootstrap-server", "127.0.0.1:9092", "HOST:PORT of the brokers, comma separated")
	dir := flag.String("dir", ".", "directory for sent.ndjson and billing.db")
	create := flag.Bool("create", false, "create the topic with one partition on the nodes 1 and 2, and end")
	again := flag.String("again", "", "send the orders with these ids again, separated by white space, and sell no new ones")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	if seeds := strings.Split(*brokers, ","); *create {
		err = createTopic(ctx, seeds)
	} else {
		err = serve(ctx, seeds, *dir, strings.Fields(*again))
	}
	if err != nil {
		log.Fatal(err)
	}
}

func createTopic(ctx context.Context, brokers []string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	if err != nil {
		return err
	}
	defer cl.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = topic, -1, -1
	t.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Partition: 0, Replicas: []int32{1, 2}}}
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// serve runs the shop and the billing service until ctx ends.
func serve(ctx context.Context, brokers []string, dir string, again []string) error {
	db, err := effect.OpenSQLite(filepath.Join(dir, "billing.db"))
	if err != nil {
		return err
	}
	defer db.Close()
	inbox, err := effect.Open(ctx, db, effect.SQLite, effect.Options{Scope: group})
	if err != nil {
		return err
	}
	sent, err := os.OpenFile(filepath.Join(dir, "sent.ndjson"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer sent.Close()
	c, err := consumer.Open(consumer.Config{
		Brokers: brokers, Group: group, Topics: []string{topic}, SendTimeout: 3 * time.Second, Ledger: consumer.LedgerTo(sent),
		CommitInterval: 200 * time.Millisecond, BeaconInterval: time.Second,
	})
	if err != nil {
		return err
	}
	if err := c.Handle(func(ctx context.Context, r consumer.Record) consumer.Outcome { return book(ctx, db, inbox, r) }); err != nil {
		return err
	}
	if len(again) == 0 {
		sell(ctx, c)
	}
	for _, id := range again {
		send(ctx, c, id)
	}
	<-ctx.Done()
	end, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	return c.Close(end)
}

// sell sends orders from several tills until ctx ends.
func sell(ctx context.Context, c *consumer.Consumer) {
	var n atomic.Int64
	var work sync.WaitGroup
	for range tills {
		work.Go(func() {
			for ctx.Err() == nil {
				send(ctx, c, fmt.Sprintf("order-%06d", n.Add(1)))
				time.Sleep(between)
			}
		})
	}
	work.Wait()
}

// send sends an order, and waits for the answer even if the shop closes meanwhile. The ledger
// has the result.
func send(ctx context.Context, c *consumer.Consumer, id string) {
	c.Send(context.WithoutCancel(ctx), id, &kgo.Record{Topic: topic, Key: []byte(id), Value: []byte(`{"cents":1990}`)})
}

// book notes in the inbox that an order is billed. A real service would write the invoice in
// the same transaction.
func book(ctx context.Context, db *sql.DB, inbox *effect.Store, r consumer.Record) consumer.Outcome {
	id := ""
	for _, h := range r.Headers {
		if h.Key == consumer.HeaderEventID {
			id = string(h.Value)
		}
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return consumer.Retry(0).Because(err)
	}
	_, err = inbox.ApplyEvent(ctx, tx, effect.Event{ID: id, Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Generation: int64(r.GroupGeneration)})
	if err == nil {
		err = tx.Commit()
	}
	if err != nil {
		return consumer.Retry(0).Because(errors.Join(err, tx.Rollback()))
	}
	return consumer.Done
}
