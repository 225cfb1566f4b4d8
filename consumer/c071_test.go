package consumer

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// childEnv makes the test binary run as a consumer, so that a test can kill it.
const childEnv = "CONSUMER_TEST_CHILD"

// childConfig configures a child consumer.
type childConfig struct {
	Brokers      []string
	Group, Topic string
	Protocol     Protocol
	Drain        time.Duration
	Session      time.Duration
	Seed         uint64
}

// childMain consumes until SIGTERM and then closes within its drain timeout. It prints a
// line for every record before the handler returns. The line is the record's effect,
// which stays when the process is killed.
func childMain() int {
	var cc childConfig
	if err := json.Unmarshal([]byte(os.Getenv(childEnv)), &cc); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	cfg := (&cluster{seeds: cc.Brokers}).config(cc.Group, cc.Topic)
	cfg.Protocol, cfg.Order, cfg.DrainTimeout, cfg.SessionTimeout = cc.Protocol, OrderNone, max(cc.Drain, time.Millisecond), cc.Session
	cfg.Logger = slog.New(slog.NewTextHandler(io.Discard, nil))
	c, err := Open(cfg)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	var mu sync.Mutex
	rng := rand.New(rand.NewPCG(cc.Seed, 1))
	err = c.Handle(func(_ context.Context, r Record) Outcome {
		mu.Lock()
		wait := time.Duration(20+rng.IntN(61)) * time.Millisecond
		mu.Unlock()
		time.Sleep(wait) // pretend to work
		fmt.Printf("done %d %d\n", r.Partition, r.Offset)
		return Done
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	<-stop
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := c.Close(ctx); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// round is one group that consumes 1000 records while members join, leave and are killed.
type round struct {
	t            *testing.T
	cl           *cluster
	topic, group string
	protocol     Protocol
	rng          *rand.Rand

	out  *os.File // the lines of all members, in the order in which they were written
	read int64    // how much of out is in done

	done map[[2]int64]int
	wg   sync.WaitGroup
}

const (
	c071Records    = 1000
	c071Partitions = 4
	// cleanDrain is enough time to drain, even if the machine stalls.
	cleanDrain = 30 * time.Second
)

func (r *round) spawn(drain, session time.Duration) *exec.Cmd {
	cc := childConfig{r.cl.seeds, r.group, r.topic, r.protocol, drain, session, r.rng.Uint64()}
	b, _ := json.Marshal(cc)
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childEnv+"="+string(b))
	cmd.Stdout, cmd.Stderr = r.out, os.Stderr
	if err := cmd.Start(); err != nil {
		r.t.Error(err)
		return nil
	}
	r.wg.Go(func() { _ = cmd.Wait() })
	return cmd
}

// effects reads what the members have finished so far.
func (r *round) effects() {
	text, err := io.ReadAll(io.NewSectionReader(r.out, r.read, 1<<30))
	if err != nil {
		r.t.Error(err)
	}
	for line := range strings.Lines(string(text)) {
		var p, o int64
		if _, err := fmt.Sscanf(line, "done %d %d\n", &p, &o); err != nil || !strings.HasSuffix(line, "\n") {
			break // it is being written
		}
		r.done[[2]int64{p, o}]++
		r.read += int64(len(line))
	}
}

// check compares the committed offsets with the finished records. It reads the offsets
// first. Every record below them was finished by then, so its line must be there.
func (r *round) check() (ends int) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	rs, err := r.cl.admin(r.t).FetchOffsets(ctx, r.group)
	if err != nil {
		return 0
	}
	r.effects()
	for p := range int64(c071Partitions) {
		o, ok := rs.Lookup(r.topic, int32(p))
		if !ok || o.At < 0 {
			continue
		}
		if o.At > r.firstUnfinished(p) {
			r.t.Errorf("partition %d: %d is committed, but %d is not finished", p, o.At, r.firstUnfinished(p))
			return c071Partitions
		}
		if o.At == c071Records/c071Partitions {
			ends++
		}
	}
	return ends
}

func (r *round) firstUnfinished(p int64) int64 {
	for o := int64(0); ; o++ {
		if r.done[[2]int64{p, o}] == 0 {
			return o
		}
	}
}

// run starts and stops members until the group has consumed everything. In a clean round
// members are only closed, with enough time to drain.
func (r *round) run(clean bool) {
	drain := func() time.Duration {
		if clean {
			return cleanDrain
		}
		return time.Duration(r.rng.IntN(1000)) * time.Millisecond
	}
	// A short session timeout lets the group notice a killed member soon. In clean rounds
	// every member leaves properly, and a slow machine must not get one expelled.
	session := 1500 * time.Millisecond
	if clean {
		session = time.Minute
	}
	if r.protocol == ProtocolConsumer {
		r.setSession(session)
	}
	for steps := 0; r.check() < c071Partitions && steps < 40; steps++ {
		a := r.spawn(drain(), session)
		if a == nil {
			return
		}
		var b *exec.Cmd
		r.watch(200*time.Millisecond, 2*time.Second)
		what := r.rng.IntN(3)
		if !clean && what == 2 {
			b = r.spawn(drain(), session)
			r.watch(200*time.Millisecond, 2*time.Second)
		}
		for _, cmd := range []*exec.Cmd{a, b} {
			if cmd == nil {
				continue
			}
			if !clean && what == 1 {
				_ = cmd.Process.Kill()
			} else {
				_ = cmd.Process.Signal(syscall.SIGTERM)
			}
		}
		r.wg.Wait()
	}
	r.toTheEnd()
	if ends := r.check(); ends < c071Partitions {
		r.t.Errorf("only %d partitions are at the end", ends)
	}
	twice := 0
	for p := range int64(c071Partitions) {
		for o := range int64(c071Records / c071Partitions) {
			switch n := r.done[[2]int64{p, o}]; {
			case n == 0:
				r.t.Errorf("record %d of partition %d was never finished", o, p)
			case n > 1:
				twice++
			}
		}
	}
	if clean && twice > 0 {
		r.t.Errorf("%d records were finished more than once over clean closes", twice)
	}
}

// setSession sets the session timeout of a KIP-848 group, whose members cannot choose it.
func (r *round) setSession(session time.Duration) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: r.group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.session.timeout.ms", Value: new(fmt.Sprint(session.Milliseconds()))}},
	}}
	if resp, err := req.RequestWith(ctxOf(r.t), r.cl.client(r.t)); err != nil || resp.Resources[0].ErrorCode != 0 {
		r.t.Errorf("setting the session: %+v, %v", resp, err)
	}
}

