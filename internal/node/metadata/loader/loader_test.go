package loader

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// patience ends a test that would otherwise hang. No test measures time with it.
const patience = 30 * time.Second

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

// journal records the calls of all publishers in order.
type journal struct {
	mu    sync.Mutex
	lines []string
}

func (j *journal) add(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines = append(j.lines, fmt.Sprintf(format, args...))
}

func (j *journal) take() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	out := j.lines
	j.lines = nil
	return out
}

type scribe struct {
	name string
	j    *journal
}

func (s scribe) Name() string { return s.name }

func (s scribe) OnMetadata(d *image.Delta, im *image.Image, m Manifest) {
	var changed []string
	for c := range d.ChangedTopics() {
		changed = append(changed, c.After.Name)
	}
	s.j.add("%s: %v at %d, kind %d, %d batches", s.name, changed, im.Offset, m.Kind, m.Batches)
}

// quietScribe also receives quiet images.
type quietScribe struct{ scribe }

func (s quietScribe) OnQuiet(im *image.Image, _ Manifest) {
	s.j.add("%s: quiet at %d", s.name, im.Offset)
}

func topic(name string) recordschema.MetadataRecord {
	var id types.UUID
	copy(id[:], name)
	return &recordschema.TopicRecord{Name: name, TopicID: id}
}

// batch returns a committed batch.
func batch(base int64, records ...recordschema.MetadataRecord) quorum.Batch {
	return quorum.Batch{BaseOffset: base, LastOffset: base + int64(len(records)) - 1, Epoch: 1, SizeBytes: 100, Records: records}
}

func committed(hw int64, batches ...quorum.Batch) quorum.Committed {
	return quorum.Committed{Batches: batches, HighWatermark: hw}
}

func control(base int64) quorum.Batch {
	return quorum.Batch{BaseOffset: base, LastOffset: base, Epoch: 1, Control: true, SizeBytes: 50}
}

func want(t *testing.T, j *journal, lines ...string) {
	t.Helper()
	if got := j.take(); !slices.Equal(got, lines) {
		t.Fatalf("journal:\n%q\nwant:\n%q", got, lines)
	}
}

func TestPublishesInOrderOnceCaughtUp(t *testing.T) {
	j := &journal{}
	l := New(Options{})
	l.Start(scribe{"one", j}, quietScribe{scribe{"two", j}})
	defer l.Close()
	// A log of three batches arrives in two parts. It must be published once.
	l.OnCommitted(committed(3, control(0), batch(1, topic("a"))))
	l.OnCommitted(committed(3, batch(2, topic("b"))))
	if err := l.AwaitOffset(within(t), 2); err != nil {
		t.Fatal(err)
	}
	want(t, j, "one: [a b] at 2, kind 0, 3 batches", "two: [a b] at 2, kind 0, 3 batches")
	l.OnCommitted(committed(4, batch(3, &recordschema.NoOpRecord{})))
	if err := l.AwaitOffset(within(t), 3); err != nil {
		t.Fatal(err)
	}
	want(t, j, "two: quiet at 3")
	if im := l.Image(); im.Offset != 3 || im.Epoch != 1 {
		t.Fatalf("image at %d, epoch %d", im.Offset, im.Epoch)
	}
	l.OnCommitted(committed(5, batch(4, topic("c"))))
	if err := l.AwaitOffset(within(t), 4); err != nil {
		t.Fatal(err)
	}
	want(t, j, "one: [c] at 4, kind 0, 1 batches", "two: [c] at 4, kind 0, 1 batches")
	if err := l.AddPublisher(within(t), scribe{"late", j}); err != nil {
		t.Fatal(err)
	}
	want(t, j, "late: [a b c] at 4, kind 1, 0 batches")
}

