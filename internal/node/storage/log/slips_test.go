package log

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

const slipDir = "/data/t-0/"

// slipBatches has three epochs, and in every six offsets an aborted and a committed transaction.
func slipBatches() (batches []record.Batch) {
	for at := range int64(36) {
		var b record.Batch
		switch pid := 1 + at%6/3; at % 6 {
		case 0, 3:
			b = txnBatch(at, pid, int32(at/6), "")
		case 2:
			b = txnBatch(at, pid, -1, "abort")
		case 5:
			b = txnBatch(at, pid, -1, "commit")
		default:
			b = batchAt(at, "plain")
		}
		b[15] = byte(at / 13) // the leader epoch, which the CRC does not cover
		b[12], b[13], b[14] = 0, 0, 0
		batches = append(batches, b)
	}
	return batches
}

// slipScene is a stopped node with one log, and what that served.
type slipScene struct {
	mem, older *vfs.Mem
	want       string
	bases      []int64
}

func newSlipScene(t *testing.T, segmentBytes int, clean bool) slipScene {
	s := slipScene{mem: vfs.NewMem()}
	cfg := testConfig()
	cfg.SegmentBytes = segmentBytes
	h := mustStart(t, s.mem, cfg)
	h.quiet()
	l := h.log(t)
	for i, b := range slipBatches() {
		_, err := l.AppendAsFollower(b, math.MaxInt32)
		need(t, err)
		if i == 16 || i == 35 {
			l.SetHighWatermark(l.LogEndOffset())
			need(t, l.Flush(), h.m.Checkpoint())
			h.m.dirs[0].tick(h.now.Load())
		}
		if i == 16 {
			s.older = s.mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
		}
	}
	s.want = served(l)
	for _, seg := range l.Segments() {
		s.bases = append(s.bases, seg.BaseOffset)
	}
	need(t, h.stop(clean))
	return s
}

func (s slipScene) copy() *vfs.Mem { return s.mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100}) }

func served(l *Log) string {
	records, err := readAll(l, l.LogStartOffset(), l.LogEndOffset())
	aborted, abortedErr := l.AbortedTxns(l.LogStartOffset(), l.LogEndOffset())
	return fmt.Sprintf("start %d\n%q %v\n%v %v\n%v", l.LogStartOffset(), records, err, aborted, abortedErr, l.EpochEntries())
}

func contentOf(fs vfs.FS, path string) []byte {
	b, _ := checkpoint.ReadFile(fs, path, 1<<20)
	return b
}

func replaceFile(t *testing.T, fs vfs.FS, path string, content []byte) {
	t.Helper()
	need(t, checkpoint.WriteFile(fs, path, content))
}

func flipBit(t *testing.T, fs vfs.FS, path string, bit int) {
	t.Helper()
	b := contentOf(fs, path)
	b[bit/8] ^= 1 << (bit % 8)
	replaceFile(t, fs, path, b)
}

func segmentPath(base int64) string { return slipDir + segment.FileName(base, segment.LogSuffix) }

// copyAgain cuts a log at its gap, and appends the rest again.
func copyAgain(t *testing.T, l *Log) {
	t.Helper()
	if offset, ok := l.FirstMissing(); ok {
		var later []byte
		for _, seg := range l.segs.View() {
			if seg.BaseOffset() >= offset {
				later = append(later, contentOf(l.home.m.o.FS, seg.LogPath())...)
			}
		}
		need(t, l.SetAsideAndTruncateTo(offset))
		if aside := bytesAside(t, l.home.m.o.FS, "/data"); !bytes.Contains(aside, later) {
			t.Fatalf("%d bytes lay behind offset %d, and %d are set aside", len(later), offset, len(aside))
		}
	}
	for _, b := range slipBatches()[l.LogEndOffset():] {
		_, err := l.AppendAsFollower(b, math.MaxInt32)
		need(t, err)
	}
}

