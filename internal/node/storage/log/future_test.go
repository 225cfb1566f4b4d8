package log

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// disks is a manager with several data directories and without background work, and the history of its one log.
type disks struct {
	*history
	m    *Manager
	dirs []*logdir.Dir
	now  atomic.Int64
}

func startDisks(fs vfs.FS, paths ...string) (*disks, error) { return startDisksWith(fs, nil, paths...) }

func startDisksWith(fs vfs.FS, onGap func(*Log), paths ...string) (*disks, error) {
	set, err := logdir.OpenAll(logdir.Options{FS: fs, Paths: paths, NodeID: 1, ClusterID: "c", Format: true, Random: &counting{}, Now: time.UnixMilli(day0)})
	if err != nil {
		return nil, err
	}
	d := &disks{history: &history{}, dirs: set.Dirs}
	d.now.Store(day0)
	d.m, err = OpenManager(ManagerOptions{
		FS: fs, Dirs: set.Dirs, Now: d.now.Load, Uptime: func() int64 { return 0 }, Logger: slog.New(slog.DiscardHandler),
		Config: nodeDefaults.Log, Cleaner: inForeground(), Defaults: compactConfig(), OnGap: onGap,
	})
	if err != nil {
		return nil, err
	}
	d.m.stopped.Do(func() { close(d.m.stop) })
	d.m.runner.Wait()
	for _, dir := range d.m.dirs {
		_ = dir.disk.Close()
	}
	d.m.StartRetention()
	d.l, _ = d.m.Get(testTP)
	return d, nil
}

type fataler interface{ Fatal(...any) }

