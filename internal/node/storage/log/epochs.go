package log

import (
	"errors"
	"log/slog"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/epochcache"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// epochs are the leader epochs of a log. Log.mu guards the two fields; the cache has a
// lock of its own.
type epochs struct {
	*epochcache.Cache
	latest int32 // to compare with at each append
	// behind is set when a truncation could not write the file. The next append writes it
	// first, and fails if that fails.
	behind bool
}

// openEpochs reads the epoch file. If it does not parse, recovery fills the cache again.
func openEpochs(fs vfs.FS, path string, logger *slog.Logger) (epochs, error) {
	cache, err := epochcache.New(fs, path)
	if errors.Is(err, checkpoint.ErrCorrupt) {
		logger.Warn("rebuilding the leader epochs from the log", "file", path, "reason", err)
		err = nil
	}
	return epochs{Cache: cache}, err
}

// assign records that epoch begins at offset. Most appends are in the current epoch, and
// then it only compares.
func (e *epochs) assign(epoch int32, offset int64) error {
	if epoch == e.latest && !e.behind || epoch < 0 {
		return nil
	}
	e.AssignNoFlush(epoch, offset)
	var err error
	if e.behind {
		err = e.Flush()
	}
	e.behind = err != nil
	e.latest = e.LatestEpoch()
	return err
}

// truncate removes the epochs that begin at or above offset.
func (e *epochs) truncate(offset int64) error {
	_, err := e.TruncateFromEnd(offset)
	e.latest = e.LatestEpoch()
	return e.written(err)
}

// drop is like truncate, and leaves the file to catchUp. The file must keep an epoch as long as
// a power cut can bring its records back.
func (e *epochs) drop(offset int64) {
	e.TruncateFromEndNoFlush(offset)
	e.behind = e.behind || e.LatestEpoch() != e.latest
	e.latest = e.LatestEpoch()
}

// replace puts other epochs in the place of all, and leaves the file to catchUp.
func (e *epochs) replace(others []tier.Epoch) {
	e.Clear()
	for _, other := range others {
		e.AssignNoFlush(other.Epoch, other.StartOffset)
	}
	e.behind = true
	e.latest = e.LatestEpoch()
}

// catchUp writes the file if it is behind.
func (e *epochs) catchUp() error {
	if !e.behind {
		return nil
	}
	e.behind = false
	return e.written(e.Flush())
}

// written takes the result of writing the file. A shortage is no error yet (see behind).
func (e *epochs) written(err error) error {
	e.behind = e.behind || err != nil
	if vfs.IsShortage(err) {
		return nil
	}
	return err
}

// settle removes epochs that lie outside [start, end). If the epoch file is missing, it
// reads the epochs from the batches, which begin at local.
func (e *epochs) settle(segs *segments.List, start, local, end int64) error {
	if err := e.truncate(end); err != nil {
		return err
	}
	e.TruncateFromStart(start)
	if e.LatestEpoch() < 0 && end > local {
		err := segs.Walk(local, func(b record.Batch, _ *segment.Segment) error { e.Visit(b); return nil })
		// A full disk does not stop the start: the next append has to write the file.
		if err == nil && e.LatestEpoch() >= 0 {
			err = e.Flush()
			e.behind = e.behind || err != nil
		}
		if err != nil && !vfs.IsShortage(err) {
			return err
		}
	}
	e.latest = e.LatestEpoch()
	return nil
}
