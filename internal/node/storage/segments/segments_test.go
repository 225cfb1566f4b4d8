package segments_test

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const dir = "/log"

func open(fsys vfs.FS, from segments.Start) (*segments.List, segments.Opened, error) {
	if err := fsys.MkdirAll(dir); err != nil {
		return nil, segments.Opened{}, err
	}
	cache, directory := filecache.New(fsys, 0), segment.NewDirectory(dir)
	l, opened, err := segments.Open(func() segment.Options {
		return segment.Options{Cache: cache, Directory: directory, Logger: slog.New(slog.DiscardHandler), IndexIntervalBytes: 100, IndexBytes: 1000}
	}, from)
	if err == nil {
		err = l.Settle()
	}
	return l, opened, err
}

func batchAt(t testing.TB, offset int64) segments.Set {
	t.Helper()
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset})
	b.Append(offset, nil, []byte("value"))
	out, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return segments.Set{Bytes: out, First: offset, Last: offset, MaxTimestampMs: offset}
}

// fill appends the offsets [from, to), three to a segment.
func fill(t testing.TB, l *segments.List, from, to int64) {
	t.Helper()
	for at := from; at < to; at++ {
		if at%3 == 0 {
			if _, err := l.Roll(at); err != nil {
				t.Fatal(err)
			}
		}
		set := batchAt(t, at)
		if err := l.Append(&set); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Sync(l.TakeUnsynced()); err != nil {
		t.Fatal(err)
	}
}

// offsets returns the offsets of the records in the log.
func offsets(l *segments.List) (string, error) {
	var out []int64
	err := l.Walk(0, func(b record.Batch, _ *segment.Segment) error { out = append(out, b.BaseOffset()); return nil })
	return fmt.Sprint(out), err
}

// TestKilledWhileTruncating kills the process after every file operation of a truncation.
// What it leaves must be the beginning of the old log without a hole, although everything
// lies below the recovery point, where holes are not looked for.
func TestKilledWhileTruncating(t *testing.T) {
	mem := vfs.NewMem()
	l, _, err := open(mem, segments.Start{})
	if err != nil {
		t.Fatal(err)
	}
	fill(t, l, 0, 12)
	l.Close()
	err = errfs.EachCrash(mem, func(fsys vfs.FS, acked func()) error {
		l, opened, err := open(fsys, segments.Start{Clean: true})
		if err != nil || opened.End != 12 {
			return fmt.Errorf("the log ends at %d: %w", opened.End, err)
		}
		if _, _, err := l.TruncateTo(1); err != nil {
			return err
		}
		if err := l.Sync(l.TakeUnsynced()); err != nil {
			return err
		}
		acked()
		return nil
	}, func(c errfs.Crash) {
		if c.Percent < 100 && c.Acked == 0 {
			return // a power cut may undo some renames; the owner has not promised anything yet
		}
		l, opened, err := open(c.Left, segments.Start{RecoveryPoint: 12, HolesFrom: 12})
		if err != nil {
			t.Fatal(err)
		}
		got, err := offsets(l)
		if err != nil {
			t.Fatal(err)
		}
		if want := fmt.Sprint(first(opened.End)); got != want || c.Acked > 0 && opened.End != 1 {
			t.Fatalf("after %s %s the log holds %s and ends at %d", c.After.Kind, c.After.Path, got, opened.End)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func first(n int64) []int64 {
	out := make([]int64, n)
	for i := range out {
		out[i] = int64(i)
	}
	return out
}

// TestReadGoesOnWhenSegmentsAreDropped: the segment that a reader has found is deleted
// before it reads. Read calls it again with the new list. An error that has nothing to do
// with that is returned at once.
func TestReadGoesOnWhenSegmentsAreDropped(t *testing.T) {
	l, _, err := open(vfs.NewMem(), segments.Start{})
	if err != nil {
		t.Fatal(err)
	}
	fill(t, l, 0, 9)
	var seen []int64
	err = l.Read(func(v segments.View) error {
		seen = append(seen, v[0].BaseOffset())
		if len(seen) == 1 {
			gone, err := l.DropOldest(2)
			if err != nil {
				return err
			}
			for _, s := range gone {
				if err := s.Remove(); err != nil {
					return err
				}
			}
		}
		_, err := v.Read(&segments.Request{Offset: 1, Upper: 9, MaxBytes: 1, MinOneBatch: true})
		return err
	})
	if err != nil || fmt.Sprint(seen) != "[0 6]" {
		t.Errorf("lists beginning at %v, %v", seen, err)
	}
	if err := l.Read(func(segments.View) error { return fs.ErrNotExist }); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file that is missing for another reason: %v", err)
	}
}

// TestLogThatEndsBelowItsStart: the segments were lost, so an empty log begins at the log
// start of the checkpoint.
func TestLogThatEndsBelowItsStart(t *testing.T) {
	mem := vfs.NewMem()
	l, _, err := open(mem, segments.Start{})
	if err != nil {
		t.Fatal(err)
	}
	fill(t, l, 0, 5)
	l.Close()
	l, opened, err := open(mem, segments.Start{Offset: 20, RecoveryPoint: 30})
	if err != nil || !opened.Lost || opened.End != 20 || l.View()[0].BaseOffset() != 20 || len(l.View()) != 1 {
		t.Fatalf("%+v, %d segments, %v", opened, len(l.View()), err)
	}
	names, err := mem.List(dir)
	if err != nil || len(names) != 1 {
		t.Errorf("files that are left: %v, %v", names, err)
	}
}