func TestTransactionsAreAtomic(t *testing.T) {
	j := &journal{}
	l := New(Options{})
	l.Start(scribe{"one", j})
	defer l.Close()
	begin, end, abort := &recordschema.BeginTransactionRecord{}, &recordschema.EndTransactionRecord{}, &recordschema.AbortTransactionRecord{}
	// The batch has a record before the one that begins the transaction.
	l.OnCommitted(committed(3, batch(0, topic("a"), begin, topic("b"))))
	im, err := l.AwaitApplied(within(t), 2)
	if err != nil || im.Offset != 0 {
		t.Fatalf("image inside the transaction at %d, %v", im.Offset, err)
	}
	if _, ok := im.Topics.ByName("b"); ok {
		t.Fatal("a record of an open transaction is visible")
	}
	if err := l.AwaitOffset(within(t), 0); err != nil {
		t.Fatal(err)
	}
	l.OnCommitted(committed(5, batch(3, topic("c"), end)))
	if err := l.AwaitOffset(within(t), 4); err != nil {
		t.Fatal(err)
	}
	want(t, j, "one: [a] at 0, kind 0, 1 batches", "one: [b c] at 4, kind 0, 1 batches")
	l.OnCommitted(committed(8, batch(5, begin, topic("d"), abort)))
	if err := l.AwaitOffset(within(t), 7); err != nil {
		t.Fatal(err)
	}
	if _, ok := l.Image().Topics.ByName("d"); ok {
		t.Fatal("an aborted record is visible")
	}
}

func TestStopsAtRecordsItCannotApply(t *testing.T) {
	failed := make(chan error, 1)
	l := New(Options{OnError: func(err error) { failed <- err }})
	l.Start()
	defer l.Close()
	l.OnCommitted(committed(1, batch(0, topic("a"))))
	if err := l.AwaitOffset(within(t), 0); err != nil {
		t.Fatal(err)
	}
	l.OnCommitted(committed(2, batch(1, &recordschema.RemoveTopicRecord{TopicID: types.UUID{1}})))
	if err := l.AwaitOffset(within(t), 1); err == nil || !errors.Is(<-failed, image.ErrReplay) {
		t.Fatalf("wait beyond the bad record: %v", err)
	}
	if l.Image().Offset != 0 {
		t.Fatalf("image at %d", l.Image().Offset)
	}
	l.OnCommitted(committed(3, batch(2, topic("b")))) // must not block
}

func TestCloseEndsWaits(t *testing.T) {
	l := New(Options{})
	l.Start()
	done := make(chan error, 1)
	go func() { done <- l.AwaitOffset(context.Background(), 10) }()
	l.Close()
	if err := <-done; !errors.Is(err, ErrClosed) {
		t.Fatalf("wait ended with %v", err)
	}
}

