package log

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/foldfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// upperTP has the directory of testTP on a case-insensitive disk.
var (
	upperTP = types.TopicPartition{Topic: "T", Partition: 0}
	upperID = types.UUID{4, 5, 6}
)

func wantValues(t *testing.T, m *Manager, tp types.TopicPartition, want ...string) {
	t.Helper()
	l, ok := m.Get(tp)
	if !ok {
		t.Fatalf("%s has no log", tp)
	}
	if got, err := readAll(l, 0, l.LogEndOffset()); err != nil || !slices.Equal(got, want) {
		t.Fatalf("%s has %v (%v), want %v", tp, got, err, want)
	}
}

func createWith(t *testing.T, m *Manager, dir types.UUID, tp types.TopicPartition, id types.UUID, value string) *Log {
	t.Helper()
	l, err := m.CreateIn(dir, tp, id, testConfig())
	need(t, err)
	_, err = appendValues(l, day0, value)
	need(t, err, l.syncNow())
	return l
}

func TestANameInAnotherCaseNeverTakesTheDirectoryOfALog(t *testing.T) {
	disk := foldfs.Wrap(vfs.NewMem())
	h := mustStart(t, disk, testConfig())
	createWith(t, h.m, types.UnassignedDir, testTP, testID, "kept")
	need(t, disk.MkdirAll("/data/__cluster_metadata-0"))
	for topic, other := range map[string]string{"T": "t-0", "__CLUSTER_METADATA": "__cluster_metadata-0"} {
		_, err := h.m.Create(types.TopicPartition{Topic: topic}, upperID, h.cfg)
		wantCode(t, err, kerrors.InvalidTopicException)
		if !strings.Contains(err.Error(), other) {
			t.Errorf("the error does not name %s: %v", other, err)
		}
	}
	need(t, h.stop(true))
	h = mustStart(t, disk, h.cfg)
	defer func() { _ = h.stop(false) }()
	wantValues(t, h.m, testTP, "0:kept")

	need(t, h.m.Delete(testTP))
	createWith(t, h.m, types.UnassignedDir, upperTP, upperID, "new")
	wantValues(t, h.m, upperTP, "0:new")
}

func TestBothCasesHaveALogOnACaseSensitiveDisk(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), testConfig())
	defer func() { _ = h.stop(false) }()
	createWith(t, h.m, types.UnassignedDir, testTP, testID, "lower")
	createWith(t, h.m, types.UnassignedDir, upperTP, upperID, "upper")
	wantValues(t, h.m, testTP, "0:lower")
	wantValues(t, h.m, upperTP, "0:upper")
}

func TestOnlyOneOfTwoCasesThatAreCreatedTogetherGetsALog(t *testing.T) {
	h := mustStart(t, foldfs.Wrap(vfs.NewMem()), testConfig())
	defer func() { _ = h.stop(false) }()
	for p := range int32(100) {
		var errs [2]error
		var creating sync.WaitGroup
		for i, topic := range []string{"orders", "ORDERS"} {
			creating.Go(func() { _, errs[i] = h.m.Create(types.TopicPartition{Topic: topic, Partition: p}, testID, h.cfg) })
		}
		creating.Wait()
		if (errs[0] == nil) == (errs[1] == nil) {
			t.Fatalf("partition %d: %v", p, errs)
		}
	}
}

func TestAMoveNeverTakesTheDirectoryOfANameInAnotherCase(t *testing.T) {
	for _, comesFirst := range []bool{true, false} {
		disk := foldfs.Wrap(vfs.NewMem())
		d, err := startDisks(disk, "/a", "/b")
		need(t, err)
		d.l = createWith(t, d.m, d.dirs[0].ID, testTP, testID, "moved")
		if comesFirst {
			createWith(t, d.m, d.dirs[1].ID, upperTP, upperID, "resident")
			err = d.begin()
		} else {
			need(t, d.begin(), d.copyAll())
			createWith(t, d.m, d.dirs[1].ID, upperTP, upperID, "resident")
			err = d.finish()
		}
		wantCode(t, err, kerrors.InvalidTopicException)
		d.crash()
		d, err = startDisks(disk, "/a", "/b")
		need(t, err)
		wantValues(t, d.m, testTP, "0:moved")
		wantValues(t, d.m, upperTP, "0:resident")
		d.crash()
	}
}

// onlyInJournal returns a host whose journal has the first batch of testTP.
func onlyInJournal(t *testing.T, disk vfs.FS) *journalRig {
	r := &journalRig{t: t, host: mustStart(t, disk, testConfig(), smallJournal), staysNew: true}
	r.quiet()
	for p := range r.logs {
		r.create(p)
	}
	r.commit(0, 1)
	return r
}

func TestAStartRestoresNoLogIntoTheDirectoryOfANameInAnotherCase(t *testing.T) {
	mem := vfs.NewMem()
	r := onlyInJournal(t, mem)
	need(t, r.stop(false), mem.RemoveAll("/data/t-0"), mem.RemoveAll("/data/t-1"), mem.MkdirAll("/data/T-0"))
	h := mustStart(t, foldfs.Wrap(mem), r.cfg)
	defer func() { _ = h.stop(false) }()
	wantValues(t, h.m, partitionN(1), r.written[1]...)
	if _, ok := h.m.Get(testTP); ok {
		t.Error("two logs share a directory")
	}
	wantValues(t, h.m, upperTP)
}

// With both names in the journal, a start could give the one directory to the deleted partition.
func TestADeletedPartitionLeavesTheJournalBeforeItsNameReturnsInAnotherCase(t *testing.T) {
	mem := vfs.NewMem()
	r := onlyInJournal(t, foldfs.Wrap(mem))
	need(t, r.m.Delete(testTP))
	_, err := r.m.Create(upperTP, upperID, r.cfg)
	need(t, err, r.stop(false), mem.RemoveAll(r.logs[0].Path()), mem.RemoveAll("/data/T-0"))
	h := mustStart(t, foldfs.Wrap(mem), r.cfg)
	defer func() { _ = h.stop(false) }()
	if _, ok := h.m.Get(testTP); ok {
		t.Error("the deleted partition has got the directory")
	}
}

func TestAnUnknownDirectoryWithTheNameOfANewPartitionIsKept(t *testing.T) {
	mem := vfs.NewMem()
	h := mustStart(t, mem, testConfig())
	defer func() { _ = h.stop(false) }()
	need(t, mem.MkdirAll("/data/t-0/put-back-by-hand"))
	h.log(t)
	strays := h.m.Strays()
	if len(strays) != 1 {
		t.Fatalf("the strays are %v", strays)
	}
	_, err := mem.Stat(strays[0] + "/put-back-by-hand")
	need(t, err)
}
