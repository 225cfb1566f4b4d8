package scheduler

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

const (
	// freeWithin is the longest that a removed file keeps its space, however little is appended.
	freeWithin = 5 * time.Minute
	// freeInterval is the time between two steps that keep pace with the appends.
	freeInterval = 20 * time.Millisecond
	// quickFreeBytes is the size of a step that does not wait for appends.
	quickFreeBytes = 16 << 20
	// maxRemovedFiles is how many removed files may stay open. Further ones are freed whole.
	maxRemovedFiles = 256
)

// freeUnitBytes divides each size that a file is cut to. It is the largest piece of the page cache, 2 MiB on most
// machines: the kernel zeroes the rest of a piece that it cuts, and a socket may still be sending that piece.
var freeUnitBytes = 512 * int64(os.Getpagesize())

// freeState has the removed files whose space is not free yet.
//
// A file system that is mounted with discard tells the disk of all blocks of a removed file at once, and every fsync
// waits behind that, for up to a second a gigabyte. So a large file is opened before it is removed, and then shortened
// step by step. After a crash the file system frees the rest.
type freeState struct {
	removed []removedFile // the first is being shortened
	// The first quickFiles of them do not wait for appends, and the first wholeFiles are freed whole.
	quickFiles, wholeFiles int
	removedBytes           int64
	// minBytesPerSecond frees each of the files within freeWithin.
	minBytesPerSecond int64
}

// removedFile is a file that only our descriptor keeps on the disk.
type removedFile struct {
	vfs.File
	sizeBytes int64
	dir       string
}

// Removal describes files that are no longer needed.
type Removal struct {
	// Remove takes a name out of the directory Dir, and so removes the files at Paths. It may be called twice.
	Remove func() error
	Dir    string
	Paths  []string
	// Requested is set if somebody has asked for the removal, and may be waiting for the space.
	Requested bool
}

// Remove removes files now, and frees the space of the large ones in steps.
func (s *Scheduler) Remove(r Removal) error {
	large := s.openLarge(r)
	err := r.Remove()
	if err != nil && len(large) > 0 { // the open files may be in the way, or have the last descriptors
		closeAll(large)
		return r.Remove()
	}
	s.mu.Lock()
	if len(large) == 0 || s.closing {
		s.mu.Unlock()
		closeAll(large)
		return err
	}
	defer s.mu.Unlock()
	if len(s.removed) == 0 {
		s.goroutines++
		go s.freeFiles()
	}
	for _, file := range large {
		s.removed = append(s.removed, file)
		s.removedBytes += file.sizeBytes
	}
	s.minBytesPerSecond = max(s.minBytesPerSecond, s.removedBytes/int64(freeWithin/time.Second))
	if r.Requested || 2*len(s.removed) > s.maxRemovedFiles() {
		s.quickFiles = len(s.removed)
	}
	return nil
}

func (s *Scheduler) maxRemovedFiles() int { return min(maxRemovedFiles, s.o.MaxOpenFiles) }

func closeAll(files []removedFile) {
	for _, file := range files {
		_ = file.Close() // nothing was written
	}
}

// openLarge opens the files that are to be freed in steps.
func (s *Scheduler) openLarge(r Removal) (large []removedFile) {
	s.mu.Lock()
	room := s.maxRemovedFiles() - len(s.removed)
	s.mu.Unlock()
	for _, path := range r.Paths {
		if len(large) >= room || s.o.IsFull() {
			break
		}
		info, err := s.o.FS.Stat(path)
		if err != nil || info.Size() <= 2*freeUnitBytes {
			continue
		}
		if f, err := s.o.FS.OpenReadWrite(path, false); err == nil {
			large = append(large, removedFile{f, info.Size(), r.Dir})
		}
	}
	return large
}

// FreeNow has the files that are removed already freed whole. It is for a disk that is full.
func (s *Scheduler) FreeNow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wholeFiles = len(s.removed)
}

// FreeRest frees the files that Close has left, and does not wait for that. They may be the writes of five minutes,
// which can take longer to free than a stop may last.
func (s *Scheduler) FreeRest() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.removed) > 0 {
		go closeAll(s.removed)
	}
	s.freeState = freeState{}
}

// freePace is the account of the goroutine that frees files.
type freePace struct {
	creditBytes int64 // may be freed now
	// The credit is for the time until at, and for the first seenBytes of all appends. The last of those came at appendedAt.
	at, appendedAt time.Time
	seenBytes      int64
}

func (s *Scheduler) freeFiles() {
	pace := freePace{at: time.Now(), appendedAt: time.Now(), seenBytes: s.appendedBytes.Load()}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.goroutineEnds()
	for len(s.removed) > 0 {
		file := s.removed[0]
		s.mu.Unlock()
		s.shorten(file, &pace)
		s.mu.Lock()
		if s.closing {
			return
		}
		s.mu.Unlock()
		_ = file.Close() // frees the rest, unless somebody else has the file
		s.mu.Lock()
		s.removed = s.removed[1:]
		s.removedBytes -= file.sizeBytes
		s.quickFiles = max(s.quickFiles-1, 0)
		s.wholeFiles = max(s.wholeFiles-1, 0)
	}
	s.freeState = freeState{}
}

// shorten cuts a file step by step, unless somebody else could see that.
func (s *Scheduler) shorten(file removedFile, pace *freePace) {
	if _, whole := s.earnCredit(pace); whole || !vfs.Unshared(file.File) {
		return
	}
	// Otherwise a power cut could bring back the name, with a part of the records.
	if err := s.o.FS.SyncDir(file.dir); err != nil {
		if !errors.Is(err, fs.ErrNotExist) && !vfs.MayRepeatSync(err) {
			s.fail(err)
		}
		return
	}
	for size := file.sizeBytes; size > 0; {
		quick, whole := s.earnCredit(pace)
		if whole {
			return
		}
		if quick {
			pace.creditBytes = max(pace.creditBytes, quickFreeBytes, freeUnitBytes)
		}
		if pace.creditBytes < min(size, freeUnitBytes) {
			time.Sleep(freeInterval)
			continue
		}
		began := time.Now()
		to := (max(size-pace.creditBytes, 0) + freeUnitBytes - 1) / freeUnitBytes * freeUnitBytes
		if file.Truncate(to) != nil {
			return
		}
		pace.creditBytes -= size - to
		size = to
		if quick {
			time.Sleep(s.pauseAfter(began))
		}
	}
}

// earnCredit adds the appends and the time since its last call to the credit. It reports whether the first file is not
// to wait for credit, and whether its steps are over.
func (s *Scheduler) earnCredit(pace *freePace) (quick, whole bool) {
	totalBytes, usableBytes, err := s.o.FS.Usage(s.o.Dir)
	now, appended := time.Now(), s.appendedBytes.Load()
	if appended > pace.seenBytes {
		pace.appendedAt = now
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	pace.creditBytes += appended - pace.seenBytes + int64(float64(s.minBytesPerSecond)*now.Sub(pace.at).Seconds())
	pace.at, pace.seenBytes = now, appended
	spaceIsShort := err != nil || usableBytes < max(totalBytes/10, s.removedBytes)
	diskIsIdle := now.Sub(pace.appendedAt) >= calmAfter
	return s.quickFiles > 0 || spaceIsShort || diskIsIdle, s.wholeFiles > 0 || s.closing
}
