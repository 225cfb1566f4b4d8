package log

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// replacement is a compaction that replaces old segments by new ones, with the files and
// in the order of Apache Kafka (UnifiedLog.replaceSegments).
type replacement struct {
	fs  vfs.FS
	dir string
	// old are the base offsets of the replaced segments. fresh has the offsets in each
	// new segment.
	old   []int64
	fresh map[int64][]int64
}

var segmentFiles = []string{segment.LogSuffix, segment.IndexSuffix, segment.TimeIndexSuffix}

func (r *replacement) write() error {
	for _, base := range slices.Sorted(maps.Keys(r.fresh)) {
		for _, kind := range segmentFiles {
			f, err := r.fs.Create(r.dir + "/" + segment.FileName(base, kind+segment.CleanedSuffix))
			if err != nil {
				return err
			}
			if kind == segment.LogSuffix {
				var set []byte
				for _, o := range r.fresh[base] {
					set = append(set, batchAt(o, "value")...)
				}
				if _, err := f.WriteAt(set, 0); err != nil {
					return err
				}
			}
			if err := f.Sync(); err != nil {
				return err
			}
		}
	}
	return r.fs.SyncDir(r.dir)
}

// rename changes the suffix of the files of some segments, in the given order.
func (r *replacement) rename(bases []int64, from, to string) error {
	for _, base := range bases {
		for _, kind := range segmentFiles {
			name := r.dir + "/" + segment.FileName(base, kind)
			if _, err := r.fs.Stat(name + from); err != nil {
				continue // not every segment has indexes
			}
			if err := r.fs.Rename(name+from, name+to); err != nil {
				return err
			}
		}
	}
	return r.fs.SyncDir(r.dir)
}

func (r *replacement) run(decided func()) error {
	bases := slices.Sorted(maps.Keys(r.fresh))
	downwards := slices.Clone(bases)
	slices.Reverse(downwards)
	if err := r.write(); err != nil {
		return err
	}
	if err := r.rename(downwards, segment.CleanedSuffix, segment.SwapSuffix); err != nil {
		return err
	}
	decided()
	if err := r.rename(r.old, "", segment.DeletedSuffix); err != nil {
		return err
	}
	return r.rename(bases, segment.SwapSuffix, "")
}

// heldOffsets reads from every offset in turn, and returns the offsets of the records
// that it finds.
func heldOffsets(l *Log) (out []int64, err error) {
	for from := range l.LogEndOffset() {
		r, err := l.Read(ReadInput{StartOffset: from, MaxBytes: 1, UpperBound: l.LogEndOffset(), MinOneBatch: true})
		if err != nil {
			return nil, err
		}
		if r.SizeBytes == 0 {
			continue
		}
		b := make(record.Batch, r.SizeBytes)
		_, err = r.Records.File.ReadAt(b, r.Records.Pos)
		r.Release()
		if err != nil {
			return nil, err
		}
		if at := b.BaseOffset(); !slices.Contains(out, at) {
			out = append(out, at)
		}
	}
	return out, nil
}

// TestInterruptedSwap cuts the power after every operation of a compaction, and again
// after every operation of the start that follows. The log must have either the old
// records or the new ones, never both, and the new ones once the replacement was decided.
func TestInterruptedSwap(t *testing.T) {
	testkit.WithoutRace(t, manyStarts)
	const before, after = "[0 1 2 3 4 5 6 7 8 9 10]", "[2 5 8 9 10]"
	cfg := testConfig()
	cfg.SegmentBytes = 3 * len(batchAt(0, "value"))
	for name, fresh := range map[string]map[int64][]int64{
		"three into one": {0: {2, 5, 8}},
		"three into two": {0: {2}, 5: {5, 8}},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			h := mustStart(t, mem, cfg)
			h.quiet()
			l := h.log(t)
			for o := range int64(11) {
				if _, err := l.AppendAsFollower(batchAt(o, "value"), 0); err != nil {
					t.Fatal(err)
				}
			}
			if err := l.Flush(); err != nil {
				t.Fatal(err)
			}
			if err := h.m.Checkpoint(); err != nil {
				t.Fatal(err)
			}
			if err := h.stop(false); err != nil {
				t.Fatal(err)
			}
			check := func(left vfs.FS, decided bool) error {
				h, err := start(left, cfg)
				if err != nil {
					return err
				}
				defer func() { _ = h.stop(false) }()
				offsets, err := heldOffsets(h.log(t))
				if got := fmt.Sprint(offsets); err == nil && got != after && (decided || got != before) {
					err = fmt.Errorf("the log holds %s", got)
				}
				return err
			}
			err := errfs.EachCrash(mem, func(fs vfs.FS, decided func()) error {
				return (&replacement{fs: fs, dir: l.Path(), old: []int64{0, 3, 6}, fresh: fresh}).run(decided)
			}, func(c errfs.Crash) {
				if c.Percent < 100 || c.After.Kind != errfs.Rename { // try the second power cut only for some of the states
					if err := check(c.Left, c.Acked > 0); err != nil {
						t.Fatalf("after %s %s (keeping %d%%, seed %d): %v", c.After.Kind, c.After.Path, c.Percent, c.Seed, err)
					}
					return
				}
				err := errfs.EachCrash(c.Left, func(fs vfs.FS, _ func()) error {
					return check(fs, c.Acked > 0)
				}, func(again errfs.Crash) {
					if err := check(again.Left, c.Acked > 0); err != nil {
						t.Fatalf("after %s %s (keeping %d%%, seed %d), then %s %s of the start (keeping %d%%, seed %d): %v", c.After.Kind, c.After.Path,
							c.Percent, c.Seed, again.After.Kind, again.After.Path, again.Percent, again.Seed, err)
					}
				})
				if err != nil {
					t.Fatalf("after %s %s (keeping %d%%, seed %d): %v", c.After.Kind, c.After.Path, c.Percent, c.Seed, err)
				}
			})
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}