func TestNoSlipOfAFileBesideTheSegmentsChangesWhatIsServed(t *testing.T) {
	testkit.WithoutRace(t, manyStarts)
	for _, segmentBytes := range []int{600, 1 << 20} { // with a summary, and without one
		for _, clean := range []bool{true, false} {
			s := newSlipScene(t, segmentBytes, clean)
			names, err := s.mem.List(slipDir)
			need(t, err)
			for _, name := range names {
				if strings.HasSuffix(name, segment.LogSuffix) || name == logdir.PartitionMetadataFile {
					continue
				}
				path := slipDir + name
				slips := map[string]func(*vfs.Mem){
					"removed": func(fs *vfs.Mem) { need(t, fs.Remove(path)) },
					"emptied": func(fs *vfs.Mem) { replaceFile(t, fs, path, nil) },
					"older":   func(fs *vfs.Mem) { replaceFile(t, fs, path, contentOf(s.older, path)) },
				}
				for at := range min(len(contentOf(s.mem, path)), 34) {
					if name == checkpoint.LeaderEpochFile || at%4 == 1 {
						slips[fmt.Sprint("flipped in byte ", at)] = func(fs *vfs.Mem) { flipBit(t, fs, path, 8*at) }
					}
				}
				for what, slip := range slips {
					fs := s.copy()
					slip(fs)
					need(t, mustStart(t, fs, testConfig()).stop(clean)) // a start that does not read must not bless the file
					h := mustStart(t, fs, testConfig())
					if d := cmp.Diff(s.want, served(h.log(t))); d != "" || h.m.LostRecords().Any() {
						t.Fatalf("%s %s, clean %t, lost %t: %s\n%s", name, what, clean, h.m.LostRecords().Any(), d, h.logged)
					}
					need(t, h.stop(false))
				}
			}
		}
	}
}

func TestCheckedTransactionIndexesNeedNoReadOfTheLog(t *testing.T) {
	s := newSlipScene(t, 600, true)
	var reads atomic.Int64
	h := mustStart(t, errfs.Wrap(s.mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if strings.HasSuffix(op.Path, segment.LogSuffix) && op.Kind != errfs.Stat && op.Path != segmentPath(s.bases[len(s.bases)-1]) {
			reads.Add(1)
		}
		return nil
	}}), testConfig())
	defer h.stop(false)
	aborted, err := h.log(t).AbortedTxns(0, 36)
	if err != nil || len(aborted) != 6 || reads.Load() > 0 || h.logged.Len() > 0 {
		t.Errorf("%d aborts after %d operations on sealed segments: %v\n%s", len(aborted), reads.Load(), err, h.logged)
	}
}

func TestMissingSegmentIsALossThatAFollowerOrTheFileMends(t *testing.T) {
	for _, clean := range []bool{true, false} {
		s := newSlipScene(t, 600, clean)
		for i, base := range s.bases[:len(s.bases)-1] {
			path, whole := segmentPath(base), contentOf(s.mem, segmentPath(base))
			for _, keptBytes := range []int{-1, 0, record.Batch(whole).LengthBytes(), len(whole) - 1} {
				name := fmt.Sprintf("segment %d with %d bytes, clean %t", base, keptBytes, clean)
				fs := s.copy()
				need(t, fs.Remove(path))
				if keptBytes >= 0 {
					replaceFile(t, fs, path, whole[:keptBytes])
				}
				for range 2 { // every start finds it
					h := mustStart(t, fs, testConfig())
					l := h.log(t)
					_, missing := l.FirstMissing()
					rest, err := readAll(l, s.bases[i+1], 36)
					if !missing || !h.m.LostRecords().Any() || l.LogStartOffset() != 0 || err != nil || int64(len(rest)) != 36-s.bases[i+1] {
						t.Fatalf("%s: missing %t, start %d, %d later records: %v\n%s", name, missing, l.LogStartOffset(), len(rest), err, h.logged)
					}
					_, err = l.AbortedBetween(0, 36)
					wantCode(t, err, kerrors.KafkaStorageError)
					h.m.ForgetLostRecords()
					need(t, h.stop(true))
				}
				putBack := fs.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
				replaceFile(t, putBack, path, whole)
				h := mustStart(t, fs, testConfig())
				copyAgain(t, h.log(t))
				h.m.ForgetLostRecords()
				need(t, h.stop(true))
				for _, mended := range []*vfs.Mem{fs, putBack} {
					h := mustStart(t, mended, testConfig())
					if d := cmp.Diff(s.want, served(h.log(t))); d != "" || h.m.LostRecords().Any() {
						t.Fatalf("%s, put back %t: %s\n%s", name, mended == putBack, d, h.logged)
					}
					need(t, h.stop(false))
				}
			}
		}
	}
}

