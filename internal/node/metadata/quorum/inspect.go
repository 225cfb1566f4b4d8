package quorum

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/epochcache"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// stretch is a part of the log without damage: its batches are whole, and their offsets and epochs follow each
// other. A healthy log is one stretch.
//
// The checksum of a batch covers neither its base offset nor its epoch. But offsets have no gaps here, and the epoch
// changes exactly at the batches that have a LeaderChange record. So a wrong one ends the stretch too.
type stretch struct {
	start, end int64
	from, to   filePosition
	epochs     []epochcache.Entry
	// continuesSnapshot is true if the stretch has the snapshot's last batch, or begins right after it.
	continuesSnapshot bool
	// misplaced is true if a whole batch with a wrong base offset follows.
	misplaced bool
	// batches counts all batches, and covered those that the snapshot covers.
	batches, covered uint64
	// control holds the control records after the snapshot.
	control []recordschema.ControlRecord
}

func (s *stretch) lastEpoch() int32 { return s.epochs[len(s.epochs)-1].Epoch }

func (s *stretch) contains(at filePosition) bool { return !at.before(s.from) && at.before(s.to) }

// inspection is what the segments of a metadata log hold. It is made before a start changes any file.
type inspection struct {
	snapshot SnapshotID // the newest that is whole
	segments []int64    // base offsets, ascending
	// usable is the stretch that continues the snapshot. Without one it is empty, and its continuesSnapshot is false.
	usable stretch
	// reach is the highest end of a stretch that begins at or below the snapshot. It is above usable.end only in a
	// log that a downloaded snapshot was about to replace.
	reach int64
	// followed is true if whole batches or segments follow the usable stretch.
	followed bool
	// lastSize is the size of the segment in which the usable stretch ends.
	lastSize int64

	current stretch
	// beforeEpoch is what current was before its last batch, if that batch has begun an epoch.
	beforeEpoch *stretch
}

// inspect reads all segments of dir, and changes nothing. names are the sorted files of dir.
func inspect(fsys vfs.FS, dir string, names []string, snapshot SnapshotID) (*inspection, error) {
	in := &inspection{snapshot: snapshot, reach: snapshot.Offset, usable: stretch{start: snapshot.Offset, end: snapshot.Offset}}
	for _, name := range names {
		if base, suffix, ok := segment.ParseName(name); ok && suffix == segment.LogSuffix {
			in.segments = append(in.segments, base)
		}
	}
	if len(in.segments) == 0 {
		return in, nil
	}
	sizes := map[int64]int64{}
	for i, base := range in.segments {
		switch {
		case i == 0:
			in.begin(base, filePosition{base, 0})
		case in.current.end == base && in.current.to == filePosition{in.segments[i-1], sizes[in.segments[i-1]]}:
			in.current.to = filePosition{base, 0}
		default:
			in.finish()
			in.begin(base, filePosition{base, 0})
		}
		size, err := scanSegment(fsys, dir, base, in.add)
		if err != nil {
			return nil, err
		}
		sizes[base] = size
	}
	in.finish()
	in.lastSize = sizes[in.usable.to.segment]
	return in, nil
}

func (in *inspection) begin(offset int64, at filePosition) {
	in.current = stretch{start: offset, end: offset, from: at, to: at, continuesSnapshot: offset == in.snapshot.Offset}
	in.beforeEpoch = nil
}

// finish ends the current stretch. Of two that continue the snapshot the later counts, as it does for the store.
func (in *inspection) finish() {
	s := in.current
	if s.start <= in.snapshot.Offset {
		in.reach = max(in.reach, s.end)
	}
	if s.continuesSnapshot {
		in.usable, in.followed = s, s.misplaced
	} else if s.end > in.usable.end && (in.usable.continuesSnapshot || s.start > in.snapshot.Offset) {
		in.followed = true
	}
}

