package testkit

import (
	"context"
	"errors"
	"testing"
	"time"
)

// Patience is how long a condition may take. It is generous, for overloaded machines.
const Patience = 4 * time.Minute

// attemptTimeout ends an attempt that waits for a node which is gone.
const attemptTimeout = 20 * time.Second

// Await calls try until it returns nil. It ends the test with the last error after Patience, or
// as soon as something else has failed the test. It logs long waits, which often point to a
// timeout that should not have been needed.
func Await(t testing.TB, what string, try func(context.Context) error) {
	t.Helper()
	var last error
	failedBefore := t.Failed()
	for begin := time.Now(); ; {
		ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
		err := try(ctx)
		cancel()
		if err == nil {
			if waited := time.Since(begin); waited > 10*time.Second {
				t.Logf("waited %v for %s: %v", waited.Round(time.Second), what, last)
			}
			return
		}
		if last = err; t.Failed() != failedBefore || time.Since(begin) > Patience {
			t.Fatalf("waiting for %s: %v", what, err)
		}
		time.Sleep(min(time.Millisecond+time.Since(begin)/10, 100*time.Millisecond)) // which adds a tenth to the wait at most
	}
}

// Until is Await for a condition that has no more to say than yes or no.
func Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Await(t, what, func(context.Context) error {
		if !holds() {
			return errors.New("it has not happened")
		}
		return nil
	})
}
