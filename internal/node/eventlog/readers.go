package eventlog

import (
	"context"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/history/store"
	"github.com/tidemark-io/tidemark/internal/extension/series"
)

const (
	// maxReaders is how many queries read the files at a time.
	maxReaders = 2
	// readTimeout ends before a tool takes the node for silent. The later requests of its connection wait as long.
	readTimeout = 3 * time.Second
)

// await waits for work until ctx ends, so that a disk that hangs holds up neither an answer nor a stop.
func await(ctx context.Context, work func()) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// readers has an element for each query that is reading the files.
type readers chan struct{}

// read runs a query when there is room for it. After an error, that may still be running.
func (r readers) read(ctx context.Context, query func(context.Context)) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return await(ctx, func() {
		select {
		case r <- struct{}{}:
			query(ctx)
			<-r
		case <-ctx.Done():
		}
	})
}

// SeriesReader answers questions for series within a limit of time, even if the disk hangs.
type SeriesReader struct {
	keeper  *store.Monitor
	readers readers
}

// NewSeriesReader returns a reader of what k keeps.
func NewSeriesReader(k *store.Monitor) *SeriesReader {
	return &SeriesReader{k, make(readers, maxReaders)}
}

// Answer does not call visible after it has returned.
func (r *SeriesReader) Answer(ctx context.Context, q series.Question, visible func(series.Key) bool) series.Answer {
	var a series.Answer
	var deciding sync.Mutex
	err := r.readers.read(ctx, func(ctx context.Context) {
		a = r.keeper.Answer(nowMs(), q, func(k series.Key) bool {
			deciding.Lock()
			defer deciding.Unlock()
			return ctx.Err() == nil && visible(k)
		})
	})
	deciding.Lock()
	defer deciding.Unlock()
	if err != nil {
		return series.Answer{Problem: "its files were not read in time"}
	}
	return a
}
