package conformance

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// TestApacheKafkaTakesOverOurData moves a node from Tidemark to Apache Kafka and back, on
// the same data directory. Each of them reads the records and the committed offsets that
// the other has left, ends its open transactions, goes on with its queue, and adds its own.
func TestApacheKafkaTakesOverOurData(t *testing.T) {
	testkit.NeedJava(t)
	s := testkit.StartServer(t, "")
	tidemark(t, "", "topic", "create", "orders", "--partitions", "3", "-b", s.Bootstrap())
	addRecords(t, s.Bootstrap(), "tidemark")
	committed := commitAll(t, s.Bootstrap())
	tidemark(t, "", "topic", "create", "payments", "--partitions", "1", "-b", s.Bootstrap())
	leaveTransactions(t, s.Bootstrap(), "tidemark")
	beginQueue(t, s.Bootstrap())
	workQueue(t, s.Bootstrap(), []string{"0", "1", "2", "3", "4", "5"}, "0", "2")
	testkit.Await(t, "the reserve, which Kafka must pass over", func(context.Context) error {
		_, err := os.Stat(filepath.Join(s.Dir, "space-reserve"))
		return err
	})
	s.Stop()

	k := testkit.NewCluster(t, rig.Spec{System: rig.Kafka, Quorum: rig.Dynamic, Nodes: []rig.NodeSpec{{Dirs: []string{s.Dir}}}})
	k.Start()
	testkit.AwaitLeaders(t, k.Root(), "orders", "payments")
	checkRecords(t, k.Bootstrap(), "tidemark")
	checkCommitted(t, k.Bootstrap(), committed)
	addRecords(t, k.Bootstrap(), "kafka")
	finishTransactions(t, k.Bootstrap(), "tidemark", "tidemark-committed", "tidemark-resumed")
	leaveTransactions(t, k.Bootstrap(), "kafka")
	workQueue(t, k.Bootstrap(), []string{"1", "3", "4", "5"}, "4")
	k.Stop()

	s.Start()
	checkRecords(t, s.Bootstrap(), "tidemark", "kafka")
	checkCommitted(t, s.Bootstrap(), committed)
	finishTransactions(t, s.Bootstrap(), "kafka", "tidemark-committed", "tidemark-resumed", "kafka-committed", "kafka-resumed")
	workQueue(t, s.Bootstrap(), []string{"1", "3", "5"})
}

const perServer = 100

func addRecords(t *testing.T, bootstrap, writer string) {
	t.Helper()
	var in strings.Builder
	for i := range perServer {
		fmt.Fprintf(&in, "%s-%d:%d\n", writer, i, i)
	}
	// By default it stops retrying after five seconds, which a failover can outlast on a busy machine.
	tidemark(t, in.String(), "produce", "orders", "-k", ":", "-b", bootstrap, "--timeout", "2m")
}

func checkRecords(t *testing.T, bootstrap string, writers ...string) {
	t.Helper()
	got := strings.Fields(tidemark(t, "", "consume", "orders", "--exit-at-end", "--keys", "-b", bootstrap))
	for _, w := range writers {
		n := 0
		for _, line := range got {
			if strings.HasPrefix(line, w+"-") {
				n++
			}
		}
		if n != perServer {
			t.Errorf("%d records of %s are there, want %d", n, w, perServer)
		}
	}
}

// commitAll commits for the group billing that it has read everything.
func commitAll(t *testing.T, bootstrap string) kadm.Offsets {
	t.Helper()
	var all kadm.Offsets
	admin(t, bootstrap, func(ctx context.Context, cl *kadm.Client) error {
		ends, err := cl.ListEndOffsets(ctx, "orders")
		if err != nil {
			return err
		}
		all = ends.Offsets()
		return cl.CommitAllOffsets(ctx, "billing", all)
	})
	return all
}

func checkCommitted(t *testing.T, bootstrap string, want kadm.Offsets) {
	t.Helper()
	admin(t, bootstrap, func(ctx context.Context, cl *kadm.Client) error {
		got, err := cl.FetchOffsets(ctx, "billing")
		for _, o := range want.Sorted() {
			if c, ok := got.Lookup(o.Topic, o.Partition); !ok || c.At != o.At {
				t.Errorf("%s/%d is committed at %d (%t), want %d", o.Topic, o.Partition, c.At, ok, o.At)
			}
		}
		return err
	})
}

func admin(t *testing.T, bootstrap string, do func(context.Context, *kadm.Client) error) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := do(ctx, kadm.NewClient(cl)); err != nil {
		t.Fatal(err)
	}
}

func tidemark(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	cmd := exec.Command(testkit.Binary(t), args...)
	cmd.Stdin = strings.NewReader(stdin)
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("tidemark %v: %v\n%s", args, err, errs.String())
	}
	return string(out)
}