// TestLoadsWhatKafkaWrote loads metadata logs of Apache Kafka 4.3.1 through a node: one
// without a snapshot, and one with a snapshot and the log after it.
func TestLoadsWhatKafkaWrote(t *testing.T) {
	for _, c := range []struct {
		directory string
		kind      Kind
		topics    []string
	}{
		{"kafka-4.3.1", Snapshot, []string{"golden", "later"}},
		{"kafka-4.3.1-log-only", LogDelta, []string{"golden"}},
	} {
		t.Run(c.directory, func(t *testing.T) {
			dir, err := types.ParseUUID("peerpeerpeerpeerpeer1A")
			if err != nil {
				t.Fatal(err)
			}
			n, err := quorum.Open(quorum.Options{FS: kafkaDirectory(t, c.directory), Dir: "/data", NodeID: 1, DirectoryID: dir, Config: config.Defaults().Quorum})
			if err != nil {
				t.Fatal(err)
			}
			j := &journal{}
			l := New(Options{OnError: func(err error) { t.Error(err) }})
			l.Start(scribe{"one", j})
			n.Start(l)
			if err := n.Probe(within(t)); err != nil {
				t.Fatal(err)
			}
			if err := l.AwaitOffset(within(t), n.Status().HighWatermark-1); err != nil {
				t.Fatal(err)
			}
			im := l.Image()
			var names []string
			for topic := range im.Topics.All() {
				names = append(names, topic.Name)
			}
			golden, _ := im.Topics.ByName("golden")
			if !slices.Equal(names, c.topics) || len(golden.Partitions) != 3 || im.Features.MetadataVersion() != 30 {
				t.Errorf("topics %v, metadata.version %d", names, im.Features.MetadataVersion())
			}
			if got := im.Configs.Get(image.ResourceTopic, "golden")["retention.ms"]; got != "1234567" {
				t.Errorf("retention.ms %q", got)
			}
			if b, ok := im.Cluster.Broker(1); !ok || b.Endpoints[0].Port != 29720 {
				t.Errorf("broker %+v", b)
			}
			if lines := j.take(); len(lines) != 1 {
				t.Errorf("the log was published in %d steps: %q", len(lines), lines)
			}
			l.Close()
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// snapshotTeller notes when the loader receives a snapshot.
type snapshotTeller struct {
	*Loader
	loading atomic.Bool
}

func (s *snapshotTeller) OnSnapshot(r *quorum.SnapshotReader) {
	s.loading.Store(true)
	s.Loader.OnSnapshot(r)
}

// TestAddPublisherWhileASnapshotLoads adds a publisher while a snapshot is loading. It
// must wait for the snapshot, and its first image must contain it.
func TestAddPublisherWhileASnapshotLoads(t *testing.T) {
	dir, err := types.ParseUUID("peerpeerpeerpeerpeer1A")
	if err != nil {
		t.Fatal(err)
	}
	l := &snapshotTeller{Loader: New(Options{OnError: func(err error) { t.Error(err) }})}
	reading, release := make(chan struct{}), make(chan struct{})
	var once sync.Once
	fsys := errfs.Wrap(kafkaDirectory(t, "kafka-4.3.1"), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.Read && strings.HasSuffix(op.Path, ".checkpoint") && l.loading.Load() {
			once.Do(func() { close(reading); <-release })
		}
		return nil
	}})
	n, err := quorum.Open(quorum.Options{FS: fsys, Dir: "/data", NodeID: 1, DirectoryID: dir, Config: config.Defaults().Quorum})
	if err != nil {
		t.Fatal(err)
	}
	l.Start()
	n.Start(l)
	<-reading
	j := &journal{}
	var added atomic.Bool
	done := make(chan error, 1)
	go func() {
		err := l.AddPublisher(within(t), scribe{"late", j})
		added.Store(true)
		done <- err
	}()
	for range 100_000 { // give it many chances to be added too early
		if added.Load() {
			t.Error("the publisher was added in the middle of the snapshot")
			break
		}
		runtime.Gosched()
	}
	close(release)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if err := n.Probe(within(t)); err != nil {
		t.Fatal(err)
	}
	if err := l.AwaitOffset(within(t), n.Status().HighWatermark-1); err != nil {
		t.Fatal(err)
	}
	if _, ok := l.Image().Topics.ByName("golden"); !ok || len(j.take()) == 0 {
		t.Error("the snapshot did not reach the publisher")
	}
	l.Close()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
}

func kafkaDirectory(t *testing.T, from string) vfs.FS {
	t.Helper()
	fsys := vfs.NewMem()
	to := "/data/__cluster_metadata-0"
	if err := fsys.MkdirAll(to); err != nil {
		t.Fatal(err)
	}
	from = filepath.Join("..", "quorum", "testdata", from)
	entries, err := os.ReadDir(from)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(from, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		f, err := fsys.Create(filepath.Join(to, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(data, 0); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	return fsys
}

// fakeSnapshots is a Snapshotter for tests.
type fakeSnapshots struct{ taken chan int64 }

func (f fakeSnapshots) TakeSnapshot(im *image.Image) (quorum.SnapshotID, error) {
	f.taken <- im.Offset
	return quorum.SnapshotID{Offset: im.Offset + 1, Epoch: im.Epoch}, nil
}

func TestSnapshotGenerator(t *testing.T) {
	f := fakeSnapshots{make(chan int64, 10)}
	now := int64(0)
	g := NewSnapshotGenerator(GeneratorOptions{Log: f, Config: config.SnapshotsConfig{MaxBytes: 250, MaxIntervalMs: 1000}, NowMs: func() int64 { return now }})
	l := New(Options{})
	l.Start(g)
	defer l.Close()
	commit := func(offset int64, r recordschema.MetadataRecord) {
		l.OnCommitted(committed(offset+1, batch(offset, r)))
		if err := l.AwaitOffset(within(t), offset); err != nil {
			t.Fatal(err)
		}
		g.Wait()
	}
	commit(0, &recordschema.FeatureLevelRecord{Name: image.FeatureMetadataVersion, FeatureLevel: 30})
	commit(1, topic("a"))
	if len(f.taken) != 0 {
		t.Fatal("snapshot after 200 bytes")
	}
	commit(2, topic("b")) // 300 bytes
	if got := <-f.taken; got != 2 {
		t.Fatalf("snapshot at %d", got)
	}
	now = 999
	commit(3, &recordschema.NoOpRecord{})
	if len(f.taken) != 0 {
		t.Fatal("snapshot after 100 bytes and 999 ms")
	}
	now = 1000
	commit(4, &recordschema.NoOpRecord{})
	if got := <-f.taken; got != 4 {
		t.Fatalf("snapshot at %d", got)
	}
}

func TestLoweringOurFormatsTakesASnapshot(t *testing.T) {
	f := fakeSnapshots{make(chan int64, 10)}
	g := NewSnapshotGenerator(GeneratorOptions{Log: f, Config: config.SnapshotsConfig{MaxBytes: 1 << 20}})
	im := image.Empty()
	for offset, r := range []recordschema.MetadataRecord{
		&recordschema.FeatureLevelRecord{Name: image.FeatureMetadataVersion, FeatureLevel: 30},
		&recordschema.FeatureLevelRecord{Name: "tidemark.version", FeatureLevel: 1},
		&recordschema.FeatureLevelRecord{Name: "tidemark.version"},
		&recordschema.NoOpRecord{},
	} {
		d := image.NewDelta(im)
		if err := d.Replay(r, int64(offset)); err != nil {
			t.Fatal(err)
		}
		im = d.Apply(int64(offset), 1)
		g.OnMetadata(d, im, Manifest{Bytes: 100, Aligned: true})
		g.Wait()
	}
	if n := len(f.taken); n != 1 || <-f.taken != 2 {
		t.Fatalf("%d snapshots, want one at offset 2", n)
	}
}

type failingSnapshots struct{ err error }

func (f *failingSnapshots) TakeSnapshot(*image.Image) (quorum.SnapshotID, error) {
	return quorum.SnapshotID{}, f.err
}

// A node that was down reads both changes of the level at once, and its first snapshot fails.
func TestTheStoredLevelFallsOnlyWithASnapshot(t *testing.T) {
	log, now := &failingSnapshots{errors.New("no space")}, int64(0)
	g := NewSnapshotGenerator(GeneratorOptions{Log: log, Config: config.SnapshotsConfig{MaxBytes: 1 << 20}, NowMs: func() int64 { return now }})
	d := image.NewDelta(image.Empty())
	for _, r := range []*recordschema.FeatureLevelRecord{
		{Name: image.FeatureMetadataVersion, FeatureLevel: 30}, {Name: "tidemark.version", FeatureLevel: 1}, {Name: "tidemark.version"},
	} {
		if err := d.Replay(r, 0); err != nil {
			t.Fatal(err)
		}
	}
	im := d.Apply(2, 1)
	g.OnMetadata(d, im, Manifest{Aligned: true})
	if g.Wait(); g.StoredLevel() != 1 {
		t.Fatalf("level %d after a failed snapshot", g.StoredLevel())
	}
	log.err, now = nil, retryMs
	g.OnQuiet(im, Manifest{Aligned: true})
	if g.Wait(); g.StoredLevel() != 0 {
		t.Fatalf("level %d after the second try", g.StoredLevel())
	}
}

// TestSnapshotsByTimeAreOff sets metadata.log.max.snapshot.interval.ms=0. Snapshots must
// then depend on bytes alone.
func TestSnapshotsByTimeAreOff(t *testing.T) {
	f := fakeSnapshots{make(chan int64, 10)}
	now := int64(0)
	g := NewSnapshotGenerator(GeneratorOptions{Log: f, Config: config.SnapshotsConfig{MaxBytes: 250}, NowMs: func() int64 { return now }})
	im := image.NewDelta(image.Empty())
	if err := im.Replay(&recordschema.FeatureLevelRecord{Name: image.FeatureMetadataVersion, FeatureLevel: 30}, 0); err != nil {
		t.Fatal(err)
	}
	now = 365 * 24 * 3600 * 1000
	g.OnQuiet(im.Apply(0, 1), Manifest{Bytes: 100, Aligned: true})
	g.Wait()
	if len(f.taken) != 0 {
		t.Fatal("snapshot by time")
	}
	g.OnQuiet(im.Apply(1, 1), Manifest{Bytes: 150, Aligned: true})
	if got := <-f.taken; got != 1 {
		t.Fatalf("snapshot at %d", got)
	}
	g.Wait()
}