func need(t fataler, errs ...error) {
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// filledDisks returns /a with a compacted log, and /b.
func filledDisks(t fataler, fs vfs.FS) *disks {
	d, err := startDisks(fs, "/a", "/b")
	need(t, err)
	d.l, err = d.m.CreateIn(d.dirs[0].ID, testTP, testID, compactConfig())
	need(t, err)
	need(t, d.fill(2))
	return d
}

func (d *disks) crash() {
	_, _ = d.m.Close(false)
	for _, dir := range d.dirs {
		_ = dir.Close()
	}
}

// begin begins a move to the other directory.
func (d *disks) begin() error {
	to := d.dirs[0]
	if d.l.Dir() == to {
		to = d.dirs[1]
	}
	_, err := d.m.BeginFuture(testTP, to.ID)
	return err
}

func (d *disks) copyAll() error {
	for {
		if copied, err := d.l.Future().Copy(600); err != nil || copied.All {
			return err
		}
	}
}

func (d *disks) finish() (err error) {
	d.l, err = d.l.Future().Switch()
	return err
}

func (d *disks) put(records ...string) error {
	return d.append(keyed(d.end(), 0, 0, false, records...))
}

func (d *disks) truncate(offset int64) error {
	d.batches = slices.DeleteFunc(slices.Clone(d.batches), func(b record.Batch) bool { return b.BaseOffset() >= offset })
	return d.l.TruncateTo(offset)
}

// moveStep is a step of a move. After it, the records below durable must survive.
type moveStep struct {
	name    string
	do      func(d *disks) error
	durable int64
}

// The log has 16 offsets at first.
var moveSteps = []moveStep{
	{"begin", (*disks).begin, 16},
	{"append", func(d *disks) error { return errors.Join(d.put("x=lost"), d.put("a=lost"), d.l.Flush()) }, 16},
	{"copy", (*disks).copyAll, 16},
	{"truncate", func(d *disks) error { return d.truncate(16) }, 16},
	{"append others", func(d *disks) error { return errors.Join(d.put("y=1"), d.put("c"), d.put("y=2"), d.flush()) }, 19},
	{"clean", func(d *disks) error { d.m.CleanNow(); return nil }, 19},
	{"copy a part", func(d *disks) error { _, err := d.l.Future().Copy(1); return err }, 19},
	{"prepare", func(d *disks) error { return d.l.Future().Prepare() }, 19},
	{"append to the journal", func(d *disks) error {
		cfg := compactConfig()
		cfg.SegmentBytes = 4096 // a new segment would be fsynced itself
		d.l.Reconfigure(cfg)
		return errors.Join(d.put("z=1"), d.l.home.runRound())
	}, 20},
	{"switch", (*disks).finish, 20},
	{"append there", func(d *disks) error { return errors.Join(d.put("z=2"), d.flush()) }, 21},
	{"checkpoint", func(d *disks) error { return d.m.Checkpoint() }, 21},
}

// holds checks a log against the histories that it may have.
func (d *disks) holds(durable int64, histories ...[]record.Batch) (err error) {
	if d.l == nil || d.end() < durable {
		return fmt.Errorf("the log is gone or ends below %d: %v", durable, d.l != nil)
	}
	d.l.SetHighWatermark(d.end())
	for _, d.batches = range histories {
		if err = d.check(); err == nil {
			break
		}
	}
	return err
}

func TestKIP113_PowerCutAfterEveryOperationOfAMove(t *testing.T) {
	testkit.WithoutRace(t, manyStarts)
	mem := vfs.NewMem()
	dry := filledDisks(t, vfs.NewMem())
	histories := [][]record.Batch{dry.batches}
	for _, step := range moveSteps {
		need(t, step.do(dry))
		histories = append(histories, dry.batches)
		if step.name == "append to the journal" && dry.l.synced.Load() >= dry.l.DurableEndOffset() {
			t.Fatal("no record depends on the journal")
		}
	}
	dry.crash()
	seen := map[string]int{}
	need(t, errfs.EachCrash(mem, func(fs vfs.FS, acked func()) error {
		var d *disks
		d = filledDisks(t, errfs.Wrap(fs, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			// The worst moment for a checkpoint: the source is closed, and its rename is not fsynced.
			if op.Kind == errfs.SyncDir && op.Path == "/a" && d != nil && d.l.gone.Load() {
				need(t, d.m.dirs[0].disk.Journal.Empty(time.Time{}, d.m.dirs[0].mustHurry))
			}
			return nil
		}}))
		defer d.crash()
		for _, step := range moveSteps {
			acked()
			if err := step.do(d); err != nil {
				return err
			}
		}
		return nil
	}, func(c errfs.Crash) {
		if c.Acked == 0 {
			return
		}
		step, durable := moveSteps[c.Acked-1], moveSteps[max(c.Acked-2, 0)].durable
		d, err := startDisks(c.Left, "/a", "/b")
		need(t, err)
		defer d.crash()
		err = d.holds(durable, histories[c.Acked], histories[c.Acked-1])
		if err == nil && d.m.LostRecords().Any() && c.Percent != 50 && step.name != "truncate" {
			err = errors.New("the start reports lost records")
		}
		if err == nil && c.Acked > 1 && c.Percent == 0 {
			seen[d.l.Dir().Path]++
			if d.l.Dir().Path == "/a" { // the move has begun again
				err = errors.Join(d.finish(), d.holds(durable, d.batches))
			}
		}
		if err != nil || d.dirs[0].IsOffline() || d.dirs[1].IsOffline() {
			t.Fatalf("%s, after %s %s (keeping %d%%, seed %d): %v", step.name, c.After.Kind, c.After.Path, c.Percent, c.Seed, err)
		}
	}))
	if seen["/a"] == 0 || seen["/b"] == 0 {
		t.Errorf("the crashes have left the log in %v", seen)
	}
}

