package cluster

import (
	"context"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// readReplacements asks only while a broker is down. The controller's silence or refusal is the gap of the moves
// already, which come with the same request.
func (d *description) readReplacements(ctx context.Context, from *cluster.Reader) {
	if len(d.Fenced) > 0 {
		d.Replacements, _ = from.Replacements(ctx)
	}
}

func showReplacements(a *app.App, d *description) {
	for _, s := range d.Replacements {
		a.Printf("replacement: %s\n", s.Sentence())
	}
}
