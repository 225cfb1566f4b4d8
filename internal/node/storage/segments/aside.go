package segments

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Recovery ends a log at its first damage. Whole batches behind that were either never fsynced,
// or the disk has lost what came before them. Nothing in the files tells which. So they are
// kept in a directory beside the partition's, and the owner is told that records may be lost.
// The directory is named like a stray partition, so that no release serves or removes it.

// StraySuffix ends the name of a partition directory that is out of service and kept.
const StraySuffix = "-stray"

// Suffixes of files that were set aside, besides the .log files of segments.
const (
	damagedSuffix = ".damaged"
	journalSuffix = ".journal" + segment.LogSuffix
)

// maxDirectoryName is the longest name that file systems allow.
const maxDirectoryName = 255

// RetiredName returns a new name for the partition directory "topic-partition" that goes out
// of service. A long topic name is cut to fit (LocalLog.logDirNameWithSuffixCappedLength).
func RetiredName(name, suffix string) string {
	var id [16]byte
	rand.Read(id[:]) // never fails (crypto/rand)
	i := max(0, strings.LastIndexByte(name, '-'))
	tail := name[i:] + "." + hex.EncodeToString(id[:]) + suffix
	return name[:min(i, maxDirectoryName-len(tail))] + tail
}

// Aside describes the whole batches that recovery took out of the log.
type Aside struct {
	// Batches is their number. It is at least 1 if there were any.
	Batches int64
	// Path is the directory that has them, or "" if the disk had no room.
	Path string
}

// dropped counts batches that recovery is about to take out of the log.
type dropped struct {
	batches, first, last int64
	// unsure is set if a search gave up.
	unsure bool
}

func (d *dropped) add(b record.Batch) {
	if d.batches == 0 {
		d.first = b.BaseOffset()
	}
	d.batches, d.last = d.batches+1, b.LastOffset()
}

// search counts the whole batches of rest of which the journal has no copy. It returns the
// position of the first whole batch.
func (d *dropped) search(rest segment.Rest, journaled map[int64]bool) (first int64, err error) {
	first = -1
	complete, err := rest.Search(func(b record.Batch, pos int64) {
		if first < 0 {
			first = pos
		}
		if !journaled[b.BaseOffset()] {
			d.add(b)
		}
	})
	d.unsure = d.unsure || !complete
	if first < 0 {
		first = 1 << 62
	}
	return first, err
}

// journaled returns the base offsets of the batches in the tails.
func (s *Start) journaled() map[int64]bool {
	offsets := map[int64]bool{}
	for _, t := range s.Tails {
		for b, err := range record.Batches(t.Batches) {
			if err == nil {
				offsets[b.BaseOffset()] = true
			}
		}
	}
	return offsets
}

// endBefore ends the log before segment i. rest, if not nil, is the end of the segment before
// that one, which the caller cuts off afterwards. Whole batches are set aside first.
func (l *List) endBefore(i int, rest *segment.Rest, from *Start) error {
	later, journaled := l.View()[i:], from.journaled()
	var d dropped
	var whole int64
	var err error
	if rest != nil {
		if whole, err = d.search(*rest, journaled); err != nil {
			return err
		}
	}
	for _, s := range later {
		if err := s.WithRest(func(r segment.Rest) error { _, err := d.search(r, journaled); return err }); err != nil {
			return err
		}
	}
	err = l.setAside(d, from, func(dir string) error {
		in := func(base int64, suffix string) string { return filepath.Join(dir, segment.FileName(base, suffix)) }
		for _, s := range slices.Backward(later) { // a kill must leave no hole
			if err := l.fs.Rename(l.Path(segment.FileName(s.BaseOffset(), segment.LogSuffix)), in(s.BaseOffset(), segment.LogSuffix)); err != nil {
				return err
			}
		}
		if rest == nil {
			return nil
		}
		return rest.Save(l.fs, whole, in(rest.BaseOffset(), damagedSuffix), in(rest.BaseOffset(), segment.LogSuffix))
	})
	if err != nil {
		return err
	}
	return l.cut(i)
}

// setTailsAside keeps the batches of the journal that do not continue a log which ends at end.
// The tails are sorted.
func (l *List) setTailsAside(end int64, from *Start) error {
	var d dropped
	var data []byte
	for _, t := range from.Tails {
		for b, err := range record.Batches(t.Batches) {
			if err == nil && b.BaseOffset() >= end {
				d.add(b)
				data, end = append(data, b...), b.NextOffset()
			}
		}
	}
	return l.setAside(d, from, func(dir string) error {
		path := filepath.Join(dir, segment.FileName(d.first, journalSuffix))
		return segment.SaveFile(l.fs, path, io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))))
	})
}

// setAside does nothing if d is empty. Otherwise it tells the owner, lets save fill the directory,
// and reports it. A full disk does not stop the start: then only the report is left.
func (l *List) setAside(d dropped, from *Start, save func(dir string) error) error {
	if d.batches == 0 && !d.unsure {
		return nil
	}
	if from.OnLoss != nil {
		if err := from.OnLoss(); err != nil {
			return err
		}
	}
	l.aside.Batches += max(d.batches, 1)
	logger := l.logger.With("directory", l.dir.Path(), "batches", d.batches, "firstOffset", d.first, "lastOffset", d.last)
	err := l.saveAside(save)
	switch {
	case err == nil:
		logger.Error("whole batches follow damage in the log and are set aside; they may have been acknowledged", "keptIn", l.aside.Path)
	case vfs.IsFull(err):
		logger.Error("whole batches follow damage in the log, and the disk has no room to keep them all; they may have been acknowledged",
			"keptIn", l.aside.Path, "error", err)
	default:
		return err
	}
	return nil
}

// saveAside is SaveInStray for the one stray directory that the recovery of this log uses.
func (l *List) saveAside(save func(dir string) error) error {
	parent, name := filepath.Split(l.dir.Path())
	path := cmp.Or(l.aside.Path, filepath.Join(parent, RetiredName(name, StraySuffix)))
	return SaveInStray(l.fs, path, vfs.Final, func(dir string) error {
		l.aside.Path = dir
		return save(dir)
	})
}

// SaveInStray creates the stray directory at path unless it exists, lets save put fsynced files into it, and makes their
// names durable. It does that even if save fails, which may have moved some files already. The outcome of each fsync goes
// through synced, and its failure takes precedence, so that the caller cannot mistake it for a full disk and go on.
func SaveInStray(fs vfs.FS, path string, synced func(error) error, save func(dir string) error) error {
	if err := fs.MkdirAll(path); err != nil {
		return err
	}
	if err := synced(fs.SyncDir(filepath.Dir(path))); err != nil {
		return err
	}
	err := save(path)
	return cmp.Or(synced(fs.SyncDir(path)), err)
}
