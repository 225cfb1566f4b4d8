package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestClientsThroughRollingRestart runs Kafka's Java producer and consumer, and librdkafka's
// in kcat, while all nodes restart. Each consumer must get the numbers from 0 on, once and in
// order. franz-go makes the load of all tests.
func TestClientsThroughRollingRestart(t *testing.T) {
	onlySoak(t)
	testkit.NeedJava(t)
	l := newLoad(newCluster(t, layout{}))
	brokers := strings.Join(l.bootstrap(), ",")
	java := func(tool string, args ...string) []string {
		return append([]string{"bash", testkit.PeerScript(), "run", tool, "--bootstrap-server", brokers, "--topic", "java"}, args...)
	}
	pipes := []func(){
		l.pipe("java", java("console-producer"), java("console-consumer", "--from-beginning", "--group", "java")),
		l.pipe("rdkafka", []string{"kcat", "-E", "-P", "-b", brokers, "-t", "rdkafka", "-X", "enable.idempotence=true"},
			[]string{"kcat", "-E", "-u", "-b", brokers, "-X", "auto.offset.reset=earliest", "-G", "rdkafka", "rdkafka"}),
	}
	l.suffer(1, fault{"rolling restart", func(l *load, n *node) {
		rollingRestart(l, n)
		for _, flows := range pipes {
			flows()
		}
	}})
	out, err := testkit.KafkaTool(t, "topics", "--bootstrap-server", brokers, "--describe", "--topic", "java")
	if err != nil || !strings.Contains(out, "ReplicationFactor: 3") {
		t.Errorf("kafka-topics: %v\n%s", err, out)
	}
}

// pipe feeds numbers to a producer and checks what a consumer prints, until the test ends. It
// returns a function that waits until a number that is fed after the call has arrived.
func (l *load) pipe(topic string, producer, consumer []string) (flows func()) {
	l.createTopic(topic, 1)
	ctx := l.t.Context()
	in, out := exec.CommandContext(ctx, producer[0], producer[1:]...), exec.CommandContext(ctx, consumer[0], consumer[1:]...)
	feed, err := in.StdinPipe()
	l.must(err)
	printed, err := out.StdoutPipe()
	l.must(err)
	l.must(errors.Join(in.Start(), out.Start()))
	l.t.Cleanup(func() { _, _ = in.Wait(), out.Wait() })
	var fed, arrived atomic.Int64
	go func() {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			fmt.Fprintf(feed, "%0100d\n", fed.Add(1)-1)
		}
	}()
	go func() {
		for lines := bufio.NewScanner(printed); lines.Scan(); {
			if n, err := strconv.ParseInt(lines.Text(), 10, 64); err == nil && n != arrived.Add(1)-1 {
				l.violation("%s: got %d, want %d", topic, n, arrived.Load()-1)
			}
		}
	}()
	flows = func() {
		before := fed.Load()
		l.await("records of "+topic, func(context.Context) error {
			if n := arrived.Load(); n <= before {
				return fmt.Errorf("%d of %d have arrived", n, before)
			}
			return nil
		})
	}
	flows()
	return flows
}
