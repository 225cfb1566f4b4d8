package testkit

import (
	"context"
	"fmt"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Metric returns the value of a series from the admin listener at host:port; see rig.Metric.
func Metric(ctx context.Context, admin, series string) (string, error) {
	return rig.Metric(ctx, admin, series)
}

// AwaitMetric waits until a series has a value.
func AwaitMetric(t testing.TB, admin, series, want string) {
	t.Helper()
	Await(t, series, func(ctx context.Context) error {
		got, err := Metric(ctx, admin, series)
		if err == nil && got != want {
			return fmt.Errorf("%s shows %s, want %s", admin, got, want)
		}
		return err
	})
}