// A full disk must leave the source online. After any error, a start finds all records once.
func TestKIP113_ErrorAtEveryOperationOfASwitch(t *testing.T) {
	for _, errno := range []error{syscall.ENOSPC, syscall.EIO} {
		var failed atomic.Bool
		for n := int64(0); n == 0 || failed.Swap(false); n++ {
			var armed atomic.Bool
			fail, mem := errfs.FailNth(n+1, errno, func(op errfs.Op) bool {
				return armed.Load() && op.Kind.Changes() && (errno == syscall.EIO || op.Kind != errfs.Sync && op.Kind != errfs.SyncDir)
			}), vfs.NewMem()
			d := filledDisks(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
				fault := fail(op)
				if fault != nil {
					failed.Store(true)
				}
				return fault
			}}))
			need(t, d.begin())
			armed.Store(true)
			err := d.finish()
			armed.Store(false)
			if errno == syscall.ENOSPC && d.dirs[0].IsOffline() {
				t.Fatalf("a full disk at operation %d takes the source offline: %v", n, err)
			}
			if !d.l.Dir().IsOffline() {
				need(t, d.put("after=1"), d.flush())
			}
			d.crash()
			after, startErr := startDisks(mem.CrashClone(vfs.CrashOptions{}), "/a", "/b")
			need(t, startErr)
			if bad := after.holds(d.end(), d.batches); bad != nil {
				t.Fatalf("%v at operation %d (%v): %v", errno, n, err, bad)
			}
			after.crash()
		}
	}
}

// A shortage begins at each operation of a switch, and lasts for a while. Only one that never ends may cost a directory.
func TestKIP113_SwitchWaitsForTheEndOfAShortage(t *testing.T) {
	shortages := map[string]struct {
		errno error
		hits  func(errfs.Op) bool
	}{
		"space":       {syscall.ENOSPC, errfs.Kinds(errfs.Rename, errfs.Create)},
		"descriptors": {syscall.EMFILE, errfs.Kinds(errfs.Open, errfs.OpenReadWrite, errfs.Create, errfs.List, errfs.SyncDir)},
	}
	for name, s := range shortages {
		for _, lasts := range []time.Duration{5 * time.Second, time.Hour} {
			t.Run(fmt.Sprintf("%s for %v", name, lasts), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					for first := 0; switchDuringShortage(t, s.errno, s.hits, first, lasts); first++ {
					}
				})
			})
		}
	}
}

// The source has given way, and the start that is to finish the move finds no descriptor.
func TestKIP113_StartWithoutDescriptorsForAMoveTakesNoDirectoryOffline(t *testing.T) {
	var fault errfs.Switch
	disk := errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: fault.Before})
	d := filledDisks(t, disk)
	need(t, d.begin())
	fault.On(syscall.EIO, func(op errfs.Op) bool { return op.Kind == errfs.Rename && strings.HasSuffix(op.Path, completeSuffix) })
	if err := d.finish(); !d.dirs[1].IsOffline() {
		t.Fatalf("the switch was not interrupted: %v", err)
	}
	d.crash()
	fault.On(syscall.EMFILE, func(op errfs.Op) bool { return op.Kind == errfs.List && op.Path == "/b/t-0" })
	after, err := startDisks(disk, "/a", "/b")
	if err == nil {
		after.crash()
	}
	if !errors.Is(err, syscall.EMFILE) {
		t.Errorf("the start has ended with %v", err)
	}
}

// switchDuringShortage lets the operations that hits matches fail from the one with the number first on. It reports
// whether the switch has had so many.
func switchDuringShortage(t *testing.T, errno error, hits func(errfs.Op) bool, first int, lasts time.Duration) bool {
	var armed bool
	var seen int
	var ends time.Time
	mem := vfs.NewMem()
	d := filledDisks(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if !armed || !hits(op) {
			return nil
		}
		if seen == first {
			ends = time.Now().Add(lasts)
		}
		seen++
		if time.Now().Before(ends) {
			return &errfs.Fault{Err: errno}
		}
		return nil
	}}))
	need(t, d.begin())
	armed = true
	began := time.Now()
	err := d.finish()
	waited := time.Since(began)
	armed = false
	isOffline := d.dirs[0].IsOffline() || d.dirs[1].IsOffline()
	if isOffline && lasts < switchPatience || waited > switchPatience {
		t.Errorf("a shortage from operation %d on has taken %v, and a directory offline: %v: %v", first, waited, isOffline, err)
	}
	if !d.l.Dir().IsOffline() {
		need(t, d.put("after=1"), d.flush())
	}
	d.crash()
	after, err := startDisks(mem.CrashClone(vfs.CrashOptions{}), "/a", "/b")
	need(t, err)
	defer after.crash()
	need(t, after.holds(d.end(), d.batches))
	return seen > first
}

