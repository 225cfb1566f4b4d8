package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// imageOf returns the image built from the records on a tape.
func imageOf(t testing.TB, l *tape) *image.Image {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	d := image.NewDelta(image.Empty())
	replay := func(r recordschema.MetadataRecord) {
		if err := d.Replay(r, 0); err != nil {
			t.Fatal(err)
		}
	}
	replay(bootstrapRecords()[0])
	for _, n := range l.names {
		replay(topic(n))
	}
	last := l.batches[len(l.batches)-1]
	return d.Apply(last.LastOffset, last.Epoch)
}

func smallSegments(fsys vfs.FS) Options {
	o := testOptions(fsys)
	o.Config.SegmentBytes = 400
	o.Config.RetentionBytes = 1
	return o
}

// ackTape reports the committed records to a crash test, from the node's goroutine.
type ackTape struct {
	*tape
	acked func()
}

func (l *ackTape) OnCommitted(c Committed) {
	for _, b := range c.Batches {
		for _, r := range b.Records {
			if t, ok := r.(*recordschema.TopicRecord); ok && !slices.Contains(l.topicNames(), t.Name) {
				l.acked()
			}
		}
	}
	l.tape.OnCommitted(c)
}

// life is one run of a node: some proposals, a snapshot, more proposals and a stop.
func life(fsys vfs.FS, t *testing.T, first int, acked func()) error {
	if err := Format(fsys, testDir, FormatOptions{Voters: []Voter{testVoter()}, Bootstrap: bootstrapRecords(), NowMs: 1}); err != nil {
		return err
	}
	n, err := Open(smallSegments(fsys))
	if err != nil {
		return err
	}
	l := &ackTape{newTape(), func() {}}
	n.Start(l)
	l.await(t, "election", l.isLeader)
	l.acked = acked
	for i := range 6 {
		base, err := n.Propose(topics(name(first+2*i), name(first+2*i+1)), true)
		if err != nil {
			return err
		}
		l.await(t, "commit", func() bool { return l.next == base+2 })
		if i == 2 || i == 4 {
			if _, err := n.TakeSnapshot(imageOf(t, l.tape)); err != nil {
				return err
			}
		}
	}
	return n.Close()
}

func name(i int) string { return fmt.Sprintf("t%03d", i) }

// checkCrash restarts the node on the files that survived. The node must elect itself,
// and its log must hold a prefix of the proposals with everything that had committed.
func checkCrash(t *testing.T, fsys vfs.FS, acked int, what string) {
	t.Helper()
	if t.Failed() {
		return
	}
	if err := restartAfter(t, fsys, acked); err != nil {
		t.Errorf("%s: %v", what, err)
	}
}

// restartAfter returns errors instead of ending the test, because it may run on a node's
// goroutine.
func restartAfter(t *testing.T, fsys vfs.FS, acked int) error {
	if _, err := fsys.Stat(testDir + "/" + logDirName); err != nil {
		if acked > 0 {
			return fmt.Errorf("the directory is gone with %d acknowledged records", acked)
		}
		return nil
	}
	if err := Format(fsys, testDir, FormatOptions{Voters: []Voter{testVoter()}, Bootstrap: bootstrapRecords(), NowMs: 1}); err != nil {
		return fmt.Errorf("format again: %w", err)
	}
	n, err := Open(smallSegments(fsys))
	if err != nil {
		return fmt.Errorf("open: %w", err)
	}
	l := newTape()
	n.Start(l)
	l.await(t, "election after a crash", l.isLeader)
	got := l.topicNames()
	for i, s := range got {
		if s != name(i) {
			return fmt.Errorf("replayed %v", got)
		}
	}
	if len(got) < acked || len(l.gaps) > 0 {
		return fmt.Errorf("replayed %d records, %d were committed (gaps %v)", len(got), acked, l.gaps)
	}
	base, err := n.Propose(topics("after"), true)
	if err != nil {
		return err
	}
	l.await(t, "commit after a crash", func() bool { return l.next == base+1 })
	return n.Close()
}

