package quorum

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

const exchange = "/exchange"

func noError(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func adoption(fsys vfs.FS, id int32) Adoption {
	return Adoption{FS: fsys, Dir: testDir, NodeID: id, ClusterID: "c", Exchange: exchange, NowMs: 1}
}

// saveAsKafka removes the files that Apache Kafka would not have, and gives the saved log to all disks.
func saveAsKafka(t testing.TB, id int32, disks map[int32]*vfs.Mem) {
	t.Helper()
	disk, logDir := disks[id], filepath.Join(testDir, logDirName)
	for _, name := range []string{durableEndFile, committedEndFile, raftIndexFile} {
		_ = disk.Remove(filepath.Join(logDir, name))
	}
	own, err := ReadKafkaLog(disk, testDir)
	noError(t, err, disk.SyncDir(logDir), disk.MkdirAll(exchange))
	path, err := adoption(disk, id).Save(own)
	noError(t, err)
	file, err := checkpoint.ReadFile(disk, path, maxSmallFileBytes)
	for _, other := range disks {
		noError(t, err, other.MkdirAll(exchange), other.SyncDir("/"), checkpoint.WriteFile(other, path, file))
	}
}

// takeOver is the second step, as the server takes it.
func takeOver(a Adoption) error {
	err := a.Resume()
	if done, doneErr := a.Done(); done || err != nil || doneErr != nil {
		return errors.Join(err, doneErr)
	}
	own, err := ReadKafkaLog(a.FS, a.Dir)
	if err != nil {
		return err
	}
	newest, _, err := a.Newest(own)
	if err == nil {
		_, err = a.Install(own, newest)
	}
	return err
}

func wantRefusal(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Fatalf("got %v, want an error with %q", err, part)
	}
}

// TestAdoptUnequalLogs: the longest log is that of a deposed leader, and the newest has been trimmed. The two
// controllers that were behind then start alone, and have all that was committed.
func TestAdoptUnequalLogs(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		deposed, a, b := c.roles()
		n, _ := c.node(deposed)
		c.setCut(deposed, true)
		for i := range 30 {
			mustPropose(t, n, fmt.Sprint("never", i))
		}
		c.settle()
		c.crash(deposed, 100)
		c.snapshotLeader("snapshot")
		c.propose("late")
		c.crash(a, 0)
		c.crash(b, 0)

		saveAsKafka(t, a, c.disks)
		wantRefusal(t, takeOver(adoption(c.disks[a], a)), "lacks the files")
		saveAsKafka(t, b, c.disks)
		saveAsKafka(t, deposed, c.disks)
		_, err := Open(c.options(a))
		wantRefusal(t, err, "cluster adopt")
		for id, disk := range c.disks {
			noError(t, takeOver(adoption(disk, id)))
		}
		c.open(deposed)
		c.open(a)
		c.propose("after")
		c.open(b)
		for id := range c.disks {
			c.until("all have the new topic", func() bool { return c.has(id, "after") })
			_, l := c.node(id)
			if got := slices.Sorted(slices.Values(l.topicNames())); !slices.Equal(got, []string{"after", "first", "late", "snapshot0", "snapshot1"}) {
				t.Errorf("node %d has the topics %v", id, got)
			}
		}
	})
}

// stopped returns the disk of a lone voter that has written these batches.
func stopped(t *testing.T, disk *vfs.Mem, batches ...[]recordschema.MetadataRecord) *vfs.Mem {
	t.Helper()
	format(t, disk)
	n, l := start(t, testOptions(disk))
	for _, b := range batches {
		base, err := n.Propose(b, true)
		noError(t, err)
		l.await(t, "the commit", func() bool { return l.next > base })
	}
	mustClose(t, n)
	return disk
}

func TestAdoptSurvivesAPowerCutAtEveryStep(t *testing.T) {
	disk := stopped(t, vfs.NewMem(), topics("kept"))
	saveAsKafka(t, 1, map[int32]*vfs.Mem{1: disk})
	noError(t, errfs.EachCrash(disk, func(fsys vfs.FS, _ func()) error { return takeOver(adoption(fsys, 1)) }, func(c errfs.Crash) {
		if err := takeOver(adoption(c.Left, 1)); err != nil {
			t.Fatalf("again, after %+v: %v", c.After, err)
		}
		n, l := start(t, testOptions(c.Left))
		defer mustClose(t, n)
		if got := l.topicNames(); !slices.Equal(got, []string{"kept"}) || l.snapshot.isBootstrap() {
			t.Fatalf("after %+v the node has %v, from snapshot %v", c.After, got, l.snapshot)
		}
	}))
}

func TestAdoptRefusals(t *testing.T) {
	begin := []recordschema.MetadataRecord{&recordschema.BeginTransactionRecord{}, topic("held")}
	disk := stopped(t, vfs.NewMem(), begin)
	_, err := ReadKafkaLog(disk, testDir)
	wantRefusal(t, err, "within a transaction")

	stopped(t, disk, []recordschema.MetadataRecord{&recordschema.AbortTransactionRecord{}}, topics("kept"))
	l, err := ReadKafkaLog(disk, testDir)
	noError(t, err)
	if _, held := l.Image.Topics.ByName("held"); held {
		t.Error("an aborted record counts")
	}
	saveAsKafka(t, 1, map[int32]*vfs.Mem{1: disk})
	other := adoption(disk, 1)
	other.ClusterID = "other"
	wantRefusal(t, takeOver(other), "lacks the files")

	stopped(t, disk, topics("since"))
	wantRefusal(t, takeOver(adoption(disk, 1)), "has run since")

	f, err := disk.OpenReadWrite(filepath.Join(testDir, logDirName, "00000000000000000000.log"), false)
	noError(t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte("damage"), 70)
	noError(t, err)
	wantRefusal(t, takeOver(adoption(disk, 1)), "cannot be read from byte 0")
}

func TestLevelBelowIsTheLastInTheLog(t *testing.T) {
	disk := vfs.NewMem()
	for _, step := range []struct{ set, want int16 }{{25, 25}, {29, 29}, {30, 0}} {
		stopped(t, disk, []recordschema.MetadataRecord{&recordschema.FeatureLevelRecord{Name: "metadata.version", FeatureLevel: step.set}})
		if got := LevelBelow(disk, testDir, 30); got != step.want {
			t.Errorf("at level %d: %d", step.set, got)
		}
	}
}
