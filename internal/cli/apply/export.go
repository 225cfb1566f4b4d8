package apply

import (
	"context"
	"slices"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/desired"
)

// export prints the cluster as a file. One that lacks a part is undecided, because --prune would remove that part.
func export(ctx context.Context, a *app.App) error {
	c, err := connect(ctx, a)
	if err != nil {
		return err
	}
	defer c.Reader.Close()
	state, unread := cover.Seen(c.ReadAll(ctx))
	doc, unnamed := cover.Seen(desired.Export(state))
	text, err := doc.YAML()
	if err != nil {
		return app.Failed("write the file: %w", err)
	}
	gaps := slices.Concat(unread, unnamed)
	if a.JSON() {
		err = a.Emit(doc)
	} else {
		for _, gap := range gaps {
			a.Printf("# LEFT OUT: %s\n", gap)
		}
		if _, err = a.Out.Write(text); err != nil {
			err = app.Failed("write the file: %w", err)
		}
	}
	if err == nil && len(gaps) > 0 {
		return app.Undecided(gaps)
	}
	return err
}
