package conformance

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// compactedTopic is the topic whose files change hands.
const compactedTopic = "table"

// TestCompactedFilesChangeHands lets Tidemark compact a partition, and Apache Kafka go on
// with its files: dump-log finds no fault, and a broker serves it and compacts it further.
// Then Kafka is killed, perhaps in the middle of a compaction, and Tidemark goes on with
// its files. Consumers must find the newest value of each key every time.
func TestCompactedFilesChangeHands(t *testing.T) {
	testkit.NeedJava(t)
	quick := []string{"log.cleaner.backoff.ms=50", "log.cleaner.min.cleanable.ratio=0.01"}
	s := testkit.StartServer(t, "", "--set", quick[0], "--set", quick[1])
	want := map[string]string{}
	ourID := createCompacted(t, s.Bootstrap())
	writeTable(t, s.Bootstrap(), want, 1)
	ours := filepath.Join(s.Dir, compactedTopic+"-0")
	awaitCompaction(t, ours)
	wantTable(t, s.Bootstrap(), want, "Tidemark")
	s.Stop()

	files, err := filepath.Glob(filepath.Join(ours, "*.log"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%s has no segments: %v", ours, err)
	}
	wantValid(t, tool(t, "", peer{name: "files"}, "dump-log", "--deep-iteration", "--files", strings.Join(files, ",")))

	k := testkit.StartKafka(t, quick...)
	theirID := createCompacted(t, k.Bootstrap())
	theirs := filepath.Join(k.Nodes[0].Dir, compactedTopic+"-0")
	k.Kill(1)
	handOver(t, ours, theirs, theirID)
	k.Up(1)
	testkit.AwaitLeaders(t, k.Root(), compactedTopic)
	wantTable(t, k.Bootstrap(), want, "Apache Kafka with Tidemark's files")
	writeTable(t, k.Bootstrap(), want, 2)
	awaitCompaction(t, theirs)
	k.Kill(1)

	handOver(t, theirs, ours, ourID)
	s.Start()
	wantTable(t, s.Bootstrap(), want, "Tidemark with Apache Kafka's files")
}

// createCompacted creates the topic and returns its id.
func createCompacted(t *testing.T, bootstrap string) kadm.TopicID {
	t.Helper()
	return testkit.CreateTopic(t, testkit.ClientOf(t, bootstrap), compactedTopic, 1, "cleanup.policy=compact", "segment.bytes=1048576")
}

// writeTable writes 6 MB of values for 50 keys, and deletes some of them in the end.
func writeTable(t *testing.T, bootstrap string, want map[string]string, round int) {
	t.Helper()
	cl := testkit.ClientOf(t, bootstrap, kgo.DefaultProduceTopic(compactedTopic), kgo.ProducerBatchCompression(kgo.NoCompression()))
	var records []*kgo.Record
	put := func(key string, value []byte) {
		records = append(records, &kgo.Record{Key: []byte(key), Value: value})
		if want[key] = string(value); value == nil {
			delete(want, key)
		}
	}
	for i := range 6000 {
		put(fmt.Sprint("key-", i%50), fmt.Appendf(nil, "%d-%d-%s", round, i, strings.Repeat("x", 1000)))
	}
	for i := range 10 {
		put(fmt.Sprint("key-", i*round), nil)
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// awaitCompaction waits until little more than the active segment is left.
func awaitCompaction(t *testing.T, dir string) {
	t.Helper()
	awaitSmallLog(t, dir, 2)
}

// awaitSmallLog waits until a log of at least so many segments is far smaller than what writeTable writes.
func awaitSmallLog(t *testing.T, dir string, segments int) {
	t.Helper()
	testkit.Await(t, "the cleaner", func(context.Context) error {
		files, _ := filepath.Glob(filepath.Join(dir, "*.log"))
		var size int64
		for _, f := range files {
			if info, err := os.Stat(f); err == nil {
				size += info.Size()
			}
		}
		if len(files) >= segments && size < 5<<19 {
			return nil
		}
		return fmt.Errorf("%s still has %d bytes in %d segments", dir, size, len(files))
	})
}

// wantTable reads the topic to its end and compares the newest value of each key.
func wantTable(t *testing.T, bootstrap string, want map[string]string, who string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cl := testkit.ClientOf(t, bootstrap, kgo.ConsumeTopics(compactedTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, compactedTopic)
	if err != nil {
		t.Fatal(err)
	}
	end, _ := ends.Lookup(compactedTopic, 0)
	got := map[string]string{}
	for next := int64(0); next < end.Offset; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%s: offset %d of %d: %v", who, next, end.Offset, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if got[string(r.Key)] = string(r.Value); r.Value == nil {
				delete(got, string(r.Key))
			}
			next = r.Offset + 1
		})
	}
	if !maps.Equal(want, got) {
		t.Fatalf("%s has %d keys, want %d with the newest values", who, len(got), len(want))
	}
}

// handOver replaces the files of a partition, except for its topic id.
func handOver(t *testing.T, from, to string, id kadm.TopicID) {
	t.Helper()
	err := os.RemoveAll(to)
	if err == nil {
		err = os.CopyFS(to, os.DirFS(from))
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(to, "partition.metadata"), fmt.Appendf(nil, "version: 0\ntopic_id: %s\n", types.UUID(id)), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}
