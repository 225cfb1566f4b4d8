package log

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// fullA returns a disk on which /a has no space while full is set.
func fullA(mem *vfs.Mem, full *atomic.Bool) vfs.FS {
	return withoutSpace(mem, func(path string) bool { return full.Load() && strings.HasPrefix(path, "/a/") })
}

// createInB creates partition 0 in /b, as after a reassignment.
func (b *twoDiskBroker) createInB() (*Log, error) {
	return b.m.CreateIn(b.set.Dirs[1].ID, partitionN(0), testID, testConfig())
}

// wantLogIn starts on a disk, and expects partition 0 in the data directory path.
func wantLogIn(t *testing.T, disk vfs.FS, path string, strays int) {
	t.Helper()
	b := mustOpenTwoDisks(t, disk, false)
	defer b.kill()
	l, ok := b.m.Get(partitionN(0))
	if !ok || l.Dir().Path != path || len(b.m.Strays()) != strays || b.m.LostRecords().Any() || b.m.dirs[0].err() != nil {
		t.Fatalf("want the log in %s and %d strays, got %v and the losses %+v:\n%s", path, strays, b.m.Strays(), b.m.LostRecords(), &b.logged)
	}
}

func TestNoSecondLogIsCreatedWhileAFullDiskDelaysARetirement(t *testing.T) {
	for strays, retire := range []func(*Manager, types.TopicPartition) error{(*Manager).Delete, (*Manager).MarkStray} {
		var full atomic.Bool
		mem := vfs.NewMem()
		b := mustOpenTwoDisks(t, fullA(mem, &full), false).register().write()
		full.Store(true)
		if err := retire(b.m, partitionN(0)); !vfs.IsFull(err) {
			t.Fatalf("renamed on a full disk: %v", err)
		}
		if _, err := b.createInB(); !vfs.IsFull(err) {
			t.Errorf("a second log was created: %v", err)
		}
		full.Store(false)
		_, err := b.createInB()
		need(t, err)
		b.kill()
		wantLogIn(t, mem, "/b", strays)
	}
}

func TestARetirementIsFinishedWhenThereIsRoom(t *testing.T) {
	var full atomic.Bool
	mem := vfs.NewMem()
	b := mustOpenTwoDisks(t, fullA(mem, &full), false).register().write()
	defer b.kill()
	full.Store(true)
	_ = b.m.Delete(partitionN(0))
	b.m.dirs[0].tick(retryRetireMs)
	full.Store(false)
	b.m.dirs[0].tick(retryRetireMs)
	if _, err := mem.Stat("/a/" + partitionN(0).String()); err == nil {
		t.Error("the directory of the deleted partition has kept its name")
	}
}

func TestALogThatCouldNotBeCreatedLeavesNoDirectory(t *testing.T) {
	for _, file := range []string{".log", "partition.metadata"} {
		mem := vfs.NewMem()
		disk := withoutSpace(mem, func(path string) bool { return strings.HasPrefix(path, "/a/") && strings.Contains(path, file) })
		b := mustOpenTwoDisks(t, disk, false).register()
		if _, err := b.m.Create(partitionN(0), testID, testConfig()); !vfs.IsFull(err) {
			t.Fatalf("created without room for %s: %v", file, err)
		}
		_, err := b.createInB()
		need(t, err)
		b.kill()
		wantLogIn(t, mem, "/b", 0)
	}
}

func TestNoLogIsCreatedElsewhereUntilAFailedOneIsGone(t *testing.T) {
	var short atomic.Bool
	mem := vfs.NewMem()
	needsDescriptor := errfs.Kinds(errfs.Create, errfs.OpenReadWrite, errfs.RemoveAll, errfs.SyncDir)
	b := mustOpenTwoDisks(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if short.Load() && needsDescriptor(op) && strings.HasPrefix(op.Path, "/a") {
			return &errfs.Fault{Err: syscall.EMFILE}
		}
		return nil
	}}), false).register()
	short.Store(true)
	if _, err := b.m.Create(partitionN(0), testID, testConfig()); !vfs.IsShortage(err) {
		t.Fatalf("created without descriptors: %v", err)
	}
	if _, err := b.createInB(); !vfs.IsShortage(err) {
		t.Errorf("a second directory was created: %v", err)
	}
	short.Store(false)
	_, err := b.createInB()
	need(t, err)
	b.kill()
	wantLogIn(t, mem, "/b", 0)
}

// failA returns a broker whose data directory /a has gone offline with partition 0.
func failA(t *testing.T, disk vfs.FS) *twoDiskBroker {
	b := mustOpenTwoDisks(t, disk, false).register().write().journal()
	b.m.dirs[0].offline(syscall.EIO)
	b.m.background.Wait()
	return b
}

func TestALogThatWasReplacedWhileItsDiskWasOfflineIsSetAside(t *testing.T) {
	for name, create := range map[string]func(*twoDiskBroker) (*Log, error){
		"reassigned away and back": (*twoDiskBroker).createInB,
		"the topic is made anew":   func(b *twoDiskBroker) (*Log, error) { return b.m.Create(partitionN(0), types.UUID{9}, testConfig()) },
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			b := failA(t, mem)
			l, err := create(b)
			need(t, err)
			_, err = appendValues(l, day0, "new")
			need(t, err, l.Flush())
			b.kill()
			var mu sync.Mutex
			var cuts []*vfs.Mem // during the start that sets the old log aside
			cutAfter := func(op errfs.Op, _ error) {
				mu.Lock()
				defer mu.Unlock()
				if op.Kind == errfs.Rename || op.Kind == errfs.Remove {
					cuts = append(cuts, mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 50, Seed: uint64(len(cuts))}), cloneDisk(mem))
				}
			}
			wantLogIn(t, errfs.Wrap(mem, errfs.Hooks{After: cutAfter}), "/b", 1)
			for _, left := range append(cuts, mem) {
				wantLogIn(t, left, "/b", 1)
			}
		})
	}
}

