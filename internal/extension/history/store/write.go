package store

import (
	"errors"
	"io/fs"
	"slices"
)

// writeBytes is the size from which a write takes no further entry.
const writeBytes = 64 << 10

// flush writes what waits for one shelf.
func (s *Store) flush(sh *shelf) error {
	for range 2 { // what an earlier call has left, and then what is new
		s.mu.Lock()
		if len(sh.writing) == 0 {
			sh.writing, sh.waiting = sh.waiting, nil
		}
		entries := sh.writing
		s.mu.Unlock()
		for len(entries) > 0 {
			n, err := s.write(sh, entries)
			if err != nil {
				return err
			}
			entries = entries[n:]
		}
	}
	return nil
}

// write appends the first n entries to a file. n is at least 1 unless there is an error.
func (s *Store) write(sh *shelf, entries []entry) (n int, err error) {
	f, shrunk, err := s.fileFor(sh, entries[0])
	if err != nil {
		return 0, err
	}
	var data []byte
	if shrunk {
		data = entry{atMs: entries[0].atMs}.appendTo(data)
	}
	var ends []int64 // of each entry in the file
	for _, e := range entries {
		if len(ends) > 0 && (len(data) >= writeBytes || ends[len(ends)-1]+e.sizeBytes() > sh.fileBytes()) {
			break
		}
		data = e.appendTo(data)
		ends = append(ends, f.sizeBytes+int64(len(data)))
	}
	name := fileName(sh.Name, f.number)
	n = len(ends)
	if err = s.files.Append(name, data, sh.Durable); err != nil {
		// What has reached the file is not written twice.
		size, _ := s.sizeOf(name)
		n, _ = slices.BinarySearch(ends, size+1)
	}
	if n > 0 {
		s.written(sh, n, ends[n-1])
	}
	return n, err
}

// written moves the first n entries from memory to the newest file, in one step for a reader.
func (s *Store) written(sh *shelf, n int, fileBytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range sh.writing[:n] {
		sh.waitingBytes -= e.sizeBytes()
	}
	clear(sh.writing[:n])
	sh.writing = sh.writing[n:]
	files := s.known[sh.Name]
	files[len(files)-1].sizeBytes = fileBytes
}

// fileFor returns the newest file, with room for e. shrunk says that somebody has cut or removed it.
func (s *Store) fileFor(sh *shelf, e entry) (f file, shrunk bool, err error) {
	s.mu.Lock()
	files := slices.Clone(s.known[sh.Name])
	s.mu.Unlock()
	if len(files) > 0 {
		newest := files[len(files)-1]
		size, err := s.sizeOf(fileName(sh.Name, newest.number))
		if err != nil || size == 0 || size+e.sizeBytes() <= sh.fileBytes() {
			return file{newest.number, size}, size < newest.sizeBytes, err
		}
		f.number = newest.number + 1
	}
	for ; len(files) >= filesPerShelf; files = files[1:] {
		if err := s.files.Remove(fileName(sh.Name, files[0].number)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return f, false, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known[sh.Name] = append(files, f)
	return f, false, nil
}
