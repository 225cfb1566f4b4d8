package consume

import (
	"testing"
	"time"
)

func TestWhereReadingStarts(t *testing.T) {
	now := time.UnixMilli(10_000_000)
	for _, tc := range []struct {
		from     string
		at, want int64
	}{
		{"start", -1, 5}, {"beginning", -1, 5}, {"end", -1, 20}, {"7", -1, 7}, {"+7", -1, 7},
		{"@5000", 9, 9}, {"1s", -1, 20}, {"1970-01-01T00:00:01Z", 9, 9},
	} {
		w, err := parseFrom(tc.from, now)
		if got := w.resolve(5, 20, tc.at); err != nil || got != tc.want {
			t.Errorf("%s resolves to %d, %v, want %d", tc.from, got, err, tc.want)
		}
	}
	for _, in := range []string{"noon", "@x", "--5", "2026-12-25"} {
		if got, err := parseFrom(in, now); err == nil {
			t.Errorf("parseFrom(%q) = %+v, want an error", in, got)
		}
	}
}