func TestALogSupersedesOneWhoseLastCheckpointsTheOtherDiskHasMissed(t *testing.T) {
	mem := vfs.NewMem()
	b := mustOpenTwoDisks(t, mem, false).register().write()
	_, err := appendValues(b.log(0), day0, "last")
	need(t, err, b.log(0).Flush(), b.m.dirs[0].checkpointNow())
	b.kill()
	b = mustOpenTwoDisks(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if strings.HasPrefix(op.Path, "/a") {
			return &errfs.Fault{Err: syscall.EIO}
		}
		return nil
	}}), false).register()
	_, err = b.m.CreateIn(b.set.Dirs[0].ID, partitionN(0), testID, testConfig())
	need(t, err)
	b.kill()
	wantLogIn(t, mem, "/b", 1)
}

func TestNoPowerCutLeavesASecondLogWithoutItsProof(t *testing.T) {
	var creating atomic.Bool
	mem := vfs.NewMem()
	b := failA(t, errfs.Wrap(mem, errfs.Hooks{After: func(op errfs.Op, _ error) {
		if !creating.Load() || !op.Kind.Changes() {
			return
		}
		for _, percent := range []int{50, 100} {
			mustOpenTwoDisks(t, mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: percent, Seed: uint64(op.Index)}), false).kill()
		}
	}}))
	defer b.kill()
	creating.Store(true)
	defer creating.Store(false)
	_, err := b.createInB()
	need(t, err)
}

func TestNoStartChoosesBetweenTwoLogsWithoutProof(t *testing.T) {
	t.Run("the metadata has not named the new data directory", func(t *testing.T) {
		mem := vfs.NewMem()
		b := failA(t, mem)
		_, err := b.m.Create(partitionN(0), testID, testConfig())
		need(t, err)
		b.kill()
		if _, err := openTwoDisks(t, mem, false); !errors.Is(err, errTwoLogs) {
			t.Errorf("the start ends with: %v", err)
		}
	})
	t.Run("the old log has been in service since", func(t *testing.T) {
		mem := vfs.NewMem()
		b := failA(t, mem)
		_, err := b.createInB()
		need(t, err)
		b.kill()
		path := "/b/" + partitionN(0).String()
		need(t, mem.Rename(path, "/elsewhere"))
		mustOpenTwoDisks(t, mem, false).register().kill()
		need(t, mem.Rename("/elsewhere", path))
		if _, err := openTwoDisks(t, mem, false); !errors.Is(err, errTwoLogs) {
			t.Errorf("the start ends with: %v", err)
		}
	})
}

func TestGoldenSupersedes(t *testing.T) {
	mem := vfs.NewMem()
	b := failA(t, mem)
	defer b.kill()
	l, err := b.createInB()
	need(t, err)
	want := fmt.Sprintf("0\n1\n@%s.%d 0 1\n", b.set.Dirs[0].ID, b.m.dirs[0].offsetFiles.record.Generation)
	if got := string(fileOrNil(t, mem, l.path("supersedes"))); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNoCrashLeavesANewTopicsLogUndecidedAgainstTheOfflineOne(t *testing.T) {
	var mu sync.Mutex
	var cuts []*vfs.Mem
	var creating atomic.Bool
	mem := vfs.NewMem()
	cutAfter := func(op errfs.Op, _ error) {
		mu.Lock()
		defer mu.Unlock()
		if !creating.Load() || !op.Kind.Changes() {
			return
		}
		for _, percent := range []int{0, 50, 100} {
			cuts = append(cuts, mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: percent, Seed: uint64(len(cuts))}))
		}
	}
	b := failA(t, errfs.Wrap(mem, errfs.Hooks{After: cutAfter}))
	creating.Store(true)
	l, err := b.m.Create(partitionN(0), types.UUID{9}, testConfig())
	need(t, err)
	_, err = appendValues(l, day0, "new")
	need(t, err, l.home.runRound())
	b.m.SyncNames()
	need(t, l.Flush())
	creating.Store(false)
	b.kill()
	for _, left := range cuts {
		mustOpenTwoDisks(t, left, false).kill()
	}
}

func TestALogThatReturnsIsPreferredOnlyToACopyThatIsAPartOfIt(t *testing.T) {
	for name, c := range map[string]struct {
		records int
		epoch   int32
		want    string
	}{
		"empty":           {0, 0, "/a"},
		"unfinished":      {10, 0, "/a"},
		"caught up":       {30, 0, "/b"},
		"a later history": {10, 1, "/b"},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			b := failA(t, mem)
			l, err := b.createInB()
			need(t, err)
			for range c.records {
				_, err = l.AppendAsLeader(AppendInput{Records: batch(day0, "v"), LeaderEpoch: c.epoch, ProduceVersion: 9})
				need(t, err)
			}
			b.m.Close(true) // it reports /a
			need(t, b.set.Dirs[0].Close(), b.set.Dirs[1].CloseClean(b.set.RecordedBrokerEpoch()))
			for range 2 {
				wantLogIn(t, mem, c.want, 1)
			}
		})
	}
}
