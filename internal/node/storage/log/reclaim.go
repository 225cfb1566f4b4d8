package log

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

const (
	// reclaimStep is how much of a removed file is freed at once. It is a multiple of the largest piece of the
	// page cache: the kernel zeroes the rest of a piece that it cuts, and a socket may still be sending that.
	reclaimStep = 16 << 20
	// maxReclaimed is how many removed files may stay open. Further ones are freed whole.
	maxReclaimed = 256
	// maxReclaimPause bounds the pause after a step that had to wait for the disk itself.
	maxReclaimPause = 20 * time.Millisecond
)

// reclaimer gives the space of large files back in small steps.
//
// A file system that is mounted with discard tells the disk of all blocks of a removed file at once, and
// every fsync waits behind that, for up to a second a gigabyte. So the reclaimer opens a file before it is
// removed, and then shortens it step by step. After a crash the file system frees the rest.
type reclaimer struct {
	d *dataDir

	// appended counts the bytes that the data directory has got since the last step.
	appended atomic.Int64
	running  atomic.Bool // changing it takes mu
	worker   sync.WaitGroup

	mu       sync.Mutex
	files    []removedFile // the first is being shortened
	rushed   int           // so many of them are freed whole
	finished bool
}

// removedFile is a file that only our descriptor may keep on the disk.
type removedFile struct {
	f vfs.File
	// dir has had the file's name, or that of its partition directory.
	dir string
}

func (r *reclaimer) noteAppended(sizeBytes int64) {
	if r.running.Load() {
		r.appended.Add(sizeBytes)
	}
}

// removeSegment removes the files of a segment that has left its log.
func (r *reclaimer) removeSegment(s *segment.Segment) error {
	path := s.LogPath()
	f := r.openIfLarge(path, 0)
	err := s.Remove()
	if f != nil {
		r.add(removedFile{f, filepath.Dir(path)})
	}
	return err
}

// removeTree removes the directory of a deleted partition.
func (r *reclaimer) removeTree(path string) error {
	names, _ := r.d.m.o.FS.List(path) // RemoveAll reports what is wrong
	var large []vfs.File
	for _, name := range names {
		if !strings.Contains(name, segment.LogSuffix) {
			continue
		}
		if f := r.openIfLarge(filepath.Join(path, name), len(large)); f != nil {
			large = append(large, f)
		}
	}
	err := r.d.m.o.FS.RemoveAll(path)
	if err != nil && len(large) > 0 { // the open files may be in the way, or have the last descriptors
		for _, f := range large {
			_ = f.Close() // nothing was written
		}
		return r.d.m.o.FS.RemoveAll(path)
	}
	for _, f := range large {
		r.add(removedFile{f, r.d.dir.Path})
	}
	return err
}

// openIfLarge returns nil for a file that is freed whole. The caller has opened some already.
func (r *reclaimer) openIfLarge(path string, opened int) vfs.File {
	r.mu.Lock()
	full := len(r.files)+opened >= min(maxReclaimed, r.d.m.o.MaxJournaledLogs) // that follows the limit of open files
	r.mu.Unlock()
	if full || r.d.m.o.Admit(r.d.dir.Path) != nil { // a full disk needs the space now
		return nil
	}
	if info, err := r.d.m.o.FS.Stat(path); err != nil || info.Size() <= reclaimStep {
		return nil
	}
	f, err := r.d.m.o.FS.OpenReadWrite(path, false)
	if err != nil {
		return nil
	}
	return f
}

func (r *reclaimer) add(file removedFile) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.finished {
		_ = file.f.Close() // nothing was written
		return
	}
	r.files = append(r.files, file)
	if !r.running.Swap(true) {
		r.appended.Store(0)
		r.worker.Go(r.run)
	}
}

func (r *reclaimer) run() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.files) > 0 {
		file := r.files[0]
		r.mu.Unlock()
		r.shorten(file)
		_ = file.f.Close() // frees the rest, unless somebody else has the file
		r.mu.Lock()
		r.files = r.files[1:]
		r.rushed = max(r.rushed-1, 0)
	}
	r.files = nil
	r.running.Store(false)
}

// shorten frees most of a file. While records arrive, it leaves the disk to them for as long as the last
// step took. A step frees at least twice what has arrived since the last, so producers cannot outrun it.
func (r *reclaimer) shorten(file removedFile) {
	size, err := file.f.Size()
	if err != nil || r.isRushed() || !vfs.Unshared(file.f) {
		return
	}
	// Otherwise a power cut could bring back the name, with a part of the records.
	err = r.d.m.o.FS.SyncDir(file.dir)
	if errors.Is(err, fs.ErrNotExist) || r.d.synced(err, "sync the names in "+file.dir) != nil {
		return
	}
	for size > 0 && !r.isRushed() {
		appended := r.appended.Swap(0)
		size = max(0, size-max(1, 2*appended)) / reclaimStep * reclaimStep
		began := time.Now()
		if file.f.Truncate(size) != nil {
			return
		}
		if appended > 0 || r.appended.Load() > 0 {
			time.Sleep(min(time.Since(began), maxReclaimPause))
		}
	}
}

func (r *reclaimer) isRushed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rushed > 0
}

// hurry has the files that wait now freed whole.
func (r *reclaimer) hurry() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rushed = len(r.files)
}

// finish frees all files, and waits for that.
func (r *reclaimer) finish() {
	r.mu.Lock()
	r.finished = true
	r.rushed = len(r.files)
	r.mu.Unlock()
	r.worker.Wait()
}