// add takes the next whole batch of the files.
func (in *inspection) add(b record.Batch, at filePosition) (err error) {
	var control []recordschema.ControlRecord
	if b.IsControl() {
		if control, err = controlRecords(b); err != nil {
			return err
		}
	}
	adjacent := at == in.current.to
	if b.BaseOffset() < in.current.end || adjacent && b.BaseOffset() != in.current.end {
		in.current.misplaced = true
		return nil
	}
	if !adjacent {
		in.finish()
		in.begin(b.BaseOffset(), at)
	}
	if !in.fitsEpoch(b.PartitionLeaderEpoch(), startsEpoch(control)) {
		if in.beforeEpoch != nil { // either of the two batches may have the wrong epoch
			in.current = *in.beforeEpoch
		}
		in.finish()
		in.begin(b.BaseOffset(), at)
		in.current.continuesSnapshot = in.current.continuesSnapshot && in.fitsEpoch(b.PartitionLeaderEpoch(), startsEpoch(control))
	}
	in.extend(b, control)
	return nil
}

// fitsEpoch reports whether the current stretch can go on with a batch of an epoch.
func (in *inspection) fitsEpoch(epoch int32, startsEpoch bool) bool {
	previous := in.snapshot.Epoch
	if in.current.batches > 0 {
		previous = in.current.lastEpoch()
	} else if in.current.start != in.snapshot.Offset {
		return true
	}
	if startsEpoch {
		return epoch > previous
	}
	return epoch == previous
}

func (in *inspection) extend(b record.Batch, control []recordschema.ControlRecord) {
	s, epoch := &in.current, b.PartitionLeaderEpoch()
	in.beforeEpoch = nil
	if startsEpoch(control) {
		in.beforeEpoch = new(*s)
	}
	if s.batches == 0 || epoch != s.lastEpoch() {
		s.epochs = append(s.epochs, epochcache.Entry{Epoch: epoch, StartOffset: b.BaseOffset()})
	}
	s.batches++
	s.end = b.NextOffset()
	s.to.byte += int64(len(b))
	if s.end > in.snapshot.Offset {
		s.control = append(s.control, control...)
		return
	}
	s.covered++
	s.continuesSnapshot = s.end == in.snapshot.Offset && epoch == in.snapshot.Epoch
}

// end returns the offset up to which the metadata is whole.
func (in *inspection) end() int64 { return in.usable.end }

// epoch returns the epoch of the last batch below end.
func (in *inspection) epoch() int32 {
	if in.usable.batches == 0 {
		return in.snapshot.Epoch
	}
	return in.usable.lastEpoch()
}

// isBehindUsable reports whether a batch comes after the last one that the metadata has whole.
func (in *inspection) isBehindUsable(b record.Batch, at filePosition) bool {
	if in.usable.continuesSnapshot {
		return !at.before(in.usable.to)
	}
	return in.followed && b.BaseOffset() >= in.end()
}

// lacksStart reports whether the first segment begins after the snapshot.
func (in *inspection) lacksStart() bool {
	return len(in.segments) > 0 && in.segments[0] > in.snapshot.Offset
}

// whyItEnds says for a person what there is in the place of the batch at end.
func (in *inspection) whyItEnds() string {
	next := slices.IndexFunc(in.segments, func(base int64) bool { return base > in.end() })
	name := func(base int64) string { return segment.FileName(base, segment.LogSuffix) }
	switch to := in.usable.to; {
	case len(in.segments) == 0:
		return "it has no segment"
	case in.lacksStart():
		return fmt.Sprintf("no whole snapshot and no segment has what was before %s", name(in.segments[0]))
	case in.usable.continuesSnapshot && to.byte < in.lastSize:
		return fmt.Sprintf("%s is damaged from byte %d on", name(to.segment), to.byte)
	case next >= 0:
		return fmt.Sprintf("the segment before %s is missing, short or damaged", name(in.segments[next]))
	}
	return fmt.Sprintf("%s is short or damaged, or later segments are missing", name(in.segments[len(in.segments)-1]))
}
