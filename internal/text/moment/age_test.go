package moment

import "testing"

func TestARecordWithoutATimestampHasNoAge(t *testing.T) {
	for _, c := range []struct {
		timestampMs, ageMs int64
		dated              bool
	}{{400, 600, true}, {0, 1000, true}, {1200, -200, true}, {-1, 0, false}, {-1 << 63, 0, false}} {
		if ageMs, dated := Age(1000, c.timestampMs); ageMs != c.ageMs || dated != c.dated {
			t.Errorf("%+v: %d, %v", c, ageMs, dated)
		}
	}
}
