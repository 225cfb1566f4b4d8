// Command cluster is the clients of run.sh. It produces and consumes numbered records,
// kills their leader halfway, and prints what the producer and the consumer noticed.
//
//	cluster HOST:PORT,... PID1 PID2 PID3
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const (
	topic   = "numbers"
	nodes   = 3
	records = 2000
	// retry is the clients' pause before they look for a new leader. With franz-go's
	// defaults they would wait longer than the failover takes.
	retry = 100 * time.Millisecond
)

func main() {
	if len(os.Args) != 2+nodes {
		fmt.Fprintln(os.Stderr, "usage: cluster HOST:PORT,... PID1 PID2 PID3 (examples/cluster/run.sh does that)")
		os.Exit(2)
	}
	if err := run(strings.Split(os.Args[1], ","), os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

func run(servers, pids []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(servers...), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(retry), kgo.RetryBackoffFn(func(int) time.Duration { return retry }))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if err := createTopic(ctx, admin); err != nil {
		return err
	}
	var produced, consumed pauses
	halfway := make(chan struct{})
	g, running := errgroup.WithContext(ctx)
	g.Go(func() error { return produce(running, client, &produced, halfway) })
	g.Go(func() error { return consume(running, client, &consumed) })
	g.Go(func() error {
		select {
		case <-halfway:
			return killLeader(running, admin, pids)
		case <-running.Done():
			return nil
		}
	})
	if err := g.Wait(); err != nil {
		return err
	}
	if _, err := showLeader(ctx, admin); err != nil {
		return err
	}
	fmt.Printf("producer: %d records acknowledged, no error, longest pause %v\n", records, produced.longest)
	fmt.Printf("consumer: %d records, each once and in order, longest pause %v\n", records, consumed.longest)
	return nil
}

func createTopic(ctx context.Context, admin *kadm.Client) error {
	for {
		brokers, _ := admin.ListBrokers(ctx) // fails while the nodes start
		if len(brokers) == nodes {
			break
		}
		if ctx.Err() != nil {
			return fmt.Errorf("waiting for %d nodes: %w", nodes, ctx.Err())
		}
		time.Sleep(retry)
	}
	_, err := admin.CreateTopic(ctx, 1, nodes, nil, topic)
	return err
}

func produce(ctx context.Context, client *kgo.Client, p *pauses, halfway chan<- struct{}) error {
	for i := range records {
		if i == records/2 {
			close(halfway)
		}
		if err := client.ProduceSync(ctx, kgo.StringRecord(strconv.Itoa(i))).FirstErr(); err != nil {
			return fmt.Errorf("producing record %d: %w", i, err)
		}
		p.progress()
	}
	return nil
}

func consume(ctx context.Context, client *kgo.Client, p *pauses) error {
	client.AddConsumeTopics(topic)
	for next := 0; next < records; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("consuming record %d: %w", next, err)
		}
		for r := range fetches.RecordsAll() {
			if string(r.Value) != strconv.Itoa(next) {
				return fmt.Errorf("the consumer got record %s instead of %d", r.Value, next)
			}
			next++
			p.progress()
		}
	}
	return nil
}

func showLeader(ctx context.Context, admin *kadm.Client) (int32, error) {
	m, err := admin.Metadata(ctx, topic)
	if err != nil {
		return 0, err
	}
	p := m.Topics[topic].Partitions[0]
	if p.Leader < 1 {
		return 0, fmt.Errorf("topic %s has no leader", topic)
	}
	fmt.Printf("node %d leads topic %s in epoch %d, in sync: %v\n", p.Leader, topic, p.LeaderEpoch, p.ISR)
	return p.Leader, nil
}

func killLeader(ctx context.Context, admin *kadm.Client, pids []string) error {
	leader, err := showLeader(ctx, admin)
	if err != nil {
		return err
	}
	pid, err := strconv.Atoi(pids[leader-1])
	if err != nil {
		return err
	}
	fmt.Printf("kill -9 of node %d\n", leader)
	return syscall.Kill(pid, syscall.SIGKILL)
}

// pauses finds the longest time between two records.
type pauses struct {
	last    time.Time
	longest time.Duration
}

func (p *pauses) progress() {
	if !p.last.IsZero() {
		p.longest = max(p.longest, time.Since(p.last).Round(time.Millisecond))
	}
	p.last = time.Now()
}
