package segment

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// WithPath implements filecache.Namer.
func (s *Segment) WithPath(kind uint8, use func(path string) error) error {
	s.naming.RLock()
	defer s.naming.RUnlock()
	return use(s.path(kind, s.suffixOf(kind)))
}

// FilePath returns the current path of a file.
func (s *Segment) FilePath(kind uint8) string {
	s.naming.RLock()
	defer s.naming.RUnlock()
	return s.path(kind, s.suffixOf(kind))
}

// LogPath returns the current path of the .log.
func (s *Segment) LogPath() string { return s.FilePath(kindLog) }

func (s *Segment) path(kind uint8, suffix string) string {
	return filepath.Join(s.directory.Path(), FileName(s.base, suffixes[kind]+suffix))
}

// Rename gives the files another suffix: CleanedSuffix, SwapSuffix, DeletedSuffix or
// none. Readers notice nothing, also if only some of the files could be renamed. The .log
// is renamed first, and decides if there is an error later.
func (s *Segment) Rename(suffix string) error {
	s.naming.Lock()
	defer s.naming.Unlock()
	var now [len(suffixes)]string
	for kind := range uint8(len(now)) {
		now[kind] = s.suffixOf(kind)
	}
	s.mixed = &now
	for kind := range uint8(len(now)) {
		if now[kind] == suffix {
			continue
		}
		if err := s.syncBeforeLosing(kind, now[kind]); err != nil {
			return err
		}
		if err := s.cache.FS().Rename(s.path(kind, now[kind]), s.path(kind, suffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		now[kind] = suffix
	}
	s.suffix, s.mixed = suffix, nil
	return nil
}

// suffixOf returns the suffix that a file has now. The caller holds s.naming.
func (s *Segment) suffixOf(kind uint8) string {
	if s.mixed != nil {
		return s.mixed[kind]
	}
	return s.suffix
}

// MarkDeleted renames the files to .deleted. Readers can go on reading.
func (s *Segment) MarkDeleted() error {
	if s.deleted.Load() {
		return nil
	}
	if err := s.Rename(DeletedSuffix); err != nil {
		return err
	}
	s.deleted.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unpin()
	return nil
}

// Retired reports whether the files were marked as deleted, or removed.
func (s *Segment) Retired() bool { return s.deleted.Load() }

// Remove closes and deletes the files. A missing file is no error. It may be called again, also when a new segment has
// taken the names.
func (s *Segment) Remove() error {
	s.deleted.Store(true)
	s.Close()
	return s.removeFiles()
}

func (s *Segment) removeFiles() error {
	s.naming.Lock()
	defer s.naming.Unlock()
	var errs []error
	for kind := range uint8(len(suffixes)) {
		suffix := s.suffixOf(kind)
		if err := s.syncBeforeLosing(kind, suffix); err != nil {
			return errors.Join(append(errs, err)...)
		}
		if err := s.cache.FS().Remove(s.path(kind, suffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	if len(errs) == 0 {
		s.suffix, s.mixed = DeletedSuffix, nil // no segment of a log has such names
	}
	return errors.Join(errs...)
}

// syncBeforeLosing is called before a file loses its name, which the .log has done already. A power cut may undo such
// changes in any order, and a .log that came back without its transaction index would show aborted records. So the
// directory is fsynced first, if there are descriptors for it.
func (s *Segment) syncBeforeLosing(kind uint8, suffix string) error {
	if kind != kindTxn || suffix != "" {
		return nil
	}
	if _, err := s.cache.FS().Stat(s.path(kind, suffix)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := s.cache.FS().SyncDir(s.directory.Path())
	if vfs.IsShortage(err) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