// TestEachCrashKeepsCommittedRecords cuts the power after every file operation in turn.
func TestEachCrashKeepsCommittedRecords(t *testing.T) {
	mem := vfs.NewMem()
	for first := 0; first < 24; first += 12 {
		err := errfs.EachCrash(mem, func(fsys vfs.FS, acked func()) error { return life(fsys, t, first, acked) },
			func(c errfs.Crash) {
				checkCrash(t, c.Left, first+c.Acked, fmt.Sprintf("life %d, crash after %v %s (%d%%, seed %d)", first, c.After.Kind, c.After.Path, c.Percent, c.Seed))
			})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestEachWriteErrorIsFatal makes every file operation of the log fail once, in turn. The
// node must stop, acknowledge nothing more, and fsync nothing but the cut of a failed
// append. A restart must find everything that had committed.
func TestEachWriteErrorIsFatal(t *testing.T) {
	for i := int64(0); ; i++ {
		mem := vfs.NewMem()
		format(t, mem)
		var fired atomic.Bool
		failNth := errfs.FailNth(i, syscall.EIO, errfs.Kinds(errfs.Write, errfs.Sync, errfs.SyncDir, errfs.Rename, errfs.Truncate, errfs.Create))
		var syncedAfter, allowedSyncs atomic.Int64
		fsys := errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			if fired.Load() && op.Kind == errfs.Sync {
				syncedAfter.Add(1)
			}
			f := failNth(op)
			if f != nil {
				fired.Store(true)
			}
			if f != nil && op.Kind == errfs.Write && strings.HasSuffix(op.Path, ".log") {
				allowedSyncs.Store(1)
			}
			return f
		}})
		acked, opened := runUntilFailure(t, fsys, &fired)
		if !fired.Load() {
			return // every operation has failed once
		}
		if opened && syncedAfter.Load() > allowedSyncs.Load() {
			t.Fatalf("operation %d: %d syncs after the failure", i, syncedAfter.Load())
		}
		checkCrash(t, mem.CrashClone(vfs.CrashOptions{}), acked, fmt.Sprintf("operation %d failed", i))
	}
}

// runUntilFailure proposes until the node stops or all proposals are made. It returns the
// number of acknowledged records.
func runUntilFailure(t *testing.T, fsys vfs.FS, fired *atomic.Bool) (acked int, opened bool) {
	o := smallSegments(fsys)
	fatal := make(chan error, 1)
	o.OnFatal = func(err error) { fatal <- err }
	n, err := Open(o)
	if err != nil {
		if !fired.Load() {
			t.Fatal(err)
		}
		return 0, false
	}
	l := newTape()
	n.Start(l)
	stopped := func() bool {
		return len(l.leads) > 0 && l.leads[len(l.leads)-1].LeaderID < 0 && n.Status().Failed != nil
	}
	l.await(t, "election or failure", func() bool { return l.isLeader() || stopped() })
	for i := range 6 {
		base, err := n.Propose(topics(name(i)), true)
		if err != nil {
			break
		}
		l.await(t, "commit or failure", func() bool { return l.next == base+1 || stopped() })
	}
	acked = len(l.topicNames())
	if failed := n.Status().Failed; failed != nil {
		if err := <-fatal; !errors.Is(err, syscall.EIO) {
			t.Fatalf("fatal error %v", err)
		}
		if _, err := n.Propose(topics("late"), true); err == nil {
			t.Fatal("a failed node took a proposal")
		}
		if err := n.Close(); err != nil {
			t.Fatalf("close after a failure: %v", err)
		}
		return acked, true
	}
	if err := n.Close(); err != nil && !fired.Load() {
		t.Fatal(err)
	}
	return acked, false
}

// TestFullDiskPasses fills the disk while the node writes and rolls segments. Probe must
// fail meanwhile, and every proposal must commit once there is space again.
func TestFullDiskPasses(t *testing.T) {
	mem := vfs.NewMem()
	format(t, mem)
	full := errfs.NoSpace()
	o := smallSegments(errfs.Wrap(mem, errfs.Hooks{Before: full.Before}))
	o.OnFatal = func(err error) { t.Errorf("fatal: %v", err) }
	n, l := start(t, o)
	for i := range 8 {
		full.Fill()
		base := mustPropose(t, n, name(2*i), name(2*i+1))
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := n.Probe(ctx); err == nil {
			t.Fatal("the probe passed on a full disk")
		}
		if hw := n.Status().HighWatermark; hw > base {
			t.Fatalf("high watermark %d with nothing written since %d", hw, base)
		}
		full.Off()
		l.await(t, "commit after the disk was full", func() bool { return l.next > base+2 })
	}
	if len(l.gaps) > 0 {
		t.Fatal(l.gaps)
	}
	full.Fill()
	mustPropose(t, n, "never")
	if err := n.Close(); err != nil {
		t.Fatalf("close on a full disk: %v", err)
	}
	full.Off()
	checkCrash(t, mem, 16, "after the disk was full")
}