func TestTransactionWhoseMarkerIsMissingIsNotServedAsCommitted(t *testing.T) {
	s := newSlipScene(t, 600, true)
	i := slices.IndexFunc(s.bases, func(base int64) bool { return base%6 == 1 || base%6 == 2 })
	need(t, s.mem.Remove(segmentPath(s.bases[i])))
	h := mustStart(t, s.mem, testConfig())
	defer h.stop(false)
	l, open := h.log(t), s.bases[i]/6*6
	_, err := l.AbortedTxns(0, open)
	need(t, err)
	_, err = l.AbortedTxns(0, open+1)
	wantCode(t, err, kerrors.CorruptMessage)
	if _, err := (compacted{l}).CreateCleaned(l.segs.View()[:1]); err == nil {
		t.Error("a compaction may begin")
	}
}

func TestFlippedBitInABatchIsNeverServedAndIsCopiedAgain(t *testing.T) {
	testkit.WithoutRace(t, manyStarts)
	// The bits are in the base offset, the length, the largest timestamp and the last record.
	bits := []int{7 * 8, 7*8 + 1, 6 * 8, 11 * 8, 37 * 8, 65 * 8}
	for _, clean := range []bool{true, false} {
		s := newSlipScene(t, 600, clean)
		right := slipBatches()
		for offset := range int64(36) {
			at, found := slices.BinarySearch(s.bases, offset)
			if !found {
				at--
			}
			pos := len(slices.Concat(right[s.bases[at]:offset]...))
			for _, bit := range bits {
				name := fmt.Sprintf("bit %d at offset %d, clean %t", bit, offset, clean)
				fs := s.copy()
				flipBit(t, fs, segmentPath(s.bases[at]), 8*pos+bit)
				h := mustStart(t, fs, testConfig())
				l := h.log(t)
				for from := int64(0); from < min(36, l.LogEndOffset()); {
					got, err := l.Read(ReadInput{StartOffset: from, MaxBytes: 1, UpperBound: l.LogEndOffset(), MinOneBatch: true})
					if err != nil {
						wantCode(t, err, kerrors.CorruptMessage)
						break
					}
					b := make([]byte, got.SizeBytes)
					_, err = got.Records.File.ReadAt(b, got.Records.Pos)
					got.Release()
					if err != nil || !slices.Equal(b, right[from]) {
						t.Fatalf("%s: offset %d is served wrongly: %v\n%s", name, from, err, h.logged)
					}
					from++
				}
				if l.CheckWhole() == nil && !h.m.LostRecords().Any() {
					t.Fatalf("%s: the log passes for whole after it was read", name)
				}
				if _, missing := l.FirstMissing(); !missing {
					need(t, h.stop(true))
					h = mustStart(t, fs, testConfig())
				}
				if !h.m.LostRecords().Any() {
					t.Fatalf("%s: the replica counts as complete\n%s", name, h.logged)
				}
				copyAgain(t, h.log(t))
				need(t, h.log(t).CheckWhole())
				if d := cmp.Diff(s.want, served(h.log(t))); d != "" {
					t.Fatalf("%s: %s\n%s", name, d, h.logged)
				}
				need(t, h.stop(false))
			}
		}
	}
}

func TestDamagedTimestampOfABatchDoesNotAgeItsSegment(t *testing.T) {
	s := newSlipScene(t, 600, true)
	flipBit(t, s.mem, segmentPath(0), 37*8) // takes 2^40 ms from the largest timestamp
	for pos, b := 0, contentOf(s.mem, segmentPath(0)); pos < len(b); pos += record.Batch(b[pos:]).LengthBytes() {
		if pos > 0 { // so that no other batch is young
			flipBit(t, s.mem, segmentPath(0), (pos+37)*8)
		}
	}
	h := mustStart(t, s.mem, testConfig())
	defer h.stop(false)
	if got := h.log(t).Segments()[0].MaxTimestampMs; got != day0 {
		t.Errorf("the largest timestamp is %d", got)
	}
}