// The copy can be neither marked as complete nor deleted. Under its first name, no start takes it for the log.
func TestKIP113_SwitchOnADiskWithoutRoomForRenamesLeavesItOnline(t *testing.T) {
	var full errfs.Switch
	mem := vfs.NewMem()
	d := filledDisks(t, errfs.Wrap(mem, errfs.Hooks{Before: full.Before}))
	defer d.crash()
	need(t, d.begin(), d.copyAll(), d.l.future.Load().Prepare())
	full.On(syscall.ENOSPC, func(op errfs.Op) bool { return op.Kind == errfs.Rename })
	if _, err := d.l.future.Load().Switch(); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the switch has ended with %v", err)
	}
	if d.dirs[0].IsOffline() || d.dirs[1].IsOffline() {
		t.Fatal("a data directory is offline")
	}
	full.Off()
	need(t, d.put("after=1"), d.flush())
	after, err := startDisks(mem.CrashClone(vfs.CrashOptions{}), "/a", "/b")
	need(t, err)
	defer after.crash()
	need(t, after.holds(d.end(), d.batches))
	need(t, d.begin(), d.finish(), d.check())
}

// The copy has a value already. If the source dropped the tombstone, the key would return with the switch.
func TestKIP113_SourceKeepsTombstonesForItsCopy(t *testing.T) {
	d := filledDisks(t, vfs.NewMem())
	defer d.crash()
	need(t, d.put("gone=1"), d.begin(), d.copyAll(), d.put("gone"))
	for range 3 {
		need(t, d.fill(2))
		d.now.Add(10_000)
		d.m.CleanNow()
	}
	need(t, d.finish())
	need(t, d.check())
}

func TestKIP113_SwitchKeepsWhatTheLeaderKnows(t *testing.T) {
	mem := vfs.NewMem()
	d := filledDisks(t, mem)
	need(t, d.l.IncrementLogStartOffset(13), d.l.AssignLeaderEpoch(7))
	guard, err := d.l.Producers().Guard(record.Producer{ID: 99}, 0, true)
	epochs := d.l.EpochEntries()
	need(t, err, d.begin(), d.finish())
	if got := d.l.EpochEntries(); !slices.Equal(got, epochs) || d.l.HighWatermark() != 16 {
		t.Errorf("epochs %v, want %v; high watermark %d", got, epochs, d.l.HighWatermark())
	}
	_, err = d.l.AppendAsLeader(AppendInput{Records: keyed(0, 99, 0, true, "k=v"), LeaderEpoch: 9, ProduceVersion: 12, Guard: guard})
	need(t, err, producersKnown(d.history)) // its last batch is below the log start
	d.crash()
	d, err = startDisks(mem.CrashClone(vfs.CrashOptions{}), "/a", "/b")
	need(t, err)
	defer d.crash()
	if d.l.LogStartOffset() != 13 {
		t.Errorf("deleted records are back: the log starts at %d", d.l.LogStartOffset())
	}
}

func TestKIP113_PartOfACopyNeverPassesForTheLog(t *testing.T) {
	mem := vfs.NewMem()
	d := filledDisks(t, mem)
	need(t, d.begin(), d.copyAll(), d.l.Future().Prepare(), d.put("late=1"), d.flush())
	d.crash()
	d, err := startDisks(mem, "/b")
	need(t, err)
	defer d.crash()
	if dir, ok := d.m.Stranded(testTP); d.l != nil || !ok || dir != d.dirs[0].ID || !d.m.LostRecords().Any() {
		t.Fatalf("log %v, stranded %v, lost records %v", d.l != nil, ok, d.m.LostRecords().Any())
	}
	d.m.SetStrandedAside()
	if strays := d.m.Strays(); len(strays) != 1 || !strings.HasSuffix(strays[0], straySuffix) {
		t.Errorf("strays %q", strays)
	}
}

