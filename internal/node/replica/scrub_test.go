package replica

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// newScrubRig has an only replica with four closed segments of one record, and returns the size of each.
func newScrubRig(t *testing.T, fs vfs.FS, interval time.Duration) (r *rig, segmentBytes int64) {
	r = newRig(t, fs)
	r.opts.Config.ScrubIntervalMs = interval.Milliseconds()
	r.onGap = func(*log.Log) { t.Error("the log has got a gap") }
	cfg := config.DefaultTopicConfig()
	cfg.SegmentBytes = 1024
	r.cfg["t"] = cfg
	r.start().topic("t", topicID(1), 1, 0)
	t.Cleanup(func() { r.stop(false) })
	for range 5 {
		batch := batchOf(t, time.Now().UnixMilli(), strings.Repeat("x", 900))
		segmentBytes = int64(len(batch))
		r.mustProduce(-1, first, batch)
	}
	return r, segmentBytes
}

// scrubOnce lets the virtual time of a pass go by.
func (r *rig) scrubOnce() (intactBytes, damaged, unreadable int64) {
	time.Sleep(scrubRest + time.Minute)
	return r.m.Scrubbed()
}

func (r *rig) spoil(base int64) {
	f, err := r.fs.OpenReadWrite("/data/t-0/"+segment.FileName(base, segment.LogSuffix), false)
	if err != nil {
		r.t.Fatal(err)
	}
	defer f.Close()
	f.WriteAt([]byte{'y'}, 500)
}

// serves reports whether a fetch on a connection gets records.
func (r *rig) serves(conn uint64, offset int64) bool {
	in := consumerFetch(0, fetchPart(first, offset))
	in.Client.Conn = conn
	res := r.fetchAll(in)[0]
	defer res.Records.Release()
	return res.Records.SizeBytes() > 0
}

func TestScrubGoesOnWhereItWas(t *testing.T) {
	const atRest = `{"began_ms":946684800000,"log":"","offset":0,"end":0}` // virtual time begins then
	for position, segments := range map[string]int64{
		`{"began_ms":946684800000,"log":"t-0","offset":1,"end":3}`: 2,
		`{"began_ms":946684800000,"log":"gone-0"}`:                 4,
		`{"began_ms":1}`:             4,
		`{"began_ms":9946684800000}`: 4,
		`rubbish`:                    4,
		atRest:                       0,
	} {
		synctest.Test(t, func(t *testing.T) {
			r, segmentBytes := newScrubRig(t, vfs.NewMem(), time.Hour)
			checkpoint.WriteFile(r.fs, "/data/"+scrubFile, []byte(position))
			if intactBytes, _, _ := r.scrubOnce(); intactBytes != segments*segmentBytes {
				t.Errorf("from %s it has read %d bytes", position, intactBytes)
			}
			if saved, _ := checkpoint.ReadFile(r.fs, "/data/"+scrubFile, maxScrubFileBytes); segments < 4 && string(saved) != atRest {
				t.Errorf("from %s it has come to %s", position, saved)
			}
		})
	}
}

func TestScrubOnlyReportsDamageOfAnOnlyReplica(t *testing.T) {
	for interval, want := range map[time.Duration]int64{0: 0, time.Hour: 1} {
		synctest.Test(t, func(t *testing.T) {
			r, _ := newScrubRig(t, vfs.NewMem(), interval)
			r.spoil(2)
			if _, damaged, _ := r.scrubOnce(); damaged != want || int64(len(r.m.Unserved())) != want || !r.serves(1, 2) {
				t.Errorf("with the interval %v, it finds %d segments, and reports %v", interval, damaged, r.m.Unserved())
			}
		})
	}
}

func TestScrubTakesNoReadErrorForDamage(t *testing.T) {
	for failures, want := range map[int64]int64{2: 0, 1000: 4} {
		synctest.Test(t, func(t *testing.T) {
			var left atomic.Int64
			r, _ := newScrubRig(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
				if op.Kind == errfs.Read && strings.HasSuffix(op.Path, segment.LogSuffix) && left.Add(-1) >= 0 {
					return &errfs.Fault{Err: syscall.EIO}
				}
				return nil
			}}), time.Hour)
			left.Store(failures)
			_, damaged, unreadable := r.scrubOnce()
			left.Store(0)
			if damaged > 0 || unreadable != want || len(r.m.Unserved()) > 0 || len(r.readAll(first)) != 5 {
				t.Errorf("after %d errors, %d segments count as damaged and %d as unreadable", failures, damaged, unreadable)
			}
		})
	}
}

func TestScrubSpreadsAPassOverItsInterval(t *testing.T) {
	for sizeBytes, want := range map[int64]int64{1 << 20: 256 << 10, 1e12: 1_653_439, 1e14: 8 << 20} {
		if got := scrubRate(sizeBytes, config.Defaults().Replica.ScrubIntervalMs); got != want {
			t.Errorf("%d bytes are read at %d a second", sizeBytes, got)
		}
	}
}

func TestOnlyAReaderThatIsStuckAtDamageGetsItReported(t *testing.T) {
	for name, offsets := range map[string][]int64{"repeats": {2, 2, 2}, "jumps": {2, 1 << 60}} {
		synctest.Test(t, func(t *testing.T) {
			r, _ := newScrubRig(t, vfs.NewMem(), 0) // hints are followed even if the passes are off
			r.spoil(2)
			for conn := range uint64(10) {
				r.serves(conn, 2) // many readers of one offset
				r.serves(100, 1)  // one that repeats an intact batch
			}
			time.Sleep(time.Second)
			if found := r.m.Unserved(); len(found) > 0 {
				t.Fatal(found)
			}
			for _, offset := range offsets {
				r.serves(100, offset)
			}
			time.Sleep(time.Second)
			if len(r.m.Unserved()) != 1 {
				t.Errorf("a reader %s, and the damage is not found", name)
			}
		})
	}
}

func TestPassesAndHintsShareOneRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, segmentBytes := newScrubRig(t, vfs.NewMem(), time.Millisecond)
		beforeBytes, _, _ := r.m.Scrubbed()
		p := r.m.table.Load().get("t", 0)
		for range maxSuspicions {
			p.suspect(1, segmentBytes)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		afterBytes, _, _ := r.m.Scrubbed()
		steps := (afterBytes - beforeBytes) / segmentBytes
		hints := int64(maxSuspicions - len(r.m.scrubHints[r.set.Dirs[0]]))
		if steps == 0 || hints == 0 || steps+hints > maxScrubBytesPerSecond/minCheckBytes+1 {
			t.Errorf("one second had %d steps of a pass and %d hints", steps, hints)
		}
	})
}
