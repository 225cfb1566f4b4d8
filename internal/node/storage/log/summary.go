package log

import (
	"errors"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// This file keeps the segments.Summary of a log up to date. It is written in the background after a roll or a
// compaction, before retention deletes a segment, and when the log is closed.

const (
	// unsummarizedBytes is the size up to which a log of one segment has no summary. Reading all of it costs little,
	// and a start with very many small logs has no more files to open.
	unsummarizedBytes = 1 << 20
	// summaryBytes is how much may be appended before a checkpoint writes the summary again. After a crash, the
	// first read_committed fetch reads the headers of what came later.
	summaryBytes = 32 << 20
)

// readSummary returns nil if the directory has no summary, or a damaged one.
func (l *Log) readSummary(names []string, clean bool) (*segments.Summary, error) {
	summary, err := segments.ReadSummary(l.home.m.o.FS, l.dir.Path(), names)
	if !errors.Is(err, segments.ErrBadSummary) {
		return summary, err
	}
	if clean { // it is not fsynced, so a power cut may spoil it
		l.home.logger.Warn("the summary of a log's segments is damaged; it is made again from the files", "directory", l.dir.Path(), "error", err)
	}
	return nil, nil
}

// summary describes the log as it is. The caller holds l.files. With locked it holds l.mu too.
func (l *Log) summary(locked bool) *segments.Summary {
	if !locked {
		l.mu.Lock()
	}
	v, end := l.segs.View(), l.end.Load()
	s := &segments.Summary{LogStart: l.start.Load(), LocalStart: l.local.Load(), EpochsCRC: l.epochs.crcBelow(end)}
	active := l.segs.Describe(v[len(v)-1], end)
	if !locked {
		l.mu.Unlock() // appends need not wait for a long list
	}
	for i, seg := range v[:len(v)-1] {
		s.Segments = append(s.Segments, l.segs.Describe(seg, v.EndOf(i, end)))
	}
	s.Segments = append(s.Segments, active)
	for _, g := range l.segs.Gaps() {
		switch {
		case g.Corrupt: // its segment says so
		case g.End > v[0].BaseOffset():
			s.Gaps = append(s.Gaps, g)
		case l.lacks(g):
			s.LocalStart = min(s.LocalStart, g.Start)
		}
	}
	return s
}

// needsSummary reports whether a start could miss something without a summary. The caller holds l.files.
func (l *Log) needsSummary() bool {
	v := l.segs.View()
	if slices.ContainsFunc(l.Missing(), func(g segments.Gap) bool { return g.Unlisted }) {
		return false // the next start would take the doubt for settled
	}
	return l.segs.HasSummary() || len(v) > 1 || v[0].Size() > unsummarizedBytes || v[0].Damaged() ||
		l.start.Load() < l.local.Load() || len(l.segs.Gaps()) > 0
}

// writeSummary brings the file up to date. A failure is only logged, because the older file stays true. The caller
// holds l.files. With locked it holds l.mu too.
func (l *Log) writeSummary(locked bool) {
	if !l.needsSummary() {
		return
	}
	l.summarizedBytes = l.appendedBytes.Load()
	write := l.segs.WriteSummary
	if l.mustExplain(max(l.segs.View()[0].BaseOffset(), l.local.Load())) {
		write = l.segs.Release // without an fsync, a power cut could leave neither the old file nor the new one
	}
	if err := write(l.summary(locked)); err != nil && !vfs.IsShortage(err) {
		l.home.logger.Warn("the summary of a log's segments was not written", "partition", l.tp.String(), "error", err)
	}
}

// summarizeSoon has the summary written in the background.
func (l *Log) summarizeSoon() {
	if l.summarizes.Swap(true) {
		return
	}
	l.home.later(0, func() error {
		l.summarizes.Store(false)
		l.files.Lock()
		defer l.files.Unlock()
		l.mu.Lock()
		cutting := l.cutting != nil
		l.mu.Unlock()
		if l.usable() == nil && !cutting {
			l.writeSummary(false)
		}
		return nil
	})
}

// prepareAppends ends a start or a truncation. The caller holds l.files, or is opening the log.
func (l *Log) prepareAppends() error {
	dropped, err := l.segs.PrepareAppends()
	if dropped {
		l.summarizeSoon()
	}
	return err
}

// summarizeGrowth follows a new producer snapshot. A check of the transaction index can then begin at that snapshot.
// The caller holds l.files and l.mu.
func (l *Log) summarizeGrowth() {
	hasAborts := l.segs.Active().AbortedSum(l.end.Load()).Count > 0
	if hasAborts || l.appendedBytes.Load()-l.summarizedBytes >= summaryBytes {
		l.summarizeSoon()
	}
}

// releaseOldest durably says that the oldest segment may go, so that no start takes that for a loss. It reports false if
// the segment must wait for room. With keepsStart, the log start stays where it is. The caller holds l.files and not
// l.mu, and the log has a second segment.
func (l *Log) releaseOldest(keepsStart bool) (bool, error) {
	s := l.summary(false)
	first := s.Segments[0].Base
	next := s.Segments[1].Base
	s.LocalStart = max(l.local.Load(), next)
	if !keepsStart {
		s.LogStart = max(s.LogStart, next)
	}
	err := l.segs.Release(s)
	if vfs.IsShortage(err) && !l.mustExplain(next) {
		return true, nil // DropOldest removes the summary, which needs no space
	}
	if vfs.IsShortage(err) && !l.mustExplain(first) {
		err = l.segs.ReleaseAnew(s)
	}
	if vfs.IsShortage(err) {
		return false, nil
	}
	return err == nil, err
}

// mustExplain reports whether a start needs a summary or a placeholder to accept that the segments begin at offset.
// Any other log then raises its start. A tiered log must not do that on a guess, because its slices would be deleted. It
// would take the offsets that the bucket never had for objects that the bucket has lost, and wait for a person.
func (l *Log) mustExplain(offset int64) bool {
	isTiered := l.cfg.Load().RemoteLogID != "" || l.tiered.Load() != nil // a start has no settings of the topic yet
	noted := l.Tiered()
	return isTiered && offset > max(l.SavedLogStartOffset(), noted.End())
}

// summaryIsBehind reports whether a log that has just been opened has segments that its summary does not list.
func (l *Log) summaryIsBehind(found *segments.Summary) bool {
	if found == nil {
		return l.needsSummary()
	}
	return !slices.EqualFunc(found.Segments, l.summary(false).Segments, func(a, b segments.SegmentSummary) bool { return a.Base == b.Base })
}
