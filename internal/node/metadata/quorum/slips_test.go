package quorum

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/epochcache"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// dirFiles are the files of a metadata log, by name.
type dirFiles map[string]string

func readDirFiles(t testing.TB, disk vfs.FS) dirFiles {
	t.Helper()
	names, err := disk.List(testLogDir)
	if err != nil {
		t.Fatal(err)
	}
	files := dirFiles{}
	for _, name := range names {
		data, err := checkpoint.ReadFile(disk, testLogDir+name, 1<<22)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(data)
	}
	return files
}

func (files dirFiles) disk(t testing.TB) *vfs.Mem {
	t.Helper()
	disk := vfs.NewMem()
	if err := errors.Join(disk.MkdirAll(testLogDir), disk.SyncDir(testDir), disk.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	for name, data := range files {
		if err := checkpoint.WriteFile(disk, testLogDir+name, []byte(data)); err != nil {
			t.Fatal(err)
		}
	}
	return disk
}

func (files dirFiles) with(name, data string) dirFiles {
	out := maps.Clone(files)
	out[name] = data
	return out
}

func (files dirFiles) without(names ...string) dirFiles {
	out := maps.Clone(files)
	for _, name := range names {
		delete(out, name)
	}
	return out
}

func (files dirFiles) flipped(name string, at int) dirFiles {
	data := []byte(files[name])
	data[at] ^= 1
	return files.with(name, string(data))
}

type slip struct {
	what  string
	files dirFiles
}

// slips returns the directory after each mishap with one file, and as an old copy.
func (files dirFiles) slips(older dirFiles) []slip {
	all := []slip{{"an old copy", older}}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		all = append(all, slip{name + " removed", files.without(name)}, slip{name + " emptied", files.with(name, "")})
		if old, ok := older[name]; ok && old != files[name] {
			all = append(all, slip{name + " older", files.with(name, old)})
		}
		for _, at := range flipPositions(name, files[name]) {
			all = append(all, slip{fmt.Sprintf("%s flipped at %d", name, at), files.flipped(name, at)})
		}
	}
	return all
}

// flipPositions returns, for a segment, a byte of each batch's base offset, length, epoch, magic and records.
func flipPositions(name, data string) (positions []int) {
	if strings.HasSuffix(name, ".log") {
		at := 0
		for b := range record.Batches([]byte(data)) {
			positions = append(positions, at+7, at+11, at+14, at+15, at+16, at+len(b)-2)
			at += len(b)
		}
		return positions
	}
	step := 1 + len(data)/8
	if name == raftIndexFile || name == checkpoint.LeaderEpochFile {
		step = 1
	}
	for at := 0; at < len(data); at += step {
		positions = append(positions, at)
	}
	return positions
}

// soleHistory is the directory of a quorum of one after three runs, and after the first of them.
type soleHistory struct {
	files, older dirFiles
	names        []string
	recordedEnd  int64
}

func newSoleHistory(t *testing.T, snapshots bool, retentionBytes int64) (h soleHistory) {
	disk := vfs.NewMem()
	format(t, disk)
	for run := range 3 {
		o := smallSegments(disk)
		o.Config.RetentionBytes, o.Config.RetentionMs = retentionBytes, -1
		n, l := start(t, o)
		for i := range 3 {
			h.names = append(h.names, name(3*run+i))
			base := mustPropose(t, n, name(3*run+i))
			l.await(t, "commit", func() bool { return l.next == base+1 })
			if snapshots && i == 1 && run < 2 {
				if _, err := n.TakeSnapshot(imageOf(t, l)); err != nil {
					t.Fatal(err)
				}
			}
		}
		mustClose(t, n)
		h.files, h.recordedEnd = readDirFiles(t, disk), n.RecordableEnd()
		if run == 0 {
			h.older = h.files
		}
	}
	return h
}

