package sharefetch

import (
	"cmp"
	"errors"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	// maxDrafts and draftBytes bound the letters that are in memory at once. The last may pass draftBytes.
	maxDrafts, draftBytes = 2000, 1 << 20
	// maxDecodedBytes bounds how much of a compressed batch is searched for records.
	maxDecodedBytes = 128 << 20
	// maxCopyBytes is the largest record that is read in the hope that it fits its topic when it is compressed.
	maxCopyBytes = 16 << 20
)

// The values of the header types.DeadLetterOmitted.
const (
	omittedTooLarge  = "The record is too large for the dead-letter topic."
	omittedGone      = "The record is no longer in its topic."
	omittedDamaged   = "The record cannot be decoded."
	omittedForbidden = "The client that has set up the dead letters may not read the record's topic."
)

// draft is the letter about one offset, before it is encoded.
type draft struct {
	offset     int64
	deliveries int16
	reason     sharereport.LossReason
	// original is empty unless copied is set. If the group wants a copy, omitted says why there is none.
	original record.Record
	copied   bool
	omitted  string
}

// lettersFrom returns the letters from an offset on. It changes the first of them.
func lettersFrom(letters []sharepartition.Letter, offset int64) []sharepartition.Letter {
	for len(letters) > 0 && letters[0].Last < offset {
		letters = letters[1:]
	}
	if len(letters) > 0 {
		letters[0].First = max(letters[0].First, offset)
	}
	return letters
}

// sizeOf returns at least the bytes that r takes in a batch.
func sizeOf(r record.Record) int {
	const recordOverhead, headerOverhead = 36, 10
	size := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}

// draft returns the first letters, at least one, for a topic whose batches have at most maxBytes.
func (q *queue) draft(s *settings, letters []sharepartition.Letter, maxBytes int) ([]draft, error) {
	var drafts []draft
	for _, l := range letters {
		for at := l.First; at <= l.Last && len(drafts) < maxDrafts; at++ {
			drafts = append(drafts, draft{offset: at, deliveries: l.Deliveries, reason: l.Reason})
		}
	}
	if !s.copyLetters {
		return drafts, nil
	}
	if !q.allowsLetters(s.letterReader, "") {
		for i := range drafts {
			q.omit(&drafts[i], omittedForbidden)
		}
		return drafts, nil
	}
	done := 0
	for room := draftBytes; done < len(drafts) && room > 0; {
		n, err := q.copyInto(drafts[done:], &room, max(maxBytes, maxCopyBytes))
		if err != nil {
			return nil, err
		}
		done += n
	}
	return drafts[:done], nil
}

// copyInto gives the first drafts their records, from one batch and while there is room. It returns how many
// it has dealt with, at least one.
func (q *queue) copyInto(drafts []draft, room *int, maxRecordBytes int) (int, error) {
	b, err := q.batchAt(drafts[0].offset)
	if err != nil {
		return 0, err
	}
	missing, n := omittedGone, 1
	find := func(offset int64) (int, bool) {
		return slices.BinarySearchFunc(drafts, offset, func(d draft, offset int64) int { return cmp.Compare(d.offset, offset) })
	}
	switch {
	case b == nil:
	case b.Verify() != nil:
		missing = omittedDamaged
	default:
		n, _ = find(b.NextOffset())
		for r, err := range b.Pick(maxDecodedBytes, maxRecordBytes, func(offset int64) bool { _, ok := find(offset); return ok }) {
			i, ok := find(r.Offset)
			if !ok { // which may be why it was given up
				missing = omittedDamaged
				break
			}
			if errors.Is(err, record.ErrTooLarge) {
				q.omit(&drafts[i], omittedTooLarge)
			} else {
				drafts[i].original, drafts[i].copied = r, true
			}
			if *room -= sizeOf(r); *room <= 0 || i+1 >= n {
				n = i + 1
				break
			}
		}
	}
	n = max(n, 1)
	for i := range drafts[:n] {
		if d := &drafts[i]; !d.copied && d.omitted == "" {
			q.omit(d, missing)
		}
	}
	return n, nil
}

// batchAt returns the first batch that ends at or after offset, or nil if retention has taken that offset.
func (q *queue) batchAt(offset int64) (record.Batch, error) {
	got, err := q.awaitBatch(offset)
	if got.File == nil {
		if kerrors.CodeOf(err) == kerrors.OffsetOutOfRange {
			err = nil
		}
		return nil, err
	}
	defer got.File.Release()
	b := make(record.Batch, got.Len)
	if n, err := got.File.ReadAt(b, got.Pos); n < len(b) {
		return nil, kerrors.Wrap(kerrors.KafkaStorageError, err, "read the record")
	}
	return b, nil
}

// awaitBatch reads one batch, and waits if that has to come from tiered storage. The workers go on meanwhile.
func (q *queue) awaitBatch(offset int64) (got wire.Range, err error) {
	err = persist(q.life, func() (err error) {
		got, _, err = q.led.Read(offset, 0, false)
		return err
	}, func(err error) bool {
		loading := errors.Is(err, replica.ErrLoading)
		if loading {
			q.update(func(sharepartition.Now) { q.core.LettersDelayed() })
		}
		return loading
	})
	return got, err
}

// omit leaves the record out of a letter. The log tells of it when the reason changes.
func (q *queue) omit(d *draft, why string) {
	d.original, d.copied, d.omitted = record.Record{}, false, why
	if q.lastOmitted != why {
		q.lastOmitted = why
		q.m.opts.Logger.Warn("a dead letter gets no copy of its record", "group", q.key.Group, "topic", q.topic, "partition", q.key.Partition, "offset", d.offset, "reason", why)
	}
}
