// Command queue runs 20 workers of one share group on a topic with one partition. See README.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const workers = 20

// resized stands for an inbox, which real workers keep in their database. An image comes again if its lock ends before
// the broker has its acknowledgement.
var resized sync.Map

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: queue HOST:PORT (examples/queue/run.sh does that)")
		os.Exit(1)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	all, ctx := errgroup.WithContext(ctx)
	for i := range workers {
		all.Go(func() error { return work(ctx, os.Args[1], fmt.Sprint("resize-", i+1)) })
	}
	err := all.Wait()
	if stop(); err != nil && !errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, "queue:", err)
		os.Exit(1)
	}
}

// work takes one image after the other, and prints a line for each that it has resized.
func work(ctx context.Context, server, name string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(server), kgo.ClientID(name), kgo.ShareGroup("resize"), kgo.ConsumeTopics("images"),
		kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict()) // a worker that hangs then holds only one
	if err != nil {
		return err
	}
	defer cl.Close()
	for {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			if err := resize(ctx, r); err != nil {
				fmt.Fprintf(os.Stderr, "%s: %s, delivery %d: %v\n", name, r.Key, r.DeliveryCount(), err)
				r.Ack(kgo.AckRelease) // AckReject would give it up at once
				continue
			}
			if _, again := resized.LoadOrStore(string(r.Key), true); !again {
				fmt.Printf("{\"id\":%q,\"worker\":%q}\n", r.Key, name)
			}
			r.Ack(kgo.AckAccept) // only after the effect
		}
	}
}

// resize stands for the real work. Until there is a file "mended", one image makes it fail and one makes it hang.
func resize(ctx context.Context, r *kgo.Record) error {
	for {
		_, missing := os.Stat("mended")
		if missing != nil && string(r.Value) == "corrupt" {
			return errors.New("this is no image")
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
		if missing == nil || string(r.Value) != "huge" {
			return nil
		}
		r.Ack(kgo.AckRenew) // or the lock would end after 30 seconds
	}
}
