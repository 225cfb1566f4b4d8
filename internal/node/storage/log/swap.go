package log

import (
	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
)

// swapIn puts fetched segments in the place of all that begin in [from, end), and closes the gaps there. The summary
// has the swap before an old segment goes, so a start finishes it. A shortage after that leaves a gap. The caller holds
// l.txnCheck.mu, l.files and l.mu.
func (l *Log) swapIn(from, end int64, parts []*Filling) error {
	swap := segments.Swap{From: from, End: end}
	for _, f := range parts {
		if err := f.prepare(); err != nil {
			return err
		}
		swap.Fetched = append(swap.Fetched, l.segs.Describe(f.seg, f.next))
	}
	if err := l.segs.PrepareSwap(); err != nil {
		return err
	}
	s := l.summary(true)
	s.Swap = swap
	if err := l.permit(s); err != nil {
		return err
	}
	if err := l.takeOut(l.segs.View().SealedBetween(from, end)); err != nil {
		return err
	}
	for _, f := range parts {
		if err := f.insert(); err != nil {
			return err
		}
		l.apply(ranges.ServeFrom(f.from), ranges.Close(from, f.next))
	}
	l.apply(ranges.Close(from, end))
	return nil
}

// takeOut durably removes sealed segments. Their gap comes first, so that no reader passes over their offsets. The
// caller holds l.files and l.mu.
func (l *Log) takeOut(gone segments.View) error {
	return l.segs.TakeOut(gone, func(g ranges.Gap) { l.apply(ranges.Lose(g)) })
}