func TestKIP113_GoldenNameOfACompleteCopy(t *testing.T) {
	mem := vfs.NewMem()
	filledDisks(t, mem).crash()
	need(t, mem.Rename("/a/t-0", "/b/t-0.00000000000000000000000000000000-future"))
	d, err := startDisks(mem, "/a", "/b")
	need(t, err)
	defer d.crash()
	if d.l == nil || d.l.Path() != "/b/t-0" || d.end() != 16 {
		t.Error("the start has not finished the move")
	}
}

func TestKIP113_LongNameIsRefused(t *testing.T) {
	d := filledDisks(t, vfs.NewMem())
	defer d.crash()
	tp := testTP
	tp.Topic = strings.Repeat("t", 249)
	_, err := d.m.CreateIn(d.dirs[0].ID, tp, testID, compactConfig())
	need(t, err)
	_, err = d.m.BeginFuture(tp, d.dirs[1].ID)
	wantCode(t, err, kerrors.InvalidTopicException)
}

func TestKIP113_PropertyMovesChangeNoRecord(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := filledDisks(t, vfs.NewMem())
		defer d.crash()
		moving := func(do func(*rapid.T) error) func(*rapid.T) {
			return func(t *rapid.T) {
				if d.l.Future() == nil {
					need(t, d.begin())
				}
				need(t, do(t))
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"append": func(t *rapid.T) {
				need(t, d.put(rapid.SampledFrom([]string{"a", "b0", "a=" + fmt.Sprint(len(d.batches)), "e=1", "e"}).Draw(t, "record")))
			},
			"commit": func(t *rapid.T) { need(t, d.flush()) },
			"truncate": func(t *rapid.T) {
				need(t, d.truncate(rapid.Int64Range(d.l.HighWatermark(), d.end()).Draw(t, "offset")))
			},
			"begin again": func(t *rapid.T) {
				d.batches = nil
				need(t, d.l.TruncateFullyAndStartAt(rapid.Int64Range(0, 40).Draw(t, "offset")))
			},
			"clean": func(*rapid.T) { d.now.Add(10_000); d.m.CleanNow() },
			"copy": moving(func(t *rapid.T) error {
				_, err := d.l.Future().Copy(rapid.IntRange(1, 2000).Draw(t, "bytes"))
				return err
			}),
			"discard": moving(func(*rapid.T) error { return d.l.Future().Discard() }),
			"switch": moving(func(*rapid.T) error {
				offsets := func() [3]int64 { return [3]int64{d.l.LogStartOffset(), d.l.HighWatermark(), d.end()} }
				before := offsets()
				if err := d.finish(); err != nil || offsets() != before {
					return fmt.Errorf("offsets %v became %v: %v", before, offsets(), err)
				}
				return nil
			}),
			"": func(t *rapid.T) { need(t, d.check()) },
		})
	})
}

// A start without the old disk finishes the switch. When that disk returns, its log lacks the newer records.
func TestKIP113_NoStartChoosesBetweenTwoLogsOfAPartition(t *testing.T) {
	mem := vfs.NewMem()
	d := filledDisks(t, mem)
	need(t, d.flush(), d.m.Checkpoint(), d.begin(), d.copyAll(), d.l.Future().complete(), d.l.Future().markComplete())
	d.crash()
	alone, err := startDisks(mem, "/b")
	need(t, err)
	alone.batches = d.batches
	need(t, alone.put("newer=1"), alone.flush())
	alone.crash()

	both, err := startDisks(mem.CrashClone(vfs.CrashOptions{}), "/a", "/b")
	if err == nil {
		defer both.crash()
		t.Fatalf("the start has chosen the log in %s", both.l.Dir().Path)
	}
	for _, want := range []string{fmt.Sprintf("/a/%s ends at offset %d", testTP, d.end()), fmt.Sprintf("/b/%s ends at offset %d", testTP, alone.end())} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q in it", err, want)
		}
	}
}