// refuses reports whether Open refuses a directory. It must do so again, with a remedy, and change nothing.
func refuses(t *testing.T, s slip, o Options) (*Node, bool) {
	t.Helper()
	n, err := Open(o)
	if err == nil {
		return n, false
	}
	if !strings.Contains(strings.ToLower(err.Error()), "put ") {
		t.Errorf("%s: the refusal has no remedy: %v", s.what, err)
	}
	if _, again := Open(o); again == nil || !maps.Equal(readDirFiles(t, o.FS), s.files) {
		t.Errorf("%s: the refusal has changed the directory: %v, then %v", s.what, err, again)
	}
	return nil, true
}

func checkEpochs(t *testing.T, what string, n *Node) {
	t.Helper()
	var want []epochcache.Entry
	for offset := n.meta.store.StartOffset(); offset < n.meta.store.EndOffset(); {
		data, err := n.meta.store.Read(offset, 1)
		if err != nil || len(data) == 0 || record.Batch(data).Verify() != nil || record.Batch(data).BaseOffset() != offset {
			t.Errorf("%s: a broker cannot fetch offset %d: %v", what, offset, err)
			return
		}
		b := record.Batch(data)
		if len(want) == 0 || want[len(want)-1].Epoch != b.PartitionLeaderEpoch() {
			want = append(want, epochcache.Entry{Epoch: b.PartitionLeaderEpoch(), StartOffset: offset})
		}
		offset = b.NextOffset()
	}
	if got := n.meta.store.epochs.Entries(); !slices.Equal(got, want) {
		t.Errorf("%s: the epochs begin at %v, and the batches say %v", what, got, want)
	}
}

func TestOnlyVoterHasAllMetadataOrRefuses(t *testing.T) {
	for _, h := range []soleHistory{newSoleHistory(t, false, -1), newSoleHistory(t, true, -1), newSoleHistory(t, true, 1)} {
		for i, s := range h.files.slips(h.older) {
			o := smallSegments(s.files.disk(t))
			if i%2 == 0 { // the directory's own files show every slip but the first
				o.RecordedEnd = h.recordedEnd
			}
			n, refused := refuses(t, s, o)
			if refused {
				continue
			}
			checkEpochs(t, s.what, n)
			l := newTape()
			n.Start(l)
			l.await(t, s.what, l.isLeader)
			if got := l.topicNames(); !slices.Equal(got, h.names) || len(l.gaps) > 0 {
				t.Errorf("%s: started with the topics %v (gaps %v)", s.what, got, l.gaps)
			}
			mustClose(t, n)
		}
	}
}

const firstSegment = "00000000000000000000.log"

func TestDamageBelowTheSnapshotCostsNothing(t *testing.T) {
	h := newSoleHistory(t, true, -1)
	for _, at := range flipPositions(firstSegment, h.files[firstSegment]) {
		n, l := start(t, smallSegments(h.files.flipped(firstSegment, at).disk(t)))
		if got := l.topicNames(); !slices.Equal(got, h.names) {
			t.Errorf("byte %d: topics %v", at, got)
		}
		mustClose(t, n)
	}
}

// An older release keeps no committed-end for the only voter.
func TestBatchesBehindDamageNeedEvidenceOfATornWrite(t *testing.T) {
	h := newSoleHistory(t, false, -1)
	damaged := h.files.flipped(firstSegment, len(h.files[firstSegment])-2)
	if _, err := Open(smallSegments(damaged.without(committedEndFile).disk(t))); !errors.Is(err, ErrOnlyCopyDamaged) {
		t.Errorf("without evidence: %v", err)
	}
	o := smallSegments(damaged.with(committedEndFile, string(encodeDurableEnd(3))).disk(t))
	o.StoppedCleanly = true
	if _, err := Open(o); !errors.Is(err, ErrOnlyCopyDamaged) {
		t.Errorf("after a clean stop: %v", err)
	}
	o.StoppedCleanly = false
	n, _ := start(t, o)
	mustClose(t, n)
}

