package scheduler

import (
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
)

const (
	// Copying the tails is most of the work of a round, and up to a fifth of a node's.
	coresPerCopier, maxCopiers = 4, 8
	// minLogsPerCopier are worth waking another goroutine.
	minLogsPerCopier = 32
)

// tailCopy is the result of Log.CopyTail.
type tailCopy struct {
	entry journal.Entry
	ok    bool
}

// copiers copy the tails of a large round on several cores. Journal.mu guards them.
type copiers struct {
	copies []tailCopy
	memory []byte
}

// copyAhead returns copies for the logs at the front, as many as a round takes. It returns none if that is not worth it.
// A copy that is not used does no harm, because only OnJournaled makes one count, and a round has each log once.
func (c *copiers) copyAhead(logs []*Entry, maxWorkers int, limits tailLimits) []tailCopy {
	workers := min(maxWorkers, len(logs)/minLogsPerCopier)
	if workers < 2 {
		return nil
	}
	c.memory = slices.Grow(c.memory[:0], maxRoundBytes)
	free := c.memory[:maxRoundBytes]
	clear(c.copies)
	c.copies = c.copies[:0]
	for i, e := range logs {
		sizeBytes := min(e.Log.TailBytes(), limits.at(i))
		if sizeBytes > int64(len(free)) {
			break
		}
		var ahead tailCopy
		ahead.entry.Batches = free[:0:sizeBytes] // a tail that grows meanwhile gets memory of its own
		c.copies = append(c.copies, ahead)
		free = free[sizeBytes:]
	}
	var running sync.WaitGroup
	for worker := range workers {
		running.Go(func() {
			for i := worker * len(c.copies) / workers; i < (worker+1)*len(c.copies)/workers; i++ {
				ahead := &c.copies[i]
				ahead.entry, ahead.ok = logs[i].Log.CopyTail(ahead.entry.Batches, limits.at(i))
			}
		})
	}
	running.Wait()
	return c.copies
}
