package wait

import (
	"context"
	"time"
)

// Sleep pauses for d. It returns the error of ctx if ctx has ended, also when d is 0.
func Sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
	return ctx.Err()
}

// Until calls check at once, and again after each pause of every, until check is done or fails. It returns the error
// of check, or the error of ctx if ctx ends first.
func Until(ctx context.Context, every time.Duration, check func() (done bool, err error)) error {
	for {
		if done, err := check(); done || err != nil {
			return err
		}
		if err := Sleep(ctx, every); err != nil {
			return err
		}
	}
}

// Backoff gives the pauses between the attempts at something that fails. They double from Min to Max.
type Backoff struct {
	Min, Max time.Duration
	last     time.Duration
}

// Next returns the pause after one more failure.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, b.Min), b.Max)
	return b.last
}

// Failing reports whether there was a failure since the last Reset.
func (b *Backoff) Failing() bool { return b.last > 0 }

// Reset makes the next pause the shortest again. Call it after a success.
func (b *Backoff) Reset() { b.last = 0 }