func TestTieredLogKeepsItsStartWithoutItsFiles(t *testing.T) {
	note := "/a/t-0/" + tieredFile
	for _, slip := range []string{"note removed", "older note", "segment removed"} {
		mem := vfs.NewMem()
		d := tieredLog{lineage: committed, noted: 6, end: 40}.on(t, mem)
		older := contentOf(mem, note)
		need(t, d.noteAndDelete(18), d.l.Flush(), d.m.Checkpoint())
		d.crash()
		switch slip {
		case "note removed":
			need(t, mem.Remove(note))
		case "older note":
			replaceFile(t, mem, note, older)
		default:
			need(t, mem.Remove("/a/t-0/00000000000000000018.log"))
		}
		for range 2 {
			d = restarted(t, mem)
			need(t, d.l.KeepTiered(tieredID))
			_, missing := d.l.FirstMissing()
			if d.l.LogStartOffset() != tieredStart || !d.l.DoubtsTiered() || missing != (slip == "segment removed") {
				t.Errorf("%s: it starts at %d, doubts %t, misses records %t", slip, d.l.LogStartOffset(), d.l.DoubtsTiered(), missing)
			}
			d.crash()
		}
	}
}

func TestSegmentFromBeforeACompactionIsNotServed(t *testing.T) {
	h, mem, j := mustFill(t, 20)
	before := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
	older := j.l.Segments()
	for range 2 { // the second round merges what the first has shrunk
		h.m.CleanNow()
		need(t, j.fill(20))
	}
	cleaned := j.l.segs.View()
	need(t, h.stop(true))
	replaced := 0
	for _, seg := range older[:len(older)-1] {
		path := segmentPath(seg.BaseOffset)
		if bytes.Equal(contentOf(before, path), contentOf(mem, path)) || !cleaned.Has(seg.BaseOffset) { // see obsolete_test.go
			continue
		}
		fs := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
		replaceFile(t, fs, path, contentOf(before, path))
		for range 2 { // every start finds it
			h := mustStart(t, fs, compactConfig())
			l := h.log(t)
			_, err := l.Read(ReadInput{StartOffset: seg.BaseOffset, MaxBytes: 1, UpperBound: l.LogEndOffset(), MinOneBatch: true})
			wantCode(t, err, kerrors.CorruptMessage)
			_, compactionErr := (compacted{l}).CreateCleaned(l.segs.View()[:1])
			if offset, missing := l.FirstMissing(); !missing || !cleaned.Has(offset) || compactionErr == nil || !h.m.LostRecords().Any() {
				t.Fatalf("segment %d: missing %t, a compaction gets %v\n%s", seg.BaseOffset, missing, compactionErr, h.logged)
			}
			h.m.ForgetLostRecords()
			need(t, h.stop(true))
		}
		replaced++
		replaceFile(t, fs, path, contentOf(mem, path))
		h := mustStart(t, fs, compactConfig())
		j.l = h.log(t)
		j.l.SetHighWatermark(j.end())
		if err := j.check(); err != nil || h.m.LostRecords().Any() {
			t.Fatalf("segment %d is right again: %v\n%s", seg.BaseOffset, err, h.logged)
		}
		need(t, h.stop(false))
	}
	if replaced == 0 {
		t.Error("no segment was compacted")
	}
}

func TestTransactionWhoseMarkerWasAtTheLostEndIsReported(t *testing.T) {
	s := newSlipScene(t, 1<<20, true)
	replaceFile(t, s.mem, segmentPath(0), slices.Concat(slipBatches()[:35]...))
	h := mustStart(t, s.mem, testConfig())
	defer h.stop(false)
	if logged := h.logged.String(); !strings.Contains(logged, "tidemark txn abort") || !strings.Contains(logged, "firstOffset=33") {
		t.Errorf("it logs:\n%s", logged)
	}
}

