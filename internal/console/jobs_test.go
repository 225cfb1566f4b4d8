package console

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestPageThatAsksSeldomGetsTheResultOfASlowJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJobs(jobFresh)
		defer j.stop()
		for i, want := range []bool{true, false, true, false} {
			_, running, err := later(j, "key", func(context.Context, func(int)) (int, error) {
				time.Sleep(2 * patience)
				return 0, nil
			})
			if running != want || err != nil {
				t.Errorf("request %d: running is %v, %v", i, running, err)
			}
			time.Sleep(2 * jobFresh)
		}
	})
}
