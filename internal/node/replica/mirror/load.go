package mirror

import (
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// maxLoadedOffset leaves room for the records that follow a restore.
const maxLoadedOffset = 1 << 62

// NextOfLoad returns the next step of a load, or Nothing once the log has all of it. It passes over the batches that
// the log has already, and stamps the others in place.
func NextOfLoad(load mirroring.Load, l Local, leaderEpoch int32) (Step, error) {
	switch {
	case l.End < load.After:
		return Step{}, kerrors.New(kerrors.OffsetOutOfRange, "the log ends at %d, and has had the records up to %d", l.End, load.After)
	case load.Start > maxLoadedOffset:
		return Step{}, kerrors.New(kerrors.InvalidRequest, "no log can start at %d", load.Start)
	case l.End < load.Start && !l.empty():
		return Step{}, kerrors.New(kerrors.InvalidRequest, "the log has records below %d already", load.Start)
	case l.End < load.Start:
		return Step{Action: StartAgain, End: l.End, Start: load.Start, Loads: true}, nil
	}
	rest := load.Batches
	var next int64
	for b, err := range record.Batches(load.Batches) {
		if err == nil && b.NextOffset() > l.End {
			err = b.Verify()
		}
		if err == nil {
			err = checkPlace(b, next, maxLoadedOffset)
		}
		switch {
		case err != nil:
			return Step{}, kerrors.New(kerrors.InvalidRecord, "the batch after offset %d: %v", next, err)
		case b.NextOffset() <= l.End:
			rest = rest[len(b):]
		case b.BaseOffset() < l.End && !l.empty():
			return Step{}, kerrors.New(kerrors.InvalidRecord, "the log ends at %d, within a batch", l.End)
		default:
			mirroring.Stamp(b, leaderEpoch)
		}
		next = b.NextOffset()
	}
	if len(rest) == 0 {
		return Step{}, nil
	}
	return Step{Action: Append, End: l.End, Batches: rest, Loads: true}, nil
}