func refoundWithTopics(t *testing.T, s *Stopped) (names []string) {
	t.Helper()
	im, err := s.Image()
	if err != nil {
		t.Fatal(err)
	}
	for topic := range im.Topics.All() {
		names = append(names, topic.Name)
	}
	if err := s.Refound(slices.Values(append(bootstrapRecords(), topics(names...)...))); err != nil {
		t.Fatal(err)
	}
	return names
}

// Whatever a start refuses, a recovery ends. One flipped bit costs it one batch at most.
func TestRecoveryGoesOnAfterEachRefusal(t *testing.T) {
	for _, h := range []soleHistory{newSoleHistory(t, false, -1), newSoleHistory(t, true, 1)} {
		for _, s := range h.files.slips(h.older) {
			o := smallSegments(s.files.disk(t))
			o.RecordedEnd = h.recordedEnd
			stopped, err := OpenStopped(o)
			if err != nil {
				t.Fatalf("%s: %v", s.what, err)
			}
			if _, err := stopped.Image(); err != nil || !maps.Equal(readDirFiles(t, o.FS), s.files) {
				t.Fatalf("%s: a mere look fails, or changes the directory: %v", s.what, err)
			}
			if stopped.Refusal == nil {
				continue
			}
			kept := refoundWithTopics(t, stopped)
			if strings.Contains(s.what, ".log flipped") && len(kept) < len(h.names)-1 || len(kept) < len(h.names) && !stopped.Incomplete {
				t.Errorf("%s: kept only %v, incomplete: %v", s.what, kept, stopped.Incomplete)
			}
			n, l := start(t, o)
			if got := l.topicNames(); !slices.Equal(got, kept) {
				t.Errorf("%s: started with %v, want %v", s.what, got, kept)
			}
			mustClose(t, n)
		}
	}
}

// A voter with peers refuses, or has everything, or does not vote. A broker has a part, and fetches the rest.
func TestNodeWithPeersHasAllMetadataOrKnowsItLacksSome(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		c.addObserver()
		leader, follower, _ := c.roles()
		c.until("the broker follows", func() bool { return c.has(4, "first") })
		older := map[int32]dirFiles{}
		for _, id := range []int32{leader, follower, 4} {
			older[id] = readDirFiles(t, c.disks[id])
		}
		c.snapshotLeader("s")
		c.agree()
		for _, id := range []int32{leader, follower, 4} {
			healthy, _ := c.node(id)
			want := healthy.meta.last()
			for _, s := range readDirFiles(t, c.disks[id]).slips(older[id]) {
				o := healthy.opts
				o.FS, o.RecordedEnd = s.files.disk(t), healthy.RecordableEnd()
				s.what = fmt.Sprintf("node %d, %s", id, s.what)
				n, refused := refuses(t, s, o)
				if refused {
					continue
				}
				checkEpochs(t, s.what, n)
				got := n.meta.last()
				if got != want && n.catchUp == nil && id != 4 || got.epoch > want.epoch || n.RecordableEnd() != o.RecordedEnd {
					t.Errorf("%s: the log ends at %+v and not at %+v, and the node would record %d", s.what, got, want, n.RecordableEnd())
				}
				mustClose(t, n)
			}
		}
	})
}

func TestOldCopyThatTheRecordShowsCatchesUp(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		keeper, behind, restored := c.roles()
		backup := c.disks[restored].CrashClone(vfs.CrashOptions{})
		c.crash(behind, 0)
		c.propose("orders")
		c.until("the follower knows of the commit", func() bool { return c.has(restored, "orders") })
		before, _ := c.node(restored)
		c.crash(restored, 0)
		c.setCut(keeper, true)
		c.disks[restored] = backup
		o := c.options(restored)
		o.RecordedEnd = before.RecordableEnd()
		c.openWith(o)
		c.open(behind)
		c.staysWithoutLeader()
		c.setCut(keeper, false)
		c.awaitVote(restored)
		c.agree("orders")
	})
}

