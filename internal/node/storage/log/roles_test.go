package log

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// One follower has a clock that is eight days ahead, or a default that keeps next to nothing.
func TestRetentionOfAFollowerRaisesNoLogStart(t *testing.T) {
	const eightDaysMs = 8 * 24 * 3600 * 1000
	wrong := map[string]func(*config.TopicConfig) (nowMs int64){
		"clock":           func(*config.TopicConfig) int64 { return day0 + eightDaysMs },
		"retention.ms":    func(c *config.TopicConfig) int64 { c.RetentionMs = 1; return day0 + 1000 },
		"retention.bytes": func(c *config.TopicConfig) int64 { c.RetentionBytes = 0; return day0 },
	}
	for name, slip := range wrong {
		for _, noted := range []int64{0, 24} {
			t.Run(fmt.Sprint(name, " with a bucket up to ", noted), func(t *testing.T) {
				d := tieredLog{lineage: committed, noted: noted, end: 36}.on(t, vfs.NewMem())
				defer d.m.Close(false)
				cfg := *d.l.Config()
				nowMs := slip(&cfg)
				d.l.Reconfigure(cfg)
				leads := false
				d.m.o.DecidesRetention = func(*Log) bool { return leads }
				_, err := d.l.DeleteOldSegments(nowMs)
				need(t, err)
				if start, local := d.l.LogStartOffset(), d.l.LocalStartOffset(); start != tieredStart || local != max(noted, tieredStart) {
					t.Fatalf("the follower starts at %d, and its segments at %d", start, local)
				}
				need(t, d.l.IncrementLogStartOffset(30))
				d.l.DeleteBelowStartSoon()
				d.l.home.tick(startDelayMs)
				if first := d.l.Segments()[0].BaseOffset; first != 30 {
					t.Errorf("the follower has its leader's log start 30, and its first segment begins at %d", first)
				}
				leads = true
				_, err = d.l.DeleteOldSegments(nowMs)
				need(t, err)
				if start := d.l.LogStartOffset(); start != 36 {
					t.Errorf("as the leader it starts at %d, want 36", start)
				}
			})
		}
	}
}

func TestCleanerLeavesALogAloneUntilItMayBeCompacted(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), fiveBatches())
	defer h.stop(false)
	copyWithHole(t, h.log(t))
	for _, may := range []bool{false, true} {
		h.m.o.MayCompact = func(*Log) bool { return may }
		if cleaned := h.m.cleaner.CleanNext(); cleaned != may {
			t.Errorf("the log may be compacted: %t, and is: %t", may, cleaned)
		}
	}
}

// fullDisk refuses new files while a log has any records, as XFS does.
type fullDisk struct {
	mem  *vfs.Mem
	full atomic.Bool
}

func (d *fullDisk) fs() vfs.FS {
	return errfs.Wrap(d.mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if _, err := d.mem.Stat(op.Path); d.full.Load() && op.MayCreate && err != nil && d.logBytes() > record.HeaderSize {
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