// toTheEnd lets a last member finish the rest. On a slow machine the others may have read
// only little, which is no fault.
func (r *round) toTheEnd() {
	if r.check() == c071Partitions {
		return
	}
	last := r.spawn(cleanDrain, time.Minute)
	if last == nil {
		return
	}
	within(patience, func() bool { return r.check() == c071Partitions })
	_ = last.Process.Signal(syscall.SIGTERM)
	r.wg.Wait()
}

// watch calls check repeatedly for a random time.
func (r *round) watch(from, to time.Duration) {
	end := time.Now().Add(from + time.Duration(r.rng.Int64N(int64(to-from))))
	for time.Now().Before(end) {
		r.check()
		time.Sleep(50 * time.Millisecond) // how long the members run is part of the scenario
	}
}

// TestC071_ClosingWithWorkInFlight is field case C071. Every fifth round has only clean
// closes. The default of twenty rounds takes minutes; CONSUMER_ROUNDS=50 runs the whole
// case.
func TestC071_ClosingWithWorkInFlight(t *testing.T) {
	t.Parallel() // it waits more than it computes
	rounds := 20
	if s := os.Getenv("CONSUMER_ROUNDS"); s != "" {
		rounds, _ = strconv.Atoi(s)
	} else if testing.Short() {
		rounds = 5
	}
	everywhere(t, func(t *testing.T, cl *cluster) {
		seed := testkit.Seed(t)
		slots := make(chan struct{}, 6) // how many rounds run at the same time
		var wg sync.WaitGroup
		for i := range rounds {
			wg.Add(1)
			slots <- struct{}{}
			out, err := os.OpenFile(filepath.Join(t.TempDir(), "effects"), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
			if err != nil {
				t.Fatal(err)
			}
			r := &round{
				out: out, t: t, cl: cl, topic: cl.topic(t, c071Partitions), group: unique(t, "g"), protocol: Protocol(i % 3),
				rng: rand.New(rand.NewPCG(seed, uint64(i))), done: map[[2]int64]int{},
			}
			for p := range int32(c071Partitions) {
				cl.produce(t, r.topic, p, 0, c071Records/c071Partitions, 0)
			}
			go func() {
				defer wg.Done()
				defer func() { <-slots }()
				defer out.Close()
				r.run(i%5 == 4)
			}()
		}
		wg.Wait()
	})
}
