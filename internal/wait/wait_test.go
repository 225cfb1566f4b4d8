package wait

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := Sleep(ctx, time.Second); err != nil {
			t.Errorf("a pause within the deadline: %v", err)
		}
		for _, d := range []time.Duration{time.Hour, 0} {
			if err := Sleep(ctx, d); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("a pause of %v beyond the deadline: %v", d, err)
			}
		}
	})
}

func TestUntilEndsAtSuccessFailureOrDeadline(t *testing.T) {
	failure := errors.New("the check has failed")
	for _, c := range []struct {
		doneAt, failsAt, wantChecks int
		want                        error
	}{
		{doneAt: 1, wantChecks: 1},
		{doneAt: 3, wantChecks: 3},
		{failsAt: 2, wantChecks: 2, want: failure},
		{wantChecks: 5, want: context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 4500*time.Millisecond)
			defer cancel()
			checks := 0
			err := Until(ctx, time.Second, func() (bool, error) {
				checks++
				if checks == c.failsAt {
					return false, failure
				}
				return checks == c.doneAt, nil
			})
			if !errors.Is(err, c.want) || checks != c.wantChecks {
				t.Errorf("%+v: %d checks, and the error %v", c, checks, err)
			}
		})
	}
}

func TestBackoffDoublesUpToItsLimitAndBeginsAgain(t *testing.T) {
	b := Backoff{Min: 10, Max: 35}
	got := []time.Duration{b.Next(), b.Next(), b.Next(), b.Next()}
	failing := b.Failing()
	b.Reset()
	if !failing || b.Failing() {
		t.Errorf("Failing is %t before the reset, and %t after it", failing, b.Failing())
	}
	got = append(got, b.Next())
	if want := []time.Duration{10, 20, 35, 35, 10}; !slices.Equal(got, want) {
		t.Errorf("the pauses are %v, want %v", got, want)
	}
}
