package load

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/wait"
)

// Lag holds producers back while their consumers are far behind. Without it, a broker could raise its rate by serving
// only the producers.
type Lag struct {
	MaxBytes int64

	bytes atomic.Int64
	// stopped is set when the consumers have ended.
	stopped atomic.Bool
}

// send waits until the consumers are near enough, and counts a request. A nil Lag never waits.
func (l *Lag) send(sizeBytes int64) {
	if l == nil {
		return
	}
	for l.bytes.Load() > l.MaxBytes && !l.stopped.Load() {
		_ = wait.Sleep(context.Background(), time.Millisecond) // that context does not end
	}
	l.bytes.Add(sizeBytes)
}
