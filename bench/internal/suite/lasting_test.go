package suite

import (
	"testing"
	"time"
)

func TestLastingOutlastsThePageCacheAndFitsTheDisk(t *testing.T) {
	const gib = 1 << 30
	for name, c := range map[string]struct {
		long                 time.Duration
		background, free     int64
		leadInBytes, atLeast int64
	}{
		"whole":         {lastingTime, 2 * gib, 40 * gib, 3 * gib, 2 * gib},
		"much memory":   {lastingTime, 50 * gib, 40 * gib, 11 * gib, 10 * gib},
		"an experiment": {time.Second, 2 * gib, 40 * gib, gib / 2, 0},
	} {
		plan := planLasting(c.long, c.background, c.free)
		if plan.leadInBytes != c.leadInBytes || plan.minBytes != c.atLeast {
			t.Errorf("%s: %+v", name, plan)
		}
	}
}
