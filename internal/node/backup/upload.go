package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	// pieceBytes is how much is read from a log at once, unless one batch is larger.
	pieceBytes = 1 << 20
	// commitPatience is how long after the cut all noted ends may take to be committed.
	commitPatience = 5 * time.Second
	commitPoll     = 5 * time.Millisecond
	// basesFor is for how long an upload begins the bases that it needs. The other logs wait for the next point.
	basesFor = 10 * time.Minute
)

// errHole means that the batches after a chain have been compacted.
var errHole = errors.New("the new batches have a hole")

// uploadedMarks has the last batch of each row that this broker has made, and the leader epoch in which it has.
type uploadedMarks map[types.PartitionKey]uploadedMark

type uploadedMark struct {
	leaderEpoch int32
	last        tier.Mark
}

func marksOf(rows []tier.Row) uploadedMarks {
	marks := make(uploadedMarks, len(rows))
	for i := range rows {
		if row := &rows[i]; !row.Stale {
			marks[row.Key] = uploadedMark{leaderEpoch: row.LeaderEpoch, last: row.Last}
		}
	}
	return marks
}

// uploader brings the rows of one broker from the point before to the cut.
type uploader struct {
	s        *Service
	share    *tier.Share
	notes    map[types.PartitionKey]*replica.Note
	uploaded uploadedMarks
	began    time.Time
	packs    *packWriter
}

func newUploader(s *Service, share *tier.Share, notes map[types.PartitionKey]*replica.Note, uploaded uploadedMarks) *uploader {
	return &uploader{s: s, share: share, notes: notes, uploaded: uploaded, began: time.Now()}
}

// run changes the share. It fails for the bucket, and not for a partition.
func (u *uploader) run(ctx context.Context) error {
	if err := u.checkLeaders(); err != nil {
		return err
	}
	if err := u.s.opts.Remote.HasMarker(ctx, u.share.Marker); err != nil {
		return err
	}
	rows := u.share.Rows
	slices.SortStableFunc(rows, func(a, b tier.Row) int { return cmp.Compare(a.BaseMs, b.BaseMs) }) // the oldest bases are renewed first
	u.packs = newPackWriter(ctx, u.s, &u.share.Upload)
	for i := 0; i < len(rows) && u.packs.ctx.Err() == nil; i++ {
		note := u.notes[rows[i].Key]
		if note == nil {
			continue
		}
		if err := u.bringUp(u.packs.ctx, &rows[i], note); err != nil {
			u.s.opts.Logger.Debug("a partition is stale in a restore point", "partition", note.TopicPartition().String(), "error", err)
		}
		note.Release()
	}
	return u.packs.close()
}

// checkLeaders requires that the metadata, which was read after the cut, still has all that this broker has led at the cut.
// So no topic was deleted in between.
func (u *uploader) checkLeaders() error {
	rows := rowsByKey(u.share.Rows)
	for key, note := range u.notes {
		if row := rows[key]; row == nil || row.LeaderEpoch != note.Row.LeaderEpoch {
			return errors.New("a partition has got another leader, or was deleted, during the attempt")
		}
	}
	return nil
}

// bringUp continues the chain of a row if it can, and otherwise begins another. The row always describes what the packs
// have. After an error it is stale.
func (u *uploader) bringUp(ctx context.Context, row *tier.Row, note *replica.Note) error {
	committed, err := u.awaitCommit(ctx, note)
	if err != nil {
		return err
	}
	continues, err := u.continues(row, note)
	if err != nil {
		return err
	}
	if continues {
		err = u.extend(ctx, row, note, committed)
		if err == nil && !u.isDueForRenewal(row) || err != nil && !errors.Is(err, errHole) {
			return err
		}
	}
	if note.Row.From() < committed && time.Since(u.began) > basesFor {
		return errors.New("it waits for its base")
	}
	base := tier.Row{Base: u.share.Upload.Sequence, BaseMs: time.Now().UnixMilli(), First: note.Row.From(), End: note.Row.From()}
	err = u.extend(ctx, &base, note, committed)
	if err == nil || row.Base == 0 { // an old chain is worth more than the beginning of a new one
		*row = base
	}
	return err
}