func (c *trio) commitNoOp() {
	leader := c.awaitLeader()
	if _, err := leader.Propose([]recordschema.MetadataRecord{&recordschema.NoOpRecord{}}, true); err != nil {
		c.t.Fatal(err)
	}
	c.steps(3)
}

// The disks of an idle cluster are copied one after the other, and the oldest copies start first.
func TestCopiesOfAnIdleClusterStartInAnyOrder(t *testing.T) {
	for _, olderRelease := range []bool{false, true} {
		withTrio(t, 1, func(t *testing.T, c *trio) {
			c.addObserver()
			c.roles()
			copies := map[int32]dirFiles{}
			for id := int32(1); id <= 4; id++ {
				c.commitNoOp()
				copies[id] = readDirFiles(t, c.disks[id])
				if n, _ := c.node(id); olderRelease { // which counts idle batches
					copies[id][committedEndFile] = string(encodeDurableEnd(n.Status().HighWatermark))
				}
			}
			for id := range copies {
				c.crash(id, 0)
				c.disks[id] = copies[id].disk(t)
			}
			c.settle()
			c.open(1)
			c.open(2)
			c.propose("after")
			c.open(3)
			c.open(4)
			c.agree("first", "after")
			c.crash(3, 0)
			c.open(3)
		})
	}
}

// Two old copies elect a leader in a term that has had another one. The third voter has batches of that other leader.
func TestVoterNoticesASecondLeaderOfItsTerm(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		leader, a, b := c.roles()
		copies := map[int32]dirFiles{a: readDirFiles(t, c.disks[a]), b: readDirFiles(t, c.disks[b])}
		c.crash(leader, 0)
		c.propose("orders")
		c.open(leader)
		c.agree("orders")
		for id := int32(1); id <= 3; id++ {
			c.crash(id, 100)
		}
		c.settle()
		c.disks[a], c.disks[b] = copies[a].disk(t), copies[b].disk(t)
		c.open(a)
		c.open(b)
		c.propose("another history")
		n := c.openWith(c.options(leader))
		c.until("the voter stops", func() bool { return errors.Is(n.Status().Failed, ErrHistoryDiffers) })
	})
}

func TestRaftIndexesGolden(t *testing.T) {
	disk := dirFiles{}.disk(t)
	if err := writeRaftIndexes(disk, testLogDir, map[SnapshotID]uint64{{27, 1}: 10, {67, 4}: 27}); err != nil {
		t.Fatal(err)
	}
	if got, want := readDirFiles(t, disk)[raftIndexFile], "0\n3\n27 1 10\n67 4 27\n9223372036854775807 0 4124899381\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// FuzzInspect: whatever a segment holds, the stretch that a start uses has only whole batches without gaps.
func FuzzInspect(f *testing.F) {
	first, err := encodeControl(0, 1, 1, &recordschema.LeaderChangeMessage{})
	second, err2 := encodeRecords(topics("a"), 1, 1, 1, true)
	if err != nil || err2 != nil {
		f.Fatal(err, err2)
	}
	f.Add([]byte(slices.Concat(first, second[0].batch)))
	f.Add([]byte(slices.Concat(first, record.Batch("junk"), second[0].batch, first)))
	f.Fuzz(func(t *testing.T, data []byte) {
		in, err := inspect(dirFiles{firstSegment: string(data)}.disk(t), testLogDir, []string{firstSegment}, SnapshotID{})
		if err != nil {
			return
		}
		var next int64
		for b, err := range record.Batches(data[in.usable.from.byte:in.usable.to.byte]) {
			if err != nil || b.Verify() != nil || b.BaseOffset() != next {
				t.Fatalf("a bad batch at offset %d: %v", next, err)
			}
			next = b.NextOffset()
		}
		if next != in.end() {
			t.Errorf("the batches end at %d, the stretch at %d", next, in.end())
		}
	})
}
