package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// A compacted log is copied anew, from one source that has all of it (Log.MayLackDeletions). The source may not know of
// its own damage, or may fail at any moment. So the old segments stay until the whole copy is verified and fsynced.

var errDamagedSource = errors.New("its log is damaged")

// setback is why a copy from one source has failed. The next one looks at that first, and does not fetch all again.
type setback struct {
	// damagedAt is the offset of a fetch that has brought a damaged batch, or nil.
	damagedAt *int64
	// sizeBytes is how large the copy has become.
	sizeBytes int64
	// measureAtMs is when the source's log may be measured again, or 0 if it never was.
	measureAtMs int64
}

// To measure a source's log is to fetch it. So the pause after that is measurePauses times as long, and has a minimum.
const (
	measurePauses     = 50
	minMeasurePauseMs = 60_000
)

// copyAll replaces the sealed segments by those of a source, if that has no gap.
func (r *mendRound) copyAll(ctx context.Context, s *mendSource) (changed bool, err error) {
	if !r.isSealed { // once, or the source would never have reached the end of a busy leader
		if err := r.l.SealAll(); err != nil {
			return false, err
		}
		r.isSealed = true
	}
	end := r.l.SealedEnd()
	a, err := r.compareAt(ctx, s, end)
	switch {
	case err != nil:
		return false, err
	case !a.agrees():
		return false, r.noteUnlike(ctx, s)
	case a.Code != kerrors.None:
		r.hasParts = true
		return false, nil
	case a.LogStart > r.l.LogStartOffset():
		r.deletedBelow = max(r.deletedBelow, min(a.LogStart, end)) // unless another source has those records too
		return false, nil
	}
	firstMissing, _ := r.l.FirstMissing()
	from := max(r.l.LogStartOffset(), min(r.l.LocalStartOffset(), firstMissing))
	if r.p.m.isTiered(r.p.tp.Topic) {
		if a, err = s.read(ctx, from); err != nil {
			return false, err
		}
		if a.Code == kerrors.OffsetMovedToTieredStorage && a.highWatermark > from {
			return r.whileInRole(func() error { return r.l.NoteInBucketBelow(min(a.highWatermark, end)) })
		}
	}
	return r.copyBetween(ctx, s, from, end)
}

