package log

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// fsyncs notes the files and directories that were fsynced.
type fsyncs struct {
	mu    sync.Mutex
	paths []string
}

func (s *fsyncs) watch(fs vfs.FS) vfs.FS {
	return errfs.Wrap(fs, errfs.Hooks{After: func(op errfs.Op, _ error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if op.Kind == errfs.Sync || op.Kind == errfs.SyncDir {
			s.paths = append(s.paths, op.Path)
		}
	}})
}

// take returns the paths since the last call, sorted.
func (s *fsyncs) take() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	paths := slices.Sorted(slices.Values(s.paths))
	s.paths = nil
	return paths
}

// newRoundsRig has three new logs with large segments, which were never fsynced.
func newRoundsRig(t *testing.T, fs vfs.FS, durability config.Durability) *journalRig {
	t.Helper()
	cfg := testConfig()
	cfg.SegmentBytes = 4 << 20
	cfg.IndexIntervalBytes = 4096
	cfg.Durability = durability
	r := &journalRig{t: t, host: mustStart(t, fs, cfg), staysNew: true}
	r.quiet()
	for p := range r.logs {
		r.create(p)
	}
	return r
}

// appendLong appends a batch that is too long for the journal.
func (r *journalRig) appendLong(p int) {
	value := strings.Repeat("x", 256<<10)
	r.written[p] = append(r.written[p], fmt.Sprintf("%d:%s", len(r.written[p]), value))
	_, err := appendValues(r.logs[p], day0, value)
	r.must(err)
}

func TestFirstRecordsOfNewLogsShareOneFsync(t *testing.T) {
	var synced fsyncs
	mem := vfs.NewMem()
	r := newRoundsRig(t, synced.watch(mem), config.Strict)
	r.commit(0) // creates the journal
	synced.take()
	r.commit(1, 2)
	if got := synced.take(); !slices.Equal(got, []string{"/data/journal.1"}) || r.promised != [3]int64{1, 1, 1} {
		t.Errorf("the fsyncs of %v made the logs durable up to %v", got, r.promised)
	}
	r.survivesPowerCut(mem)
}

// The start removes the journal, so by then all that it has made again must be durable.
func TestNewLogsAreMadeAgainFromTheJournal(t *testing.T) {
	mem := vfs.NewMem()
	r := newRoundsRig(t, mem, config.Strict)
	r.commit(0, 1, 2)
	r.commit(0, 1)
	left := mem.CrashClone(vfs.CrashOptions{})
	r.must(left.RemoveAll("/data/t-1"))
	r.must(left.SyncDir("/data"))
	r.must(errfs.EachCrash(left, func(fs vfs.FS, _ func()) error {
		_, err := r.check(fs)
		return err
	}, func(c errfs.Crash) {
		if _, err := r.check(c.Left); err != nil {
			t.Errorf("after %s %s, keeping %d%%: %v", c.After.Kind, c.After.Path, c.Percent, err)
		}
	}))
}

func TestTheJournalBringsNoDeletedLogBack(t *testing.T) {
	mem := vfs.NewMem()
	r := newRoundsRig(t, mem, config.Strict)
	r.commit(0, 1)
	r.must(r.m.Delete(partitionN(0)))
	r.must(mem.SyncDir("/data"))
	h := mustStart(t, mem.CrashClone(vfs.CrashOptions{}), r.cfg)
	defer func() { _ = h.stop(false) }()
	if _, back := h.m.Get(partitionN(0)); back || h.m.LostRecords().Any() {
		t.Errorf("the log is back: %v\n%s", back, h.logged)
	}
}

// A start would take the old directory as proof that the partition was deleted.
func TestALogThatIsCreatedBesideItsOldDirectoryStaysOutOfTheJournal(t *testing.T) {
	r := newRoundsRig(t, vfs.NewMem(), config.Strict)
	r.must(r.m.Delete(partitionN(0)))
	r.must(r.m.MarkStray(partitionN(1)))
	r.create(0)
	r.create(1)
	if r.commit(0, 1, 2); r.promised != [3]int64{0, 0, 1} {
		t.Errorf("the journal made the logs durable up to %v", r.promised)
	}
}

func TestALogWhoseDirectoryMayVanishStaysOutOfTheJournal(t *testing.T) {
	r := newRoundsRig(t, vfs.NewMem(), config.Strict)
	var err error
	r.logs[0], err = r.m.Create(partitionN(3), testID, r.cfg)
	r.must(err)
	if r.commit(0, 1); r.promised != [3]int64{0, 1, 0} {
		t.Errorf("the journal made the logs durable up to %v", r.promised)
	}
}

