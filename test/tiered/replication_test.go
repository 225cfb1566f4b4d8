package tiered

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/bucket/tier"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/traffic"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/platform"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/testkit/seaweed"
)

const ledgerTopic = "ledger"

// ledger is a cluster in three racks whose topic replicates through the bucket. The producers of the recovery benchmark
// write to it, and print the key of each record that is acknowledged or committed.
type ledger struct {
	rescueSite
	bucket *seaweed.Bucket

	mu    sync.Mutex
	acked map[string][]string // the keys of each producer
	read  map[string]int      // how often a consumer with read_committed has got each key
}

func TestReplicationThroughTheBucketSurvivesItsFaultsAndKills(t *testing.T) {
	t.Parallel()
	l := startLedger(t)
	l.says(0, "restore point", "backup now")
	for i, step := range []struct {
		fault seaweed.Fault
		cause string
	}{
		{seaweed.Corrupt, "is corrupt"}, {seaweed.Hang, "does not answer"}, {seaweed.Truncated, "is truncated"},
		{seaweed.Forbidden, "refuses the request"}, {seaweed.Missing, "is missing"}, {seaweed.Full, "is full"},
	} {
		l.awaitPacks()
		killed := l.Nodes[i%len(l.Nodes)]
		if i%2 == 0 { // while packs are in flight
			killed.Kill()
			l.check("a kill")
			killed.Start()
		}
		l.bucket.SetFault(step.fault)
		l.awaitHealth("bypasses the bucket.*" + step.cause)
		l.check(string(step.fault))
		l.bucket.SetFault(seaweed.None)
	}
	l.awaitHealth("has resumed")
	for _, path := range []string{"direct", "bucket"} {
		l.tm(0, "config set --topic %s replication.path=%s --yes", ledgerTopic, path)
		l.check("the switch to " + path)
	}
	l.awaitPacks()
	clusters, err := objstore.Names(t.Context(), l.bucket.Store, "")
	l.must(err)
	_ = objstore.RemoveFolder(t.Context(), l.bucket.Store, clusters[0]+tier.TransitFolder, "") // new packs may keep a folder
	l.Nodes.Kill(1)
	l.check("the loss of all packs and of a broker")
	l.Nodes.Up(1)
	l.compareReplicas()
}

