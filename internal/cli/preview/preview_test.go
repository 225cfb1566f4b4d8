package preview

import (
	"io"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
)

func TestALossNeedsEachNameTyped(t *testing.T) {
	losses := []*admin.Plan{{Typed: "orders"}, {Typed: "empty", Needless: "Nothing to do."}, {Typed: "stock"}}
	for _, c := range []struct {
		plans []*admin.Plan
		typed string
		code  int
	}{
		{losses, "orders\r\nstock\n", app.ExitPass},
		{losses, "yes\nyes\n", app.ExitRefused},
		{losses, "orders\n", app.ExitRefused},
		{losses, "Orders\nstock\n", app.ExitRefused},
		{[]*admin.Plan{{}}, "yes\n", app.ExitPass},
		{[]*admin.Plan{{}}, "\n", app.ExitRefused},
	} {
		a := &app.App{In: strings.NewReader(c.typed), Err: io.Discard, Interactive: true}
		if err := ask(a, "it", c.plans); app.Code(err) != c.code {
			t.Errorf("%q: %v, want exit code %d", c.typed, err, c.code)
		}
	}
}