// A segment that is moved to the other disk makes a second directory there, which has no topic id.
func TestNoStartChoosesBetweenALogAndOneOfItsSegmentsOnAnotherDisk(t *testing.T) {
	mem := vfs.NewMem()
	d := filledDisks(t, mem)
	need(t, d.flush())
	d.crash()
	name := fmt.Sprintf("/%s/%020d.log", testTP, 0)
	need(t, mem.MkdirAll("/b/"+testTP.String()))
	replaceFile(t, mem, "/b"+name, contentOf(mem, "/a"+name))

	both, err := startDisks(mem, "/a", "/b")
	if err == nil {
		defer both.crash()
		t.Fatalf("the start has chosen the log in %s", both.l.Dir().Path)
	}
	if !errors.Is(err, errTwoLogs) || !strings.Contains(err.Error(), "/b/"+testTP.String()+" has no topic id") {
		t.Errorf("the start ends with: %v", err)
	}
}

// The index tells where the range of a fetch ends, and so which aborted transactions the consumer must know.
func TestFlippedTransactionalBitTakesNoDirectoryOffline(t *testing.T) {
	fs := vfs.NewMem()
	h := mustStart(t, fs, testConfig())
	batches := []record.Batch{txnBatch(0, 1, 0, ""), txnBatch(1, 1, 1, ""), txnBatch(2, 1, -1, "commit"), batchAt(3, "plain")}
	for _, b := range batches {
		_, err := h.log(t).AppendAsFollower(b, math.MaxInt32)
		need(t, err)
	}
	need(t, h.stop(true), fs.Remove(slipDir+segment.FileName(4, ".snapshot")))
	const attributesByte, transactionalBit = 22, 4
	flipBit(t, fs, segmentPath(0), 8*(len(batches[0])+attributesByte)+transactionalBit)

	h = mustStart(t, fs, testConfig())
	l := h.log(t)
	if l.SetHighWatermark(4); l.Dir().IsOffline() || l.LastStableOffset() != 4 {
		t.Errorf("the last stable offset is %d\n%s", l.LastStableOffset(), h.logged)
	}
	need(t, h.stop(false))
}

func TestFlippedBitInAnIndexHidesNoAbortedTransaction(t *testing.T) {
	testkit.WithoutRace(t, manyStarts)
	s := newSlipScene(t, 1<<20, true)
	path := slipDir + segment.FileName(0, ".index")
	for bit := range 8 * len(contentOf(s.mem, path)) {
		fs := s.copy()
		flipBit(t, fs, path, bit)
		h := mustStart(t, fs, testConfig())
		for aborted := int64(30); aborted > 0; aborted -= 6 {
			in := ReadInput{StartOffset: aborted - 1, MaxBytes: len(slices.Concat(slipBatches()[aborted-1 : aborted+1]...)), UpperBound: 36, IncludeAborted: true}
			got, err := h.log(t).Read(in)
			need(t, err)
			got.Release()
			if !slices.ContainsFunc(got.Aborted, func(a wire.AbortedTransaction) bool { return a.FirstOffset == aborted }) {
				t.Fatalf("bit %d: offset %d is served with the aborted transactions %v", bit, aborted, got.Aborted)
			}
		}
		need(t, h.stop(false))
	}
}

// The CRC does not cover the base offset, and reads do not verify a segment that this process has written.
func TestTheCleanerCopiesNoBatchWhoseOffsetIsDamaged(t *testing.T) {
	h, mem, j := mustFill(t, 20)
	h.m.CleanNow()
	need(t, j.fill(20))
	closed := j.l.Segments()
	closed = closed[:len(closed)-1]
	need(t, h.stop(true))
	for _, seg := range closed {
		path := segmentPath(seg.BaseOffset)
		content := contentOf(mem, path)
		lastAt := len(content)
		for b, err := range record.Batches(content) {
			need(t, err)
			lastAt = len(content) - len(b)
		}
		fs := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
		flipBit(t, fs, path, 8*(lastAt+1))
		damaged := contentOf(fs, path)
		h := mustStart(t, fs, compactConfig())
		h.log(t).SetHighWatermark(h.log(t).LogEndOffset())
		h.m.CleanNow()
		if !bytes.Equal(contentOf(fs, path), damaged) {
			t.Errorf("the cleaner has rewritten the damaged segment %d", seg.BaseOffset)
		}
		need(t, h.stop(false))
	}
}
