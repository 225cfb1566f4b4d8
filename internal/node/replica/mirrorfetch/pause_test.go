package mirrorfetch

import (
	"testing"
	"time"
)

func TestASourceThatAnswersAtOnceWithNothingIsNotAskedWithoutAPause(t *testing.T) {
	for name, c := range map[string]struct {
		partitions, bytes int
		wait, took, want  time.Duration
	}{
		"nothing, at once":           {1, 0, maxWait, 0, minEmptyRound},
		"nothing, after the wait":    {1, 0, maxWait, maxWait, 0},
		"nothing, during a nap":      {1, 0, minNap, minNap, 0},
		"a record":                   {1, 100, maxWait, 0, 0},
		"a record in one of so many": {1000, 100, maxWait, 0, 1000 * pausePerPartition},
	} {
		if got := pauseAfter(c.partitions, c.bytes, maxResponseBytes, c.wait, c.took); got != c.want {
			t.Errorf("%s: a pause of %v, want %v", name, got, c.want)
		}
	}
}