// awaitCommit returns the noted end, or the high watermark if that does not get there.
func (u *uploader) awaitCommit(ctx context.Context, note *replica.Note) (committed int64, err error) {
	err = wait.Until(ctx, commitPoll, func() (bool, error) {
		committed, err = note.HighWatermark()
		return committed >= note.Row.End || time.Since(u.began) > commitPatience, err
	})
	return min(committed, note.Row.End), err
}

// continues reports whether the chain of a row has records that the log still has, and has nothing else. The same leader
// has cut nothing off, so only a new one reads its log for that.
func (u *uploader) continues(row *tier.Row, note *replica.Note) (bool, error) {
	from := note.Row.From()
	if row.Base == 0 || from < row.First || from >= row.End || row.End > note.Row.End {
		return false, nil
	}
	if u.uploaded[row.Key] == (uploadedMark{leaderEpoch: note.Row.LeaderEpoch, last: row.Last}) {
		return true, nil
	}
	if row.Last.End != row.End {
		return false, nil
	}
	return note.HasBatch(row.Last)
}

// isDueForRenewal spreads the renewals over the points, so that they still come about once in an interval.
func (u *uploader) isDueForRenewal(row *tier.Row) bool {
	ageMs := time.Now().UnixMilli() - row.BaseMs
	return max(ageMs, -ageMs) >= u.s.Config().KeepMs && time.Since(u.began) < u.s.interval()/2
}

// extend adds the batches from the end of a row up to end. Only the base of a chain may have holes.
func (u *uploader) extend(ctx context.Context, row *tier.Row, note *replica.Note, end int64) error {
	noted := note.Row
	row.Key, row.LeaderEpoch, row.Start = noted.Key, noted.LeaderEpoch, noted.Start
	row.TieredID, row.Tiered, row.Epochs = noted.TieredID, noted.Tiered, noted.Epochs
	row.Stale = true
	for row.End < end {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := u.addPiece(row, note, end); err != nil {
			return err
		}
	}
	row.Stale = row.End != noted.End
	return nil
}

func (u *uploader) addPiece(row *tier.Row, note *replica.Note, end int64) error {
	isBase := row.Base == u.share.Upload.Sequence
	read, err := u.packs.fill(func(pack []byte) ([]byte, error) {
		return note.AppendBatches(pack, row.End, end, min(pieceBytes, u.packs.limitBytes))
	})
	if err != nil {
		return err
	}
	run, err := wholeBatches(read, row.End, end)
	if err != nil {
		return err
	}
	if run.sizeBytes == 0 { // compaction has left nothing up to the end
		run = batchRun{end: end, last: row.Last, hasHole: true}
	}
	if run.hasHole && !isBase {
		return errHole
	}
	u.packs.add(tier.NewPiece(row, run.end, read[:run.sizeBytes]))
	row.End = run.end
	row.Last = run.last
	row.Newest = u.share.Upload.Sequence
	return nil
}

// batchRun describes the whole batches at the beginning of some bytes.
type batchRun struct {
	sizeBytes int
	end       int64
	last      tier.Mark
	hasHole   bool
}

// wholeBatches verifies the batches that were read from offset from, as far as they end at or below end.
func wholeBatches(read []byte, from, end int64) (batchRun, error) {
	run := batchRun{end: from}
	for b, err := range record.Batches(read) {
		if errors.Is(err, record.ErrShort) && run.sizeBytes > 0 {
			break
		}
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			return run, fmt.Errorf("the local batch at offset %d is damaged: %w", run.end, err)
		}
		if b.BaseOffset() >= end {
			break
		}
		if b.IsPlaceholder() { // it looks like a batch that the cleaner has emptied
			return run, fmt.Errorf("a full disk has deleted the records from offset %d", run.end)
		}
		if b.NextOffset() <= run.end || b.NextOffset() > end || run.sizeBytes > 0 && b.BaseOffset() < run.end {
			return run, fmt.Errorf("the local batch at offset %d has offsets that do not fit", run.end)
		}
		run.hasHole = run.hasHole || b.BaseOffset() > run.end || b.Count() <= b.LastOffsetDelta()
		run.sizeBytes += len(b)
		run.end = b.NextOffset()
		run.last = tier.MarkOf(b)
	}
	return run, nil
}
