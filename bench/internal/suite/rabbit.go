package suite

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

const rabbitBytes = 100

// rabbitMessages is how many messages each system gets.
func (r *Run) rabbitMessages() int {
	if r.o.Quick {
		return 50_000
	}
	return 200_000
}

// rabbit compares with RabbitMQ: a client library gets messages of 100 B one by one, the broker confirms
// each, and they are consumed. RabbitMQ uses a quorum queue and a stream over AMQP 0-9-1,
// and the Kafka brokers use franz-go. Each has one partition or queue. NATS is in nats.go.
func (r *Run) rabbit() error {
	r.up()
	node, client, err := r.newRabbit()
	if err != nil {
		r.Out.Absent["RabbitMQ"] = err.Error()
	} else if err := node.Start(); err != nil {
		r.fail("start of RabbitMQ", err)
		node = nil
	} else {
		r.rabbitNode.Store(node)
		defer func() {
			r.rabbitNode.Store(nil)
			node.Stop()
		}()
	}
	nats := r.buildNATS()
	for range r.rounds("rabbitmq", max(r.o.Pairs/2, 1)) {
		r.natsRound(nats)
		if node != nil && err == nil {
			r.rabbitOnce(client, "quorum", node.AMQP(), peer.RabbitQ)
			r.rabbitOnce(client, "stream", node.AMQP(), peer.RabbitS)
		}
		for _, p := range r.running {
			if isCeiling(p) {
				continue
			}
			if r.over("rabbitmq on " + p.Name()) {
				return nil
			}
			if err := r.sameWork(p); err != nil {
				r.fail("rabbitmq on "+p.Name(), err)
			}
		}
	}
	return nil
}

func (r *Run) addWork(system string, messages int, publish, consume float64) {
	for what, took := range map[string]float64{"publish, confirmed": publish, "consume": consume} {
		r.add(report.Series{Row: "rabbitmq", Case: what + ", 100 B one by one", Metric: "throughput", Unit: "thousand msg/s", System: system},
			float64(messages)/took/1e3)
	}
}

// newRabbit returns RabbitMQ and the path of its client, or the reason why they cannot run.
func (r *Run) newRabbit() (node *peer.RabbitMQ, client string, err error) {
	if node, err = peer.NewRabbitMQ(r.o.Root, r.o.Dir); err != nil {
		return nil, "", err
	}
	client = filepath.Join(r.o.Dir, "rabbitclient")
	build := exec.Command("go", "build", "-o", client, ".")
	build.Dir = filepath.Join(r.o.Root, "bench", "rabbitclient")
	if _, err := outputOf(build); err != nil {
		return nil, "", fmt.Errorf("client: %w", err)
	}
	return node, client, nil
}

func (r *Run) rabbitOnce(client, mode, url, system string) {
	cmd := exec.Command(client, mode, url, r.topic(), strconv.Itoa(r.rabbitMessages()), strconv.Itoa(rabbitBytes))
	if err := r.workOf(cmd, system, r.rabbitMessages()); err != nil {
		r.fail("rabbitmq on "+system, err)
	}
}

// sameWork does the same as the RabbitMQ client, with franz-go.
func (r *Run) sameWork(p peer.Peer) error {
	topic := r.topic()
	if err := load.CreateTopics(p.Addr(), load.Topic{Name: topic, Partitions: 1}); err != nil {
		return err
	}
	defer func() { _ = load.DeleteTopic(p.Addr(), topic) }()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(p.Addr()), kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic))
	if err != nil {
		return err
	}
	defer cl.Close()
	value := make([]byte, rabbitBytes)
	at := time.Now()
	var wg sync.WaitGroup
	var failed atomic.Pointer[error]
	for range r.rabbitMessages() {
		wg.Add(1)
		cl.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.CompareAndSwap(nil, &err)
			}
			wg.Done()
		})
	}
	wg.Wait()
	publish := time.Since(at)
	if err := failed.Load(); err != nil {
		return *err
	}
	at = time.Now()
	for got := 0; got < r.rabbitMessages(); {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		got += fetches.NumRecords()
	}
	r.addWork(p.Name(), r.rabbitMessages(), publish.Seconds(), time.Since(at).Seconds())
	return nil
}
