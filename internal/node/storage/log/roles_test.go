package log

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// fullDisk refuses new files while a log has any bytes, as XFS does.
type fullDisk struct {
	mem  *vfs.Mem
	full atomic.Bool
}

func (d *fullDisk) fs() vfs.FS {
	return errfs.Wrap(d.mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if _, err := d.mem.Stat(op.Path); d.full.Load() && op.MayCreate && err != nil && d.logBytes() > 0 {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}})
}

func (d *fullDisk) logBytes() (sum int64) {
	names, _ := d.mem.List("/data/t-0")
	for _, name := range names {
		if info, err := d.mem.Stat("/data/t-0/" + name); err == nil && strings.Contains(name, ".log") {
			sum += info.Size()
		}
	}
	return sum
}

func TestActiveSegmentBelowTheLogStartIsDeleted(t *testing.T) {
	for _, full := range []bool{false, true} {
		t.Run(fmt.Sprint("full disk: ", full), func(t *testing.T) {
			disk := &fullDisk{mem: vfs.NewMem()}
			h := mustStart(t, disk.fs(), testConfig())
			h.quiet()
			l := h.log(t)
			for _, b := range committed[:3] {
				_, err := l.AppendAsFollower(b, 9)
				need(t, err)
			}
			l.SetHighWatermark(6)
			need(t, l.Flush(), h.m.Checkpoint())
			disk.full.Store(full)
			need(t, l.IncrementLogStartOffset(6))
			h.m.FreeSpace(h.dir.ID)
			h.m.dirs[0].tick(day0)
			if left := disk.logBytes(); left != 0 || l.LogStartOffset() != 6 || l.LogEndOffset() != 6 {
				t.Fatalf("%d bytes are left, and the log has the offsets %d to %d", left, l.LogStartOffset(), l.LogEndOffset())
			}
			if l.LatestEpoch() != 1 || len(l.Producers().All()) != 1 {
				t.Errorf("the log has epoch %d and the producers %+v", l.LatestEpoch(), l.Producers().All())
			}
			_, err := l.AppendAsFollower(committed[3], 9)
			need(t, err, l.Flush())
			left := disk.mem.CrashClone(vfs.CrashOptions{})
			_ = h.stop(false)
			h = mustStart(t, left, testConfig())
			defer h.stop(false)
			if l = h.log(t); l.LogEndOffset() != 8 || h.m.LostRecords().Any() {
				t.Errorf("after a power cut the log ends at %d, and its losses are %+v", l.LogEndOffset(), h.m.LostRecords())
			}
		})
	}
}

// A follower ends at its leader's log start. Only its own records are in the way of its new segment.
func TestRestartAtTheLogEndMakesItsOwnRoom(t *testing.T) {
	disk := &fullDisk{mem: vfs.NewMem()}
	h := mustStart(t, disk.fs(), testConfig())
	defer h.stop(false)
	h.quiet()
	l := h.log(t)
	_, err := appendValues(l, day0, "a", "b")
	need(t, err)
	disk.full.Store(true)
	if err := l.TruncateFullyAndStartAt(2); err != nil || disk.logBytes() != 0 || l.LogStartOffset() != 2 {
		t.Errorf("%d bytes are left, and the log starts at %d: %v", disk.logBytes(), l.LogStartOffset(), err)
	}
}

func TestShortageSaysWhatIsShort(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), testConfig())
	defer h.stop(false)
	for cause, want := range map[syscall.Errno]string{syscall.ENOSPC: "more space:", syscall.EMFILE: "more descriptors or memory:"} {
		if got := h.m.dirs[0].storage(cause, "create").Error(); !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}
