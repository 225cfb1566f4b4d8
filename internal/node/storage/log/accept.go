package log

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/cleaner"
	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// This file gives up records that a person has accepted as lost. Their offsets become a hole, as compaction leaves it.
// Every batch that can be read stays, and so does each damaged file, in a stray directory.

// AcceptLoss durably gives up those of the offsets in accepted that the log lacks. It ignores the others, so a range
// whose records have come back meanwhile costs nothing. A damaged segment is repaired only if all that it lacks is
// accepted. Appends may go on.
func (l *Log) AcceptLoss(accepted []lossreport.Range) error {
	if err := l.appendable(); err != nil {
		return err
	}
	return l.home.m.cleaner.Exclude(l.tp, func() error {
		spoilt, err := l.spoiltSegments()
		for _, s := range spoilt {
			if err == nil && !slices.ContainsFunc(s.lacks, func(r lossreport.Range) bool { return !isCovered(r, accepted) }) {
				err = l.salvage(s)
			}
		}
		if err == nil {
			err = l.acceptMissing(accepted)
		}
		return l.storage(err, "give up lost records")
	})
}

// acceptMissing takes the accepted offsets out of the gaps. No file can show a hole before the first segment, so there
// the log start rises.
func (l *Log) acceptMissing(accepted []lossreport.Range) error {
	for _, r := range accepted {
		for _, g := range l.ranges.Load().Gaps {
			lacked := l.missingRange(g)
			atStart := !g.HasSegment() && lacked.Kind == lossreport.Missing && lacked.From == l.LogStartOffset() && r.From <= lacked.From
			if !atStart {
				continue
			}
			if err := l.IncrementLogStartOffset(min(r.End, g.End)); err != nil {
				return err
			}
		}
	}
	if err := l.SaveLogStart(); err != nil {
		return err
	}
	edits := []ranges.Edit{ranges.Accept(0, l.LogStartOffset())}
	for _, r := range accepted {
		edits = append(edits, ranges.Accept(max(r.From, l.segs.View()[0].BaseOffset()), r.End))
	}
	return l.closeAccepted(edits...)
}

// closeAccepted stores edits that close gaps, and applies them. After an error the log has the old gaps.
func (l *Log) closeAccepted(edits ...ranges.Edit) error {
	l.files.Lock()
	defer l.files.Unlock()
	l.mu.Lock()
	if l.usable() != nil || l.cutting != nil {
		l.mu.Unlock()
		return kerrors.New(kerrors.NotLeaderOrFollower, "%s is being truncated or closed", l.tp)
	}
	l.mu.Unlock()
	if err := l.store.Commit(l.summary(false, edits...)); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.apply(edits...)
	left := l.ranges.Load().Gaps
	v := l.segs.View()
	for i, seg := range v[:len(v)-1] {
		if !slices.ContainsFunc(left, func(g ranges.Gap) bool { return seg.BaseOffset() < g.End && g.End <= v[i+1].BaseOffset() }) {
			seg.ForgetLostMarker()
		}
	}
	return nil
}

// salvage replaces a segment by one with its intact batches, in the steps of a compaction.
func (l *Log) salvage(s spoiltSegment) error {
	generation, err := l.sealForSalvage(&s)
	if err != nil {
		return err
	}
	keptIn, err := l.keepSpoilt(s.Segment)
	if err != nil {
		return err
	}
	l.files.Lock()
	fresh, err := l.segs.CreateCleaned(segments.View{s.Segment})
	l.files.Unlock()
	if err != nil {
		return err
	}
	if err := copyIntact(s, fresh); err != nil {
		return errors.Join(err, fresh.Remove())
	}
	if err := (compacted{l}).Replace(&cleaner.View{Generation: generation}, []*segment.Segment{s.Segment}, fresh); err != nil {
		return err
	}
	l.home.logger.Warn("a segment was written anew with its intact batches; remove the old file when nobody needs it",
		"partition", l.tp.String(), "segment", s.BaseOffset(), "keptIn", keptIn)
	return l.closeAccepted(ranges.Rewrite(s.BaseOffset(), s.end))
}

