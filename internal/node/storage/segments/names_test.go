package segments_test

import (
	"fmt"
	"sync"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// fullDisk has a log of nine records. While full is set, it has no space for one kind of operation.
type fullDisk struct {
	mem  *vfs.Mem
	list *segments.List
	full bool
}

func newFullDisk(t *testing.T, refuses errfs.Kind) *fullDisk {
	t.Helper()
	d := &fullDisk{mem: vfs.NewMem()}
	fsys := errfs.Wrap(d.mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if d.full && op.Kind == refuses {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}})
	var err error
	if d.list, _, err = open(fsys, segments.Start{}); err != nil {
		t.Fatal(err)
	}
	fill(t, d.list, 0, 9)
	return d
}

// hasAllRecords starts again on the disk.
func (d *fullDisk) hasAllRecords(t *testing.T) {
	t.Helper()
	d.list.Close()
	list, _, err := open(d.mem, segments.Start{})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := offsets(list); err != nil || got != fmt.Sprint(first(9)) {
		t.Errorf("the log holds %s, want 0 to 8: %v", got, err)
	}
}

// A follower that has truncated makes segments with the names of those that went.
func TestLateRemovalSparesANewSegmentOfTheSameName(t *testing.T) {
	d := newFullDisk(t, errfs.Rename)
	d.full = true
	_, gone, err := d.list.TruncateTo(2)
	if err != nil || len(gone) != 2 {
		t.Fatalf("%d segments went: %v", len(gone), err)
	}
	d.full = false
	fill(t, d.list, 2, 9)
	for _, s := range gone { // as the owner does after file.delete.delay.ms
		if err := s.Remove(); err != nil {
			t.Fatal(err)
		}
	}
	d.hasAllRecords(t)
}

func TestUnfinishedCompactionSparesANewSegmentOfTheSameName(t *testing.T) {
	for name, cut := range map[string]func(*segments.List) error{
		"truncate": func(l *segments.List) error { _, _, err := l.TruncateTo(0); return err },
		"restart":  func(l *segments.List) error { return restartTwice(l, 100, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			d := newFullDisk(t, errfs.Remove)
			old := d.list.View()[1:2]
			fresh, err := d.list.CreateCleaned(old)
			if err != nil {
				t.Fatal(err)
			}
			d.full = true
			if _, err := d.list.Replace(&sync.Mutex{}, old, fresh); err != nil {
				t.Fatal(err)
			}
			d.full = false
			if err := cut(d.list); err != nil {
				t.Fatal(err)
			}
			fill(t, d.list, 0, 9)
			if _, err := d.list.CreateCleaned([]*segment.Segment{d.list.View()[0]}); err != nil {
				t.Fatal(err)
			}
			d.hasAllRecords(t)
		})
	}
}

func restartTwice(l *segments.List, at, thenAt int64) error {
	if _, err := l.RestartAt(at); err != nil {
		return err
	}
	_, err := l.RestartAt(thenAt)
	return err
}