func startLedger(t *testing.T) *ledger {
	testkit.NeedJava(t)
	python, hasPython := testkit.Python(t)
	bucket := seaweed.NewBucket(t)
	spec := rig.Spec{Nodes: rig.Combined(3), Settings: append(bucket.Settings(), "backup.enable=true", "default.replication.factor=3",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=3", "remote.log.manager.task.interval.ms=500")}
	for i := range spec.Nodes {
		spec.Nodes[i].Settings = []string{fmt.Sprint("broker.rack=zone-", i)}
	}
	l := &ledger{rescueSite: rescueSite{testkit.Start(t, spec), t, bucket.URL}, bucket: bucket, acked: map[string][]string{}, read: map[string]int{}}
	l.CreateTopic(ledgerTopic, 3, "replication.path=bucket")
	pace := []string{l.Bootstrap(), "100", "140000"} // each record is worth a pack
	l.launch(slices.Concat([]string{"env", "KAFKA_TOOL_OPTS=" + testkit.ToolOpts, "bash", testkit.PeerScript(), "run", "Recovery.java"}, pace), "java")
	if hasPython {
		l.launch(slices.Concat([]string{python, "recovery.py"}, pace), "librdkafka")
	}
	consumer := l.Client(testkit.Superuser, kgo.ConsumeTopics(ledgerTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var consuming sync.WaitGroup
	t.Cleanup(consuming.Wait)
	consuming.Go(func() {
		for t.Context().Err() == nil {
			for r := range consumer.PollFetches(t.Context()).RecordsAll() {
				l.mu.Lock()
				l.read[string(r.Key)]++
				l.mu.Unlock()
			}
		}
	})
	l.check("the start")
	return l
}

// launch runs an idempotent and a transactional producer of a library until the test ends.
func (l *ledger) launch(command []string, library string) {
	l.mu.Lock()
	for _, kind := range []string{"idempotent", "transactional"} {
		command, l.acked[library+"-"+kind] = append(command, kind, library+"-"+kind, ledgerTopic), nil
	}
	l.mu.Unlock()
	var complaints rig.Output
	cmd := exec.CommandContext(l.t.Context(), command[0], command[1:]...)
	cmd.Dir, cmd.Stderr = filepath.Join(testkit.Root(), "bench", "clients"), &complaints
	cmd.SysProcAttr = platform.EndWithParent(syscall.SIGKILL)
	cmd.SysProcAttr.Setpgid = true
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	printed, err := cmd.StdoutPipe()
	l.must(errors.Join(err, cmd.Start()))
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(printed); lines.Scan(); {
			if producer, _, _ := strings.Cut(lines.Text(), " "); strings.HasPrefix(producer, library) {
				l.mu.Lock()
				l.acked[producer] = append(l.acked[producer], lines.Text())
				l.mu.Unlock()
			}
		}
		_ = cmd.Wait()
	})
	l.t.Cleanup(func() {
		if reading.Wait(); l.t.Failed() {
			l.t.Logf("%s:\n%s", library, complaints.Tail(30))
		}
	})
}

// check waits until every producer has gone on, and all that was acknowledged before has been read exactly once.
func (l *ledger) check(after string) {
	l.t.Helper()
	l.mu.Lock()
	before := maps.Clone(l.acked)
	l.mu.Unlock()
	testkit.Await(l.t, "the ledger after "+after, func(context.Context) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for producer, keys := range before {
			if len(l.acked[producer]) < len(keys)+2 {
				return fmt.Errorf("%s is stalled after %d records", producer, len(keys))
			}
			if i := slices.IndexFunc(keys, func(key string) bool { return l.read[key] != 1 }); i >= 0 {
				return fmt.Errorf("%q was read %d times", keys[i], l.read[keys[i]])
			}
		}
		return nil
	})
}

func (l *ledger) output(ctx context.Context, args ...string) []byte {
	out, _ := exec.CommandContext(ctx, testkit.Binary(l.t), append(args, "-b", l.Bootstrap())...).Output() // the callers judge the text
	return out
}

// awaitPacks waits until most replication goes through the bucket.
func (l *ledger) awaitPacks() {
	l.t.Helper()
	testkit.Await(l.t, "replication through the bucket", func(ctx context.Context) error {
		var report traffic.Report
		out := l.output(ctx, "cluster", "traffic", "--sample", "1s", "--format", "json")
		if err := json.Unmarshal(out, &report); err != nil || report.Total.ViaBucket <= 2*report.Total.Replication.CrossZone {
			return errors.Join(err, fmt.Errorf("cluster traffic prints %s", out))
		}
		return nil
	})
}

func (l *ledger) awaitHealth(pattern string) {
	l.t.Helper()
	testkit.Await(l.t, "a finding", func(ctx context.Context) error {
		if out := l.output(ctx, "cluster", "health", "--format", "json"); !regexp.MustCompile("(?s)bucket_bypassed.*" + pattern).Match(out) {
			return fmt.Errorf("cluster health does not say %q: %s", pattern, out)
		}
		return nil
	})
}

// compareReplicas stops the cluster once it is whole. The replicas may then differ only in their length.
func (l *ledger) compareReplicas() {
	testkit.Await(l.t, "a healthy cluster", func(ctx context.Context) error {
		return exec.CommandContext(ctx, testkit.Binary(l.t), "cluster", "health", "-b", l.Bootstrap()).Run()
	})
	l.Nodes.Stop()
	for partition := range 3 {
		var logs []string
		for _, n := range l.Nodes {
			segment, err := os.ReadFile(filepath.Join(n.Node.Dirs[0], fmt.Sprint(ledgerTopic, "-", partition), "00000000000000000000.log"))
			l.must(err)
			logs = append(logs, string(segment))
		}
		committed := len(slices.Min(logs))
		if slices.Sort(logs); committed < 1<<20 || !strings.HasPrefix(logs[2], logs[0]) {
			l.t.Errorf("the replicas of partition %d differ within their first %d bytes", partition, committed)
		}
	}
}