// sealForSalvage ends the appends to a segment, and moves the recovery point past it. Above that point, a start would
// take the hole for a crash and cut the log there.
func (l *Log) sealForSalvage(s *spoiltSegment) (generation uint64, err error) {
	l.mu.Lock()
	generation = l.segs.Generation()
	if l.segs.Active() == s.Segment && l.cutting == nil {
		err = l.roll(l.end.Load())
	}
	v := l.segs.View()
	l.mu.Unlock()
	if err != nil {
		return 0, err
	}
	i := slices.Index(v, s.Segment)
	if i < 0 || i == len(v)-1 {
		return 0, cleaner.ErrChanged
	}
	s.end = v[i+1].BaseOffset()
	if err := l.Sync(); err != nil {
		return 0, err
	}
	l.home.noteChanged(l.tp)
	return generation, l.home.checkpoint()
}

// keepSpoilt puts the file of a segment into a new stray directory, and returns its path.
func (l *Log) keepSpoilt(seg *segment.Segment) (string, error) {
	return l.copyToStray(func(dir string) error {
		return l.linkOrCopy(seg, filepath.Join(dir, segment.FileName(seg.BaseOffset(), segment.LogSuffix)))
	})
}

func (l *Log) linkOrCopy(seg *segment.Segment, name string) error {
	if linked, err := l.link(seg, name); linked || err != nil {
		return err
	}
	return seg.WithRest(func(whole segment.Rest) error { return whole.Save(l.home.m.o.FS, 0, name, name) })
}

// salvageChunkBytes is how much one write appends to the new segment.
const salvageChunkBytes = 1 << 20

// copyIntact fills fresh and fsyncs it. Its transaction index is made from its markers when it is first used.
func copyIntact(old spoiltSegment, fresh *segment.Segment) error {
	var chunk []byte
	_, err := old.Salvage(old.end, func(b record.Batch) error {
		if chunk = append(chunk, b...); len(chunk) < salvageChunkBytes {
			return nil
		}
		err := fresh.Append(chunk)
		fresh.WriteOut()
		chunk = chunk[:0]
		return err
	})
	if err == nil && len(chunk) > 0 {
		err = fresh.Append(chunk)
	}
	if err == nil {
		err = fresh.Seal()
	}
	if err != nil {
		return err
	}
	fresh.DoubtAborted(segment.AbortedSum{}, old.end)
	return fresh.Sync()
}

// MissingLog returns what the node has recorded of an only replica whose directory is gone, or false if tp is no such
// replica. The log may have had more records than end says.
func (m *Manager) MissingLog(tp types.TopicPartition) (start, end int64, missing bool) {
	for _, d := range m.dirs {
		if row, kept := d.keptRow(tp); kept && d.err() == nil && m.awaited(tp, row) {
			return row.LogStart, max(row.LogStart, row.RecoveryPoint), true
		}
	}
	return 0, 0, false
}

// ReplaceMissingLog gives up such a replica, and makes an empty log that begins at offset.
func (m *Manager) ReplaceMissingLog(tp types.TopicPartition, topicID types.UUID, cfg config.TopicConfig, offset int64) error {
	home := types.UnassignedDir
	for _, d := range m.dirs {
		if _, kept := d.keptRow(tp); kept && d.err() == nil {
			home = d.dir.ID
			d.releaseRow(tp)
		}
	}
	l, err := m.CreateIn(home, tp, topicID, cfg)
	if err != nil || offset == 0 {
		return err
	}
	return l.TruncateFullyAndStartAt(offset)
}

// AnnounceLoss tells the next start that any log of a data directory may have lost records, and that a person knows.
func AnnounceLoss(fsys vfs.FS, dir string) error {
	return checkpoint.WriteFile(fsys, filepath.Join(dir, lostFile), nil)
}
