package consumer

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// TestRegexLimits: an expression that needs gigabytes to compile, or seconds to match one
// topic name, is refused before it is compiled. A long list of topic names is accepted.
func TestRegexLimits(t *testing.T) {
	var names []string
	for i := range 400 {
		names = append(names, fmt.Sprintf("shop.orders.payments.v1.region-%03d", i))
	}
	for _, tc := range []struct {
		name, expression string
		ok               bool
	}{
		{"names", strings.Join(names, "|"), true},
		{"any length", "shop\\..{1,249}", true},
		{"repetitions", strings.Repeat("(a?){1000}", 300), false},
		{"nested repetitions", strings.Repeat("((a?b?){30}){30}", 100), false},
		{"too long for a record's key", strings.Repeat("a", 32_768), false},
		{"made whole by the anchors", "a)|(b", false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			err := CheckRegex(tc.expression)
			runtime.ReadMemStats(&after)
			if tc.ok != (err == nil) || !tc.ok && kerrors.CodeOf(err) != kerrors.InvalidRegularExpression {
				t.Error(err)
			}
			if got := after.TotalAlloc - before.TotalAlloc; got > 32<<20 {
				t.Errorf("took %d MiB", got>>20)
			}
			if err != nil && len(err.Error()) > 500 {
				t.Errorf("the error repeats the expression: %d bytes", len(err.Error()))
			}
		})
	}
}
