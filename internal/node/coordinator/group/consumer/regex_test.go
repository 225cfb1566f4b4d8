package consumer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit/allocs"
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
			const limit = 32 << 20
			var err error
			got := allocs.Bytes(limit, func() { err = CheckRegex(tc.expression) })
			if tc.ok != (err == nil) || !tc.ok && kerrors.CodeOf(err) != kerrors.InvalidRegularExpression {
				t.Error(err)
			}
			if got > limit {
				t.Errorf("took %d MiB", got>>20)
			}
			if err != nil && len(err.Error()) > 500 {
				t.Errorf("the error repeats the expression: %d bytes", len(err.Error()))
			}
		})
	}
}
