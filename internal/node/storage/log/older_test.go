package log

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// directorySlips are the slips of /a that may have hit any of its logs, by what the refusal says.
func directorySlips(t *testing.T, older vfs.FS) map[string]func(vfs.FS) {
	return map[string]func(vfs.FS){
		"/a: it is older than the node's other directories have known it: mount or restore the newer one. To go on": func(disk vfs.FS) { putTree(t, disk, older, "/a") },
		"/a: one of journal.0 and journal.1": func(disk vfs.FS) { putFile(t, disk, "/a/journal.0", nil) },
	}
}

func TestABrokerReportsOnlyTheDirectoryThatMayHaveLostRecords(t *testing.T) {
	older, whole, _ := twoRuns(t, false)
	for name, slip := range directorySlips(t, older) {
		disk := cloneDisk(whole)
		slip(disk)
		mustOpenTwoDisks(t, disk, false).kill() // a start that fails later
		b := mustOpenTwoDisks(t, disk, false)
		if diff := cmp.Diff(Loss{Directories: []types.UUID{b.set.Dirs[0].ID}}, b.m.LostRecords()); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		b.register().kill()
		b = mustOpenTwoDisks(t, disk, false)
		if b.m.LostRecords().Any() {
			t.Errorf("%s: after the report there is %s", name, b.state())
		}
		b.kill()
	}
}

func TestASingleNodeKeepsThatDirectoryOfflineUntilItIsBackOrTheLossIsAccepted(t *testing.T) {
	older, whole, state := twoRuns(t, false)
	for want, slip := range directorySlips(t, older) {
		disk := cloneDisk(whole)
		slip(disk)
		withMetadata := cloneDisk(disk)
		need(t, withMetadata.MkdirAll("/a/__cluster_metadata-0"))
		if _, err := openTwoDisks(t, withMetadata, true); !errors.Is(err, ErrContradictsRecord) || !strings.Contains(err.Error(), want) {
			t.Errorf("with the metadata log there, the start ends with %v, want %q", err, want)
		}
		for range 2 {
			b := mustOpenTwoDisks(t, disk, true).register()
			_, servesA := b.m.Get(partitionN(0))
			_, servesB := b.m.Get(partitionN(1))
			if err := b.m.Refusal(); servesA || !servesB || !errors.Is(err, ErrContradictsRecord) || !strings.Contains(err.Error(), want) {
				t.Errorf("the node has %s and refuses with %v, want %q", b.state(), err, want)
			}
			b.kill()
		}

		back := cloneDisk(disk)
		putTree(t, back, whole, "/a")
		b := mustOpenTwoDisks(t, back, true)
		if got := b.state(); got != state {
			t.Errorf("with the directory back:\n got %s\nwant %s", got, state)
		}
		b.kill()

		putFile(t, disk, "/a/"+lostFile, []byte{})
		for start := range 2 {
			b = mustOpenTwoDisks(t, disk, true)
			if len(b.m.All()) != 2 || b.m.LostRecords().Any() != (start == 0) {
				t.Errorf("%s: start %d after the loss was accepted has %s", want, start, b.state())
			}
			b.register().kill()
		}
	}
}

func TestALogFromBeforeAMoveGivesWayToTheNewerDisk(t *testing.T) {
	older, disk, _ := twoRuns(t, true)
	need(t, disk.Rename("/a/t-0", "/b/t-0"))
	mustOpenTwoDisks(t, disk, false).register().stop()
	putTree(t, disk, older, "/a")
	b := mustOpenTwoDisks(t, disk, false)
	defer b.kill()
	if l, ok := b.m.Get(testTP); !ok || l.Dir().Path != "/b" || l.LogEndOffset() != 41 || len(b.m.Strays()) != 1 {
		t.Errorf("%s, strays %v", b.state(), b.m.Strays())
	}
}

func TestACopyOnAnotherDiskStopsOnlyASingleNode(t *testing.T) {
	_, disk, _ := twoRuns(t, true)
	from := cloneDisk(disk)
	need(t, from.Rename("/a/t-0", "/b/t-0"))
	putTree(t, disk, from, "/b/t-0")
	if _, err := openTwoDisks(t, cloneDisk(disk), true); !errors.Is(err, errTwoLogs) {
		t.Errorf("the start of a single node ends with: %v", err)
	}
	wantLogIn(t, disk, "/a", 1)
}

func TestALogThatWasCopiedFromAPeerSupersedesTheOneOnTheDiskThatWasAway(t *testing.T) {
	mem := vfs.NewMem()
	b := failA(t, mem)
	b.m.o.HasPeerCopy = func(types.TopicPartition, types.UUID) bool { return true }
	_, err := b.m.Create(testTP, testID, testConfig())
	need(t, err)
	b.kill()
	wantLogIn(t, mem, "/b", 1)
}

func TestABrokerSetsTheLogOfAnotherTopicAsideAndReportsTheLoss(t *testing.T) {
	_, disk, _ := twoRuns(t, true)
	putFile(t, disk, "/a/t-0/"+logdir.PartitionMetadataFile, logdir.EncodePartitionMetadata(types.UUID{9, 9, 9}))
	for start := range 2 {
		b := mustOpenTwoDisks(t, disk, false)
		if _, served := b.m.Get(testTP); served || !b.m.LostRecords().Partitions[testTP] || len(b.m.Strays()) != 1 {
			t.Errorf("start %d: %s, strays %v", start, b.state(), b.m.Strays())
		}
		b.kill()
	}
}

func TestALinkThatLeadsNowhereGivesItsNameToANewLog(t *testing.T) {
	dir, err := logdir.Open(logdir.Options{FS: vfs.OS(), Paths: []string{t.TempDir()}, Format: true, Random: rand.Reader})
	need(t, err)
	defer dir.Close()
	need(t, os.Symlink(filepath.Join(dir.Path, "gone"), dir.Join(testTP.String())))
	m, err := OpenManager(ManagerOptions{FS: vfs.OS(), Dirs: []*logdir.Dir{dir}, Config: nodeDefaults.Log, Cleaner: inForeground(), Defaults: topicDefaults})
	need(t, err)
	defer m.Close(false)
	_, err = m.Create(testTP, testID, testConfig())
	need(t, err)
}
