package log

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// servedOffsets reads all batches of a log with read_committed, and fails unless they are those of slipBatches.
func servedOffsets(t *testing.T, l *Log) (offsets []int64) {
	t.Helper()
	right := slipBatches()
	for from := l.LogStartOffset(); from < min(l.LogEndOffset(), int64(len(right))); {
		got, err := l.Read(ReadInput{StartOffset: from, MaxBytes: 1, UpperBound: l.LogEndOffset(), MinOneBatch: true, IncludeAborted: true})
		need(t, err)
		if got.SizeBytes == 0 {
			break
		}
		b := make(record.Batch, got.SizeBytes)
		_, err = got.Records.File.ReadAt(b, got.Records.Pos)
		got.Release()
		if err != nil || !bytes.Equal(b, right[b.BaseOffset()]) {
			t.Fatalf("offset %d is served wrongly: %v", b.BaseOffset(), err)
		}
		offsets = append(offsets, b.BaseOffset())
		from = b.NextOffset()
	}
	return offsets
}

func offsetsWithout(from, end int64) (offsets []int64) {
	for offset := range int64(len(slipBatches())) {
		if offset < from || offset >= end {
			offsets = append(offsets, offset)
		}
	}
	return offsets
}

// acceptAll accepts what a log lacks, which must be one range. Then all other records are served, and the log is whole,
// also after a power cut.
func acceptAll(t *testing.T, fs *vfs.Mem, h *host, from, end int64) {
	t.Helper()
	l := h.log(t)
	l.SetHighWatermark(l.LogEndOffset())
	h.m.ForgetLostRecords()
	lacks, err := l.Lacks()
	if err != nil || len(lacks) != 1 || lacks[0].From != from || lacks[0].End < end || lacks[0].End > end && end < 36 {
		t.Fatalf("the log lacks %+v, want [%d, %d): %v\n%s", lacks, from, end, err, h.logged)
	}
	need(t, l.AcceptLoss(lacks))
	again := mustStart(t, fs.CrashClone(vfs.CrashOptions{}), testConfig())
	for _, h := range []*host{h, again} {
		l := h.log(t)
		if d := cmp.Diff(offsetsWithout(from, end), servedOffsets(t, l)); d != "" {
			t.Fatalf("served offsets: %s\n%s", d, h.logged)
		}
		left, err := l.Lacks()
		need(t, err, l.CheckWhole())
		if len(left) > 0 || h.m.LostRecords().Any() || l.LogEndOffset() < 36 {
			t.Fatalf("the log ends at %d, and lacks %v\n%s", l.LogEndOffset(), left, h.logged)
		}
		fresh, err := (compacted{l}).CreateCleaned(l.segs.View()[:1]) // a compaction may begin
		need(t, err)
		need(t, fresh.Remove(), h.stop(false))
	}
}

func TestAnAcceptedGapCostsNoOtherRecord(t *testing.T) {
	s := newSlipScene(t, 600, true)
	for i, base := range s.bases[:len(s.bases)-1] {
		t.Run(fmt.Sprint("segment ", base), func(t *testing.T) {
			fs := s.copy()
			need(t, fs.Remove(segmentPath(base)), fs.SyncDir(slipDir))
			acceptAll(t, fs, mustStart(t, fs, testConfig()), base, s.bases[i+1])
		})
	}
}

// startWithDamage flips a bit of the batch at offset, and returns a node that has found it.
func (s slipScene) startWithDamage(t *testing.T, offset int64, bit int) (*vfs.Mem, *host) {
	at, found := slices.BinarySearch(s.bases, offset)
	if !found {
		at--
	}
	fs := s.copy()
	flipBit(t, fs, segmentPath(s.bases[at]), 8*len(slices.Concat(slipBatches()[s.bases[at]:offset]...))+bit)
	h := mustStart(t, fs, testConfig())
	if _, err := readAll(h.log(t), 0, h.log(t).LogEndOffset()); err == nil {
		t.Fatal("all was read")
	}
	return fs, h
}

func TestAnAcceptedDamagedBatchCostsNoOtherRecord(t *testing.T) {
	s := newSlipScene(t, 600, true)
	last := s.bases[len(s.bases)-1]
	for _, offset := range []int64{0, s.bases[1] + 1, s.bases[2] - 1, s.bases[2], last, 35} {
		for _, bit := range []int{7*8 + 1, 6 * 8, 65 * 8} { // twice in the base offset, and in the record
			if offset >= last && bit < 65*8 && (offset != 35 || bit != 6*8) {
				continue // a start cuts the active segment where its offsets are out of order
			}
			t.Run(fmt.Sprintf("bit %d at offset %d", bit, offset), func(t *testing.T) {
				fs, h := s.startWithDamage(t, offset, bit)
				acceptAll(t, fs, h, offset, offset+1)
				if len(bytesAside(t, fs, "/data")) == 0 {
					t.Error("the damaged file was not kept")
				}
			})
		}
	}
}

func TestOnlyWhatIsAcceptedAndLackedIsGivenUp(t *testing.T) {
	s := newSlipScene(t, 600, true)
	from, end := s.bases[1], s.bases[3]
	need(t, s.mem.Remove(segmentPath(s.bases[1])), s.mem.Remove(segmentPath(s.bases[2])))
	h := mustStart(t, s.mem, testConfig())
	defer h.stop(false)
	l := h.log(t)
	l.SetHighWatermark(l.LogEndOffset())
	need(t, l.AcceptLoss([]lossreport.Range{{From: 0, End: s.bases[2]}, {From: end, End: math.MaxInt64}}))
	lacks, err := l.Lacks()
	need(t, err)
	if len(lacks) != 1 || lacks[0].From != s.bases[2] || lacks[0].End != end {
		t.Errorf("the log lacks %v", lacks)
	}
	if l.MayHold(lossreport.Range{From: from, End: end}, lacks) || !l.MayHold(lossreport.Range{From: from - 1, End: end}, lacks) {
		t.Error("the log does not say which records it has")
	}
	if records, err := readAll(l, 0, 36); err != nil || int64(len(records)) != 36-(end-from) {
		t.Errorf("%d records are left: %v", len(records), err)
	}
}

func TestAnAcceptedSegmentFromBeforeACompactionIsServed(t *testing.T) {
	h, mem, j := mustFill(t, 20)
	before := contentOf(mem, segmentPath(0))
	h.m.CleanNow()
	need(t, h.stop(true))
	replaceFile(t, mem, segmentPath(0), before)
	for _, accepts := range []bool{true, false} {
		h := mustStart(t, mem, compactConfig())
		l := h.log(t)
		lacks, err := l.Lacks()
		if err != nil || accepts != (len(lacks) == 1 && lacks[0].Kind == lossreport.Outdated) {
			t.Fatalf("the log lacks %+v: %v", lacks, err)
		}
		need(t, l.AcceptLoss(lacks), l.CheckWhole())
		_, err = readAll(l, 0, j.end())
		need(t, err, h.stop(true))
	}
}
