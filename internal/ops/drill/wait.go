package drill

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// until reports whether a condition comes true within a time, and before ctx ends.
func until(ctx context.Context, within time.Duration, holds func() bool) bool {
	for end := time.Now().Add(within); !holds(); time.Sleep(look) {
		if ctx.Err() != nil || time.Now().After(end) {
			return false
		}
	}
	return true
}

// patiently repeats a request until it succeeds or ctx ends, unless a broker answers with an error
// that will not pass by itself.
func patiently(ctx context.Context, try func() error) error {
	t := time.NewTicker(100 * time.Millisecond)
	defer t.Stop()
	for {
		err := try()
		if refused, ok := errors.AsType[*kerr.Error](err); err == nil || (ok && !refused.Retriable) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-t.C:
		}
	}
}
