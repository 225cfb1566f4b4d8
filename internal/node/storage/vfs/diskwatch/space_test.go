package diskwatch

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

const mib = 1 << 20

// smallDisk counts reserved space, which vfs.Mem does not, and stores nothing of what is written.
type smallDisk struct {
	vfs.FS
	total, others int64
	quota         int64 // refuses like a full disk, but Usage does not show it
	taken         map[string]int64
	cannotReserve bool
	asked         int
}

func (s *smallDisk) used() int64 {
	used := s.others
	for _, n := range s.taken {
		used += n
	}
	return used
}

func (s *smallDisk) Usage(string) (total, free int64, err error) {
	s.asked++
	return s.total, s.total - s.used(), nil
}

func (s *smallDisk) Create(name string) (vfs.File, error) {
	delete(s.taken, name)
	f, err := s.FS.Create(name)
	return smallFile{f, s}, err
}

func (s *smallDisk) Remove(name string) error {
	delete(s.taken, name)
	return s.FS.Remove(name)
}

type smallFile struct {
	vfs.File
	disk *smallDisk
}

func (f smallFile) take(to int64) error {
	s := f.disk
	if s.used()-s.taken[f.Name()]+to > min(s.total, s.quota) {
		return syscall.ENOSPC
	}
	s.taken[f.Name()] = to
	return nil
}

func (f smallFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.take(off + int64(len(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f smallFile) Reserve(_, to int64) error {
	if f.disk.cannotReserve {
		return errors.ErrUnsupported
	}
	return f.take(to)
}

// small returns a watched disk of 1000 MiB with the default limit, and a reserve of 20 MiB. Nothing looks at it
// but the test.
func small(t *testing.T) (*FS, *smallDisk) {
	t.Helper()
	disk := &smallDisk{FS: vfs.NewMem(), total: 1000 * mib, quota: 1000 * mib, taken: map[string]int64{}}
	if err := disk.MkdirAll("/d"); err != nil {
		t.Fatal(err)
	}
	return start(disk), disk
}

func start(disk *smallDisk) *FS {
	f := New(disk, []string{"/d"}, slog.New(slog.DiscardHandler))
	f.MakeRoom()
	f.KeepReserve("/d", 20*mib)
	f.KeepFree("/d", -1)
	return f
}

func (s *smallDisk) wantReserve(t *testing.T, sizeBytes int64) {
	t.Helper()
	if got := s.taken["/d/"+reserveFile]; got != sizeBytes {
		t.Fatalf("the reserve has %d bytes, want %d", got, sizeBytes)
	}
}

func wantRefused(t *testing.T, f *FS, refused bool) {
	t.Helper()
	if err := f.Admit("/d"); vfs.IsFull(err) != refused || f.Short("/d") != refused || (f.Disks()[0].Err() != nil) != refused {
		t.Fatalf("Admit says %v and the disk %v; want refused: %v", err, f.Disks()[0].Err(), refused)
	}
}

// TestRecordsStopAtTheLimit: however fast they come, and without a question to the disk for each.
func TestRecordsStopAtTheLimit(t *testing.T) {
	f, disk := small(t)
	log, batch, batches := create(t, f, "/d/log"), make([]byte, 64<<10), 0
	for ; f.Admit("/d") == nil; batches++ {
		if _, err := log.WriteAt(batch, int64(batches*len(batch))); err != nil {
			t.Fatal(err)
		}
	}
	// The reserve has not been made yet, and its space was left too.
	if free := disk.total - disk.used(); free != 30*mib-int64(len(batch)) || disk.asked > 50 {
		t.Fatalf("%d bytes are left after %d batches and %d questions", free, batches, disk.asked)
	}
	f.Disks()[0].look()
	disk.wantReserve(t, 20*mib)
	disk.others = -mib
	wantRefused(t, f, true) // not enough to go on for a while
	disk.others = -5 * mib
	wantRefused(t, f, false)
	f.KeepFree("/d", 1<<63-1)
	wantRefused(t, f, true)
	f.KeepFree("/d", 0)
	wantRefused(t, f, false)
}

// TestTheReserveIsNotForRecords: the first refused write frees it, and records wait until it is back.
func TestTheReserveIsNotForRecords(t *testing.T) {
	for name, limit := range map[string]int64{"the disk": 1000 * mib, "a quota": 500 * mib} {
		t.Run(name, func(t *testing.T) {
			f, disk := small(t)
			d, metadata := f.Disks()[0], create(t, f, "/d/metadata")
			d.look()
			disk.wantReserve(t, 20*mib)
			disk.quota, disk.others = limit, limit-20*mib
			for _, want := range []error{syscall.ENOSPC, nil} {
				if _, err := metadata.WriteAt([]byte("x"), 0); !errors.Is(err, want) {
					t.Fatalf("a write: %v, want %v", err, want)
				}
			}
			d.look()
			disk.wantReserve(t, 0)
			wantRefused(t, f, true)
			disk.others -= 30 * mib
			d.look()
			disk.wantReserve(t, 20*mib)
			wantRefused(t, f, false)
		})
	}
}

func TestOnlyAStartWithoutSpaceFreesTheReserve(t *testing.T) {
	f, disk := small(t)
	f.Disks()[0].look()
	wantRefused(t, start(disk), false)
	disk.wantReserve(t, 20*mib)
	disk.others = 980 * mib
	wantRefused(t, start(disk), true)
	disk.wantReserve(t, 0)
}

func TestTheReserveComesBackWhenItWasRemoved(t *testing.T) {
	f, disk := small(t)
	f.Disks()[0].look()
	if err := disk.Remove("/d/" + reserveFile); err != nil {
		t.Fatal(err)
	}
	f.Disks()[0].look()
	disk.wantReserve(t, 20*mib)
	New(disk, []string{"/d"}, slog.New(slog.DiscardHandler)).KeepReserve("/d", 0)
	disk.wantReserve(t, 0)
}

// TestNoReserveIsWritten: where space cannot be allocated, the file would cost its size in writes.
func TestNoReserveIsWritten(t *testing.T) {
	f, disk := small(t)
	disk.cannotReserve = true
	f.Disks()[0].look()
	if names, err := disk.List("/d"); err != nil || len(names) > 0 {
		t.Errorf("the directory has %v, %v", names, err)
	}
	disk.others = 985 * mib
	wantRefused(t, f, false)
}