func TestOnlyALongShortageStarves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, full := vfs.NewMem(), errfs.NoSpace()
		format(t, mem)
		n, _ := start(t, smallSegments(errfs.Wrap(mem, errfs.Hooks{Before: full.Before})))
		defer n.Close()
		after := func(d time.Duration, want bool) {
			t.Helper()
			time.Sleep(d) // virtual time
			if n.Starved() != want {
				t.Errorf("Starved() is not %v", want)
			}
		}
		full.Fill()
		mustPropose(t, n, "a")
		after(starvedAfter/2, false)
		after(starvedAfter, true)
		full.Off()
		after(2*shortageRetry, false)
	})
}

// TestFailedSyncIsReported checks that OnSync also receives the failed fsync that ends
// the node.
func TestFailedSyncIsReported(t *testing.T) {
	mem := vfs.NewMem()
	format(t, mem)
	var broken atomic.Bool
	o := testOptions(errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if broken.Load() && op.Kind == errfs.Sync {
			return &errfs.Fault{Err: syscall.EIO}
		}
		return nil
	}}))
	failed, fatal := make(chan error, 100), make(chan error, 1)
	o.OnSync = func(_ time.Duration, err error) {
		if err != nil {
			failed <- err
		}
	}
	o.OnFatal = func(err error) { fatal <- err }
	n, _ := start(t, o)
	broken.Store(true)
	mustPropose(t, n, "never")
	if err := <-fatal; !errors.Is(err, syscall.EIO) {
		t.Errorf("the node ended with %v", err)
	}
	if len(failed) != 1 {
		t.Errorf("%d failed fsyncs were reported, want 1", len(failed))
	}
	_ = n.Close()
}

// TestMetadataWaitsForDescriptors takes all file descriptors while the node writes and
// rolls segments. Every proposal must commit once descriptors are free again.
func TestMetadataWaitsForDescriptors(t *testing.T) {
	mem := vfs.NewMem()
	format(t, mem)
	var lacking atomic.Bool
	refused := make(chan string, 1000)
	o := smallSegments(errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		switch op.Kind {
		case errfs.Create, errfs.OpenReadWrite, errfs.Open, errfs.SyncDir:
			if lacking.Load() {
				select {
				case refused <- op.Path:
				default:
				}
				return &errfs.Fault{Err: syscall.EMFILE}
			}
		}
		return nil
	}}))
	o.OnFatal = func(err error) { t.Errorf("fatal: %v", err) }
	n, l := start(t, o)
	for i := range 4 {
		lacking.Store(true)
		var base int64
		for j := range 8 { // more than fit one segment
			base = mustPropose(t, n, name(8*i+j))
		}
		<-refused
		lacking.Store(false)
		l.await(t, "commit after the lack of descriptors", func() bool { return l.next > base })
	}
	if len(l.gaps) > 0 {
		t.Fatal(l.gaps)
	}
	mustClose(t, n)
	checkCrash(t, mem, 32, "after the lack of descriptors")
}

// TestRestartAfterFailedSync: an fsync fails and ends the process, and the kernel drops
// what it could not write. The next process still reads it from the page cache and commits
// it. A power cut must not take it away then.
func TestRestartAfterFailedSync(t *testing.T) {
	mem := vfs.NewMem()
	format(t, mem)
	var broken atomic.Bool
	o := testOptions(errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind != errfs.Sync || !broken.Load() {
			return nil
		}
		mem.DropDirty(op.Path)
		return &errfs.Fault{Err: syscall.EIO}
	}}))
	fatal := make(chan error, 1)
	o.OnFatal = func(err error) { fatal <- err }
	n, l := start(t, o)
	base := mustPropose(t, n, name(0))
	l.await(t, "commit", func() bool { return l.next == base+1 })
	broken.Store(true)
	mustPropose(t, n, name(1))
	<-fatal
	_ = n.Close()
	broken.Store(false)

	n, l = start(t, o)
	if got := l.topicNames(); len(got) != 2 {
		t.Fatalf("after the restart the log has %v", got)
	}
	left := mem.CrashClone(vfs.CrashOptions{})
	mustClose(t, n)
	checkCrash(t, left, 2, "power cut after the restart")
}
