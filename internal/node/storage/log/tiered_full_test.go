package log

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// wantNothingAskedOfTheBucket starts an only replica. Its leader stays offline if the log expects offsets of the bucket
// that were never uploaded.
func wantNothingAskedOfTheBucket(t *testing.T, left *vfs.Mem, uploadedEnd int64, when string) {
	t.Helper()
	d, err := startDisksWith(left, func(*Log) {}, "/a", "/b")
	need(t, err)
	defer d.crash()
	d.l.Reconfigure(tieredConfig())
	need(t, d.l.GiveUpGaps())
	start := d.l.LogStartOffset()
	if local := d.l.LocalStartOffset(); local > max(start, uploadedEnd) {
		t.Fatalf("%s: the log expects the offsets from %d to %d in a bucket that ends at %d", when, start, local, uploadedEnd)
	}
}

func TestNoCrashOnAFullDiskLetsDeletedRecordsLookLikeALossOfTheBucket(t *testing.T) {
	const end = 40
	cases := []struct {
		uploadedEnd, deletedEnd int64
		snapshotFits            bool
	}{
		{0, 26, false}, {0, end, false}, {18, 32, false}, {18, end, false}, {36, end, false},
		{0, end, true}, {18, end, true}, {36, end, true},
	}
	for _, c := range cases {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			var full, deleting atomic.Bool
			mem := vfs.NewMem()
			crashAfter := func(op errfs.Op, err error) {
				if !deleting.Load() || !op.Kind.Changes() || err != nil {
					return
				}
				for i, percent := range []int{0, 50, 100} {
					left := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: percent, Seed: uint64(op.Index)<<8 + uint64(i)})
					wantNothingAskedOfTheBucket(t, left, c.uploadedEnd, fmt.Sprintf("%d percent after %s of %s", percent, op.Kind, op.Path))
				}
			}
			isFull := func(path string) bool {
				fits := c.snapshotFits && strings.Contains(path, ".snapshot")
				return full.Load() && !fits
			}
			disk := errfs.Wrap(withoutSpace(mem, isFull), errfs.Hooks{After: crashAfter})
			d := tieredLog{lineage: committed, noted: c.uploadedEnd, end: end}.on(t, disk)
			defer d.crash()
			full.Store(true)
			deleting.Store(true)
			defer deleting.Store(false)
			need(t, d.l.IncrementLogStartOffset(c.deletedEnd))
			_, _ = d.l.DeleteOldSegments(day0)
			if c.uploadedEnd == d.l.SealedEnd() && d.l.SizeBytes() > record.HeaderSize {
				t.Errorf("the only segment still takes %d bytes", d.l.SizeBytes())
			}

			full.Store(false)
			_ = d.l.appendable() // there is room for a new segment before the log start is saved
			need(t, d.l.SaveLogStart(), d.l.appendable())
			_, err := d.l.DeleteOldSegments(day0)
			need(t, err)
			if v := d.l.segs.View(); len(v) > 1 && v[1].BaseOffset() <= c.deletedEnd {
				t.Errorf("the segment at %d is still there", v[0].BaseOffset())
			}
		})
	}
}

func TestTheRoomOfItsSummaryLetsATieredLogFreeAFullDisk(t *testing.T) {
	var full atomic.Bool
	mem := vfs.NewMem()
	disk := withoutSpace(mem, func(string) bool { return full.Load() })
	d := tieredLog{lineage: committed, noted: 18, end: 40}.on(t, disk)
	defer d.crash()
	full.Store(true)
	need(t, d.l.IncrementLogStartOffset(32))
	if deleted, err := d.l.DeleteOldSegments(day0); deleted != 2 || err != nil {
		t.Fatalf("%d segments are deleted: %v", deleted, err)
	}
	wantNothingAskedOfTheBucket(t, mem.CrashClone(vfs.CrashOptions{}), 18, "afterwards")
}

func TestALaterSummaryKeepsExplainingWhatTheBucketNeverHad(t *testing.T) {
	const uploadedEnd = 18
	mem := vfs.NewMem()
	d := tieredLog{lineage: committed, noted: uploadedEnd, end: 40}.on(t, mem)
	defer d.crash()
	need(t, d.l.IncrementLogStartOffset(32))
	_, err := d.l.DeleteOldSegments(day0)
	need(t, err)
	d.l.files.Lock()
	d.l.writeSummary(false)
	d.l.files.Unlock()
	need(t, d.l.segs.SyncNames())
	wantNothingAskedOfTheBucket(t, mem.CrashClone(vfs.CrashOptions{}), uploadedEnd, "after a power cut")
}
