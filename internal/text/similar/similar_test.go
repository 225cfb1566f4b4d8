package similar

import (
	"strings"
	"testing"
)

func TestTheNearestNamesComeFirst(t *testing.T) {
	known := []string{"borders", "orders", "offers", "payments"}
	for name, want := range map[string]string{
		"order": "orders borders", "ORDERS": "orders borders offers", "paymnets": "payments", "refunds": "", "": "",
	} {
		if got := strings.Join(Names(name, known, 2), " "); got != want {
			t.Errorf("%q is like %q, want %q", name, got, want)
		}
		if first, _, _ := strings.Cut(want, " "); Nearest(name, known, 2) != first {
			t.Errorf("the nearest to %q is %q", name, Nearest(name, known, 2))
		}
	}
}
