package admin

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// ThrottledError is the cause of a request that controller_mutation_rate has refused (KIP-599). The request has changed
// nothing, and may be repeated after Pause.
type ThrottledError struct{ Pause time.Duration }

// Error implements error.
func (e *ThrottledError) Error() string { return e.Unwrap().Error() }

// Unwrap returns Kafka's error.
func (e *ThrottledError) Unwrap() error { return kerr.ThrottlingQuotaExceeded }

// withPause adds the throttle time of a response to its error, if the quota is the cause.
func withPause(err error, throttleMs int32) error {
	if e, ok := errors.AsType[*cluster.Error](err); ok && errors.Is(err, kerr.ThrottlingQuotaExceeded) {
		e.Err = &ThrottledError{milliseconds(int64(throttleMs))}
	}
	return err
}