func (r *mendRound) copyBetween(ctx context.Context, s *mendSource, from, end int64) (changed bool, err error) {
	broker := s.conn.leader
	last := r.setbacks[broker]
	if at := last.damagedAt; at != nil && from <= *at && *at < end {
		probe := log.BeginCopy(r.l, *at, end)
		err := fetchOnce(ctx, s, probe.Part(), end)
		probe.Discard()
		if errors.Is(err, errDamagedSource) && r.view.Role == partition.RoleLeader { // twice, so it was not the network
			r.hasParts = true
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	expectedBytes, err := r.expectedBytes(ctx, s, from, end)
	if err != nil {
		return false, err
	}
	c := log.BeginCopy(r.l, from, end)
	defer c.Discard()
	if err := r.fetchCopy(ctx, s, c, end, expectedBytes); err != nil {
		failure := setback{sizeBytes: max(last.sizeBytes, c.SizeBytes()), measureAtMs: r.setbacks[broker].measureAtMs}
		if errors.Is(err, errDamagedSource) {
			failure.damagedAt = new(c.Part().Next())
			r.logger().Warn("another replica sends a damaged batch, so this one keeps its segments; restart that broker, which then mends its log",
				"broker", broker, "error", err)
		}
		r.setbacks[broker] = failure
		return false, err
	}
	if changed, err = r.whileInRole(c.Commit); changed {
		r.logger().Info("a compacted log was copied as a whole, because its parts may not fit those of another replica", "broker", broker)
	}
	return changed, err
}

// expectedBytes returns how large a copy will be. A gap stops the cleaner, so this log may be far larger than the
// source's. If the guess does not fit the disk, the source's log is measured.
func (r *mendRound) expectedBytes(ctx context.Context, s *mendSource, from, end int64) (int64, error) {
	opts, dir := &r.p.m.opts, r.l.Dir().Path
	last := r.setbacks[s.conn.leader]
	guessedBytes := max(r.l.SizeBytes(), last.sizeBytes)
	roomBytes := opts.SpareBytes(dir) - int64(opts.Config.FetchMaxBytes)
	beganMs := opts.SteadyMs()
	if guessedBytes <= roomBytes || beganMs < last.measureAtMs {
		return guessedBytes, nil
	}
	sizeBytes, err := s.measure(ctx, from, end, roomBytes)
	if sizeBytes > roomBytes && last.measureAtMs == 0 {
		r.logger().Warn("a replica lacks records, and its disk has no room for a second copy of its log; free space there, or move the replica to another broker",
			"directory", dir)
	}
	nowMs := opts.SteadyMs()
	last.measureAtMs = nowMs + max(minMeasurePauseMs, measurePauses*(nowMs-beganMs))
	r.setbacks[s.conn.leader] = last
	if sizeBytes > roomBytes {
		sizeBytes = max(sizeBytes, guessedBytes)
	}
	return sizeBytes, err
}

// measure returns the size of the batches in [from, end). It stops above limitBytes, and at damage, which the copy reports.
func (s *mendSource) measure(ctx context.Context, from, end, limitBytes int64) (sizeBytes int64, err error) {
	for from < end && sizeBytes <= limitBytes {
		records, err := s.recordsBelow(ctx, from, end)
		if err != nil {
			return 0, err
		}
		next := from
		for b, err := range record.Batches(records) {
			if err != nil || b.BaseOffset() >= end {
				break
			}
			sizeBytes += int64(len(b))
			next = b.NextOffset()
		}
		if next <= from {
			break
		}
		from = next
	}
	return sizeBytes, nil
}

// fetchCopy completes c, as long as the disk has room for the rest of expectedBytes.
func (r *mendRound) fetchCopy(ctx context.Context, s *mendSource, c *log.Copy, end, expectedBytes int64) error {
	opts, dir := &r.p.m.opts, r.l.Dir().Path
	for {
		neededBytes := max(expectedBytes-c.SizeBytes(), 0) + int64(opts.Config.FetchMaxBytes)
		if shortBytes := neededBytes - opts.SpareBytes(dir); shortBytes > 0 {
			return fmt.Errorf("%s has no room for a second copy of this compacted log; free at least %d bytes", dir, shortBytes)
		}
		f := c.Part()
		offset := f.Next()
		if err := fetchOnce(ctx, s, f, end); err != nil {
			return err
		}
		if f.Next() > offset && !f.IsFull() {
			continue
		}
		if complete, err := c.EndPart(); complete || err != nil {
			return err
		}
	}
}

// fetchOnce adds one response to a copy that ends at end. After an error, f goes on at the same offset.
func fetchOnce(ctx context.Context, s *mendSource, f *log.Filling, end int64) error {
	offset := f.Next()
	records, err := s.recordsBelow(ctx, offset, end)
	if err != nil {
		return err
	}
	if len(records) > 0 {
		err := f.Append(records, func(b record.Batch) bool { return b.BaseOffset() < end })
		if kerrors.CodeOf(err) == kerrors.CorruptMessage {
			return fmt.Errorf("%w at or after offset %d: %v", errDamagedSource, offset, err)
		}
		return err
	}
	// Compaction has left nothing of the rest, or a base offset is wrong, which no CRC covers.
	if records, err = s.recordsBelow(ctx, end-1, end); err != nil {
		return err
	}
	if len(records) > 0 {
		return fmt.Errorf("%w at offset %d: a fetch skips the records from there on", errDamagedSource, offset)
	}
	f.SkipRest()
	return nil
}

// recordsBelow reads at offset, and returns nothing if the first batch begins at or above end.
func (s *mendSource) recordsBelow(ctx context.Context, offset, end int64) ([]byte, error) {
	a, err := s.read(ctx, offset)
	switch {
	case err != nil:
		return nil, err
	case a.Code != kerrors.None:
		return nil, a.Code
	case len(a.records) >= record.HeaderSize && record.Batch(a.records).BaseOffset() >= end:
		return nil, nil
	}
	return a.records, nil
}

// noteUnlike is for a source of a compacted log that is behind or differs. A leader waits until it has caught up, unless
// the source would first need records that the leader lacks.
func (r *mendRound) noteUnlike(ctx context.Context, s *mendSource) error {
	if r.view.Role != partition.RoleLeader {
		return errUnproven
	}
	end, err := r.l.LacksBelow()
	if err != nil {
		return err
	}
	a, err := s.compare(ctx, end, -1)
	if err != nil {
		return err
	}
	if endsBefore := a.Code == kerrors.OffsetOutOfRange && a.LogStart < end; !endsBefore {
		return errUnproven
	}
	r.hasParts = true
	return nil
}