func TestARoundHasLongTailsFsyncedInTheirSegments(t *testing.T) {
	var synced fsyncs
	mem := vfs.NewMem()
	r := newRoundsRig(t, synced.watch(mem), config.Strict)
	r.commit(0, 1, 2)
	r.must(r.m.Checkpoint())
	r.commit(0) // creates the other file of the journal
	synced.take()
	r.appendLong(1)
	r.commit(0, 2)
	if got := synced.take(); !slices.Equal(got, []string{"/data/journal.0"}) || r.promised != [3]int64{3, 1, 2} {
		t.Errorf("the fsyncs of %v made the logs durable up to %v", got, r.promised)
	}
	r.must(r.logs[1].Sync()) // as the scheduler does
	r.promised[1] = r.logs[1].DurableEndOffset()
	if r.promised[1] != 2 {
		t.Errorf("the log is durable up to %d", r.promised[1])
	}
	r.survivesPowerCut(mem)
}

func TestAStrictLogGoesToTheDiskWhileItGrows(t *testing.T) {
	r := newRoundsRig(t, vfs.NewMem(), config.Strict)
	l := r.logs[0]
	var writtenBytes int64
	for l.SizeBytes() < 3<<19 {
		_, err := appendValues(l, day0, strings.Repeat("x", 16<<10))
		r.must(err)
		writtenBytes += scheduled{l}.WriteBehind()
		if waiting := l.SizeBytes() - writtenBytes; waiting >= 1<<20 {
			t.Fatalf("%d bytes wait for the checkpoint", waiting)
		}
	}
	if durable := l.DurableEndOffset(); durable != 0 {
		t.Errorf("%d records count as durable without an fsync", durable)
	}
}

func TestWriteBehindEmptiesTheBufferBeforeAnAppendMust(t *testing.T) {
	mem := vfs.NewMem()
	r := newRoundsRig(t, mem, config.Strict)
	r.commit(0)
	l := r.logs[0]
	fileBytes := func() int64 {
		info, err := mem.Stat(filepath.Join("/data", l.tp.String(), "00000000000000000000.log"))
		r.must(err)
		return info.Size()
	}
	for round := range 20 {
		before := fileBytes()
		for range 5 {
			_, err := appendValues(l, day0, strings.Repeat("x", 15<<10))
			r.must(err)
		}
		if writtenBytes := fileBytes() - before; round >= 10 && writtenBytes > 0 {
			t.Fatalf("the appends of round %d wrote %d bytes", round, writtenBytes)
		}
		scheduled{l}.WriteBehind()
		r.must(r.round())
	}
}

func TestQuietReplicatedLogsShareOneFsync(t *testing.T) {
	var synced fsyncs
	mem := vfs.NewMem()
	r := newRoundsRig(t, synced.watch(mem), config.Replicated)
	secondPasses := func() {
		r.must(r.m.dirs[0].disk.RunRound(true))
		r.must(r.round())
	}
	r.append(0)
	secondPasses() // creates the journal
	synced.take()
	if r.commit(0, 1, 2); r.promised != [3]int64{1, 0, 0} {
		t.Errorf("before their time, the logs are durable up to %v", r.promised)
	}
	secondPasses()
	if got := synced.take(); !slices.Equal(got, []string{"/data/journal.1"}) || r.promised != [3]int64{2, 1, 1} {
		t.Errorf("the fsyncs of %v made the logs durable up to %v", got, r.promised)
	}
	r.survivesPowerCut(mem)
}

// Each fsync of a segment waits here until the test lets it go on.
func TestACheckpointFsyncsOneLogAtATimeUntilTheNextIsDue(t *testing.T) {
	var holding atomic.Bool
	begun := make(chan string)
	goOn := make(chan bool)
	cfg := testConfig()
	r := &journalRig{t: t, host: mustStart(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if holding.Load() && op.Kind == errfs.Sync && strings.HasSuffix(op.Path, ".log") {
			begun <- op.Path
			<-goOn
		}
		return nil
	}}), cfg)}
	defer func() { _ = r.stop(false) }()
	for p := range r.logs {
		r.create(p)
	}
	r.append(0, 1, 2)
	for _, l := range r.logs { // the scheduler of this rig runs, and serves the round itself
		testkit.Until(t, "a round of the journal", func() bool { return l.DurableEndOffset() == l.LogEndOffset() })
	}
	d := r.m.dirs[0]
	holding.Store(true)
	done := make(chan error)
	go func() { done <- d.checkpointAtLeisure() }()
	<-begun
	if d.mustHurry() {
		t.Error("the checkpoint hurries although nobody waits")
	}
	d.checkpointWithin(0) // the manager's own goroutine then waits for this one
	goOn <- true
	<-begun
	<-begun // never comes if the other two go one after the other
	holding.Store(false)
	close(goOn)
	r.must(<-done)
}
