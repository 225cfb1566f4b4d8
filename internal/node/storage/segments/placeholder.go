package segments

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// placeholder is what a recovery finds of a log that has deleted all its records on a full disk, and has crashed before
// that was finished (segment.ShrinkToPlaceholder).
type placeholder struct {
	// end is where the deleted records ended, or 0 if the log does not begin with a placeholder.
	end int64
}

// watchPlaceholder changes from so that the recovery notices a placeholder. Recovery reads a last segment without an
// index from its beginning, so the many small logs of a broker cost no further read.
func (l *List) watchPlaceholder(from *Start, names []string) (*placeholder, error) {
	v, p := l.View(), &placeholder{}
	if from.Clean || len(v) > 2 {
		return p, nil
	}
	base, visit := v[0].BaseOffset(), from.Visit
	from.Visit = func(b record.Batch) {
		if b.BaseOffset() == base && b.IsPlaceholder() {
			p.end = b.NextOffset()
		}
		if visit != nil {
			visit(b)
		}
	}
	if len(v) == 1 && !slices.Contains(names, segment.FileName(base, segment.IndexSuffix)) {
		return p, nil
	}
	var err error
	p.end, err = v[0].PlaceholderEnd()
	if p.end > 0 && from.RecoveryPoint <= p.end { // the old batches may still follow, and the index may still lead to them
		from.RecoveryPoint = base
	}
	return p, err
}

// covers reports whether a tail is a copy of deleted batches.
func (p *placeholder) covers(t segment.Tail) bool {
	return p.end > 0 && len(t.Batches) >= record.HeaderSize && record.Batch(t.Batches).BaseOffset() < p.end
}
