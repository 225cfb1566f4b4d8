package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/internal/testkit/platform"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// The programs of Java and librdkafka, in bench/clients, take these arguments:
//
//	BOOTSTRAP INTERVAL_MS VALUE_BYTES [KIND NAME TOPIC]...
//
// A producer sends a record with the key "NAME NUMBER" in each interval, and prints the key when it is acknowledged. A
// consumer subscribes in the group NAME, and prints "NAME OFFSET" for each record. Errors go to stderr.
const (
	interval   = 500 * time.Millisecond
	valueBytes = 4096 // a block, so that each append needs disk space
)

// The kinds of clients.
const (
	producer   = "producer"
	idempotent = "idempotent" // a producer of librdkafka, the only one that is not idempotent by default
	consumer   = "consumer"
)

// The libraries that run in this process.
const (
	franzGo = "franz-go"
	ideal   = "ideal" // see site.feed
)

// column is a kind of client.
type column struct {
	library, kind string
	// timeout is how long it waits for a silent broker at its defaults.
	timeout time.Duration
}

func (c column) String() string { return c.library + " " + c.kind }

var columns = []column{
	{ideal, producer, 0},
	{peer.Java, producer, 30 * time.Second},       // request.timeout.ms
	{peer.Librdkafka, producer, 60 * time.Second}, // socket.timeout.ms
	{peer.Librdkafka, idempotent, 60 * time.Second},
	{franzGo, producer, 20 * time.Second}, // ProduceRequestTimeout and RequestTimeoutOverhead
	{peer.Java, consumer, 30 * time.Second},
	{peer.Librdkafka, consumer, 60 * time.Second},
	{franzGo, consumer, 15 * time.Second}, // FetchMaxWait and RequestTimeoutOverhead
}

func franzGoVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if m.Path == "github.com/twmb/franz-go" {
				return m.Version
			}
		}
	}
	return "unknown"
}

// client is one producer or consumer, and what it has achieved.
type client struct {
	column
	placement
	name, topic string

	mu       sync.Mutex
	numbers  []int64 // of the acknowledged records, or the offsets that were read
	progress []time.Time
}

func (c *client) key(number int64) string { return fmt.Sprint(c.name, " ", number) }

func (c *client) advance(number int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kind == consumer && len(c.numbers) > 0 && number <= c.numbers[len(c.numbers)-1] {
		return // reading a record again is no progress
	}
	c.numbers, c.progress = append(c.numbers, number), append(c.progress, time.Now())
}

// history returns what advance has recorded so far.
func (c *client) history() (numbers []int64, progress []time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.numbers), slices.Clone(c.progress)
}

// newClients describes the clients of all cells, and starts none.
func (s *site) newClients(ctx context.Context, j job) (clients []*client, err error) {
	for _, p := range placements {
		for _, col := range columns {
			for n := range j.Copies {
				c := &client{column: col, placement: p, topic: p.producersTopic()}
				c.name = fmt.Sprintf("%s-%s-%s-%d-%c", col.library, col.kind, p.Role, p.Replicas, 'a'+n)
				if col.kind == consumer || col.library == ideal {
					c.topic = p.consumersTopic()
				}
				if col.kind == consumer {
					if c.name, err = s.groupName(ctx, c.name, j.Victim == active); err != nil {
						return nil, err
					}
				}
				if col.library != ideal || n == 0 {
					clients = append(clients, c)
				}
			}
		}
	}
	return clients, nil
}

// groupName returns a name whose coordinator is the victim, or is not. Otherwise that would be left to chance.
func (s *site) groupName(ctx context.Context, prefix string, onVictim bool) (name string, err error) {
	err = await(ctx, "a group coordinator", func(ctx context.Context) error {
		for n := range 100 {
			name = fmt.Sprint(prefix, n)
			resp, err := (&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{name}}).RequestWith(ctx, s.admin.SeedBrokers()[0])
			if err != nil || len(resp.Coordinators) != 1 {
				return errors.Join(err, errors.New("no coordinator"))
			}
			found := resp.Coordinators[0]
			if err := kerr.ErrorForCode(found.ErrorCode); err != nil || (found.NodeID == victimID) == onVictim {
				return err
			}
		}
		return errors.New("no group has the right coordinator")
	})
	return name, err
}

// startClients runs the clients until ctx ends. It calls fail if one cannot run.
func (s *site) startClients(ctx context.Context, j job, clients []*client, fail context.CancelCauseFunc) {
	value := make([]byte, valueBytes)
	_, _ = rand.Read(value) // it never fails
	for _, c := range clients {
		switch {
		case c.library == ideal:
			go c.eachInterval(ctx, func(number int64) { go s.feedOne(c, number, value) })
		case c.library == franzGo:
			go func() { fail(c.runFranzGo(ctx, s.cluster.Addrs(clientListener), value)) }()
		}
	}
	for library, argv := range j.Programs {
		go func() { fail(s.runProgram(ctx, argv, filepath.Join(j.Logs, library+".log"), library, clients)) }()
	}
}

func (s *site) feedOne(c *client, number int64, value []byte) {
	if s.feed(c.topic, c.key(number), value) == nil {
		c.advance(number)
	}
}

func (c *client) eachInterval(ctx context.Context, send func(number int64)) {
	for number := int64(0); wait.Sleep(ctx, interval) == nil; number++ {
		send(number)
	}
}

func (c *client) runFranzGo(ctx context.Context, brokers []string, value []byte) error {
	opts := []kgo.Opt{kgo.SeedBrokers(brokers...), kgo.ClientID(c.name), kgo.WithContext(ctx)}
	if c.kind == consumer {
		opts = append(opts, kgo.ConsumerGroup(c.name), kgo.ConsumeTopics(c.topic))
	}
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	complain := func(err error) {
		if ctx.Err() == nil {
			log.Printf("%s: %v", c.name, err)
		}
	}
	for c.kind == consumer && ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { complain(err) })
		fetches.EachRecord(func(r *kgo.Record) { c.advance(r.Offset) })
	}
	c.eachInterval(ctx, func(number int64) {
		cl.Produce(ctx, &kgo.Record{Topic: c.topic, Key: []byte(c.key(number)), Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				complain(err)
				return
			}
			c.advance(number)
		})
	})
	return ctx.Err()
}

// runProgram runs all clients of one library in one process.
func (s *site) runProgram(ctx context.Context, argv []string, logFile, library string, clients []*client) error {
	argv = slices.Concat(argv, []string{s.cluster.Bootstrap(), fmt.Sprint(interval.Milliseconds()), fmt.Sprint(valueBytes)})
	named := map[string]*client{}
	for _, c := range clients {
		if c.library == library {
			argv, named[c.name] = append(argv, c.kind, c.name, c.topic), c
		}
	}
	complaints, err := os.Create(logFile)
	if err != nil {
		return err
	}
	defer complaints.Close()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stderr, cmd.SysProcAttr = complaints, platform.EndWithParent(syscall.SIGKILL)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var name string
		var number int64
		if _, err := fmt.Sscan(lines.Text(), &name, &number); err != nil || named[name] == nil {
			fmt.Fprintln(complaints, lines.Text())
			continue
		}
		named[name].advance(number)
	}
	return fmt.Errorf("the clients of %s have exited: %v", library, cmd.Wait())
}
