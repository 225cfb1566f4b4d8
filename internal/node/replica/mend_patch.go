package replica

import (
	"context"
	"errors"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Another replica's version of a compacted segment may lack tombstones and markers that this log still needs, or have
// values that it has deleted. So a damaged segment keeps all its intact batches, and only the others are fetched.

var errNoPatch = errors.New("the damaged batches cannot be replaced alone")

// patcher writes a damaged segment anew.
type patcher struct {
	source *mendSource
	f      *log.Filling
	// The batches that it has come past end at offset next, and at the position pos of the file.
	next, pos int64
	// isShorter is set if the source has compacted a batch that is damaged here.
	isShorter bool
}

// patch fills f with the segment of g. It reports whether that has its former size.
func (r *mendRound) patch(ctx context.Context, s *mendSource, f *log.Filling, g log.Gap) (isExact bool, err error) {
	seg, end := log.SegmentAt(r.l, g.Start)
	if seg.BaseOffset() != g.Start || end != g.End {
		return false, errNoPatch
	}
	p := patcher{source: s, f: f, next: g.Start}
	var complete bool
	unread := seg.WithRest(func(whole segment.Rest) (unread error) {
		complete, unread = whole.Search(func(b record.Batch, pos int64) {
			if err == nil {
				err = p.keep(ctx, b, pos, end)
			}
		})
		return unread
	})
	if err != nil {
		return false, err
	}
	if unread != nil || !complete {
		return false, errNoPatch
	}
	if err := p.fetch(ctx, end, seg.Size()-p.pos); err != nil {
		return false, err
	}
	f.SkipRest()
	return !p.isShorter, nil
}

// keep adds an intact batch, after the replacement for any damage before it.
func (p *patcher) keep(ctx context.Context, b record.Batch, pos, end int64) error {
	if b.BaseOffset() < p.next || b.BaseOffset() >= end || b.NextOffset() > end { // no CRC tells which base offset is wrong
		return errNoPatch
	}
	if pos > p.pos {
		if err := p.fetch(ctx, b.BaseOffset(), pos-p.pos); err != nil {
			return err
		}
	}
	p.next = b.NextOffset()
	p.pos = pos + int64(len(b))
	if p.next <= p.f.Next() { // below the log start
		return nil
	}
	return p.add(b, p.next)
}

// fetch adds the source's batches below end. If they are larger than the damaged ones, they have records that were
// compacted here, and need the source's tombstones too.
func (p *patcher) fetch(ctx context.Context, end, damagedBytes int64) error {
	for p.f.Next() < end {
		records, next, err := p.source.readIntact(ctx, p.f.Next(), end)
		damagedBytes -= int64(len(records))
		if damagedBytes < 0 || errors.Is(err, errSourceLacks) {
			return errNoPatch
		}
		if err != nil {
			return err
		}
		if len(records) == 0 {
			break
		}
		if err := p.add(records, next); err != nil {
			return err
		}
	}
	p.isShorter = p.isShorter || damagedBytes > 0
	return nil
}

// add appends batches that end at offset next.
func (p *patcher) add(records []byte, next int64) error {
	err := p.f.Append(records, func(record.Batch) bool { return true })
	if err == nil && p.f.Next() != next {
		return errNoPatch
	}
	return err
}
