package group

import (
	"context"
	"fmt"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/groups"
)

// client changes groups, and has the reader for them.
type client struct {
	*app.Admin
	reader *cluster.Reader
}

func connect(ctx context.Context, a *app.App) (*client, error) {
	adm, err := a.Admin(ctx)
	if err != nil {
		return nil, err
	}
	return &client{adm, cluster.New(adm.Raw, a.Timeout)}, nil
}

// unread ends a command that has shown rows. It returns an error if some could not be read completely.
func unread(ctx context.Context, a *app.App, adm *client, rows []groups.Position) error {
	var gaps cover.Gaps
	for _, r := range rows {
		if r.Unread {
			gaps = append(gaps, cover.Gap{Cause: cover.NotRead, What: fmt.Sprintf("%s/%d", r.Topic, r.Partition), Why: r.Problem})
		}
	}
	if len(gaps) == 0 {
		gaps = adm.reader.HiddenTopics(ctx, nil)
	}
	return a.EndListing(gaps)
}

// number returns the value for a table, or "-".
func number(n *int64) any {
	if n == nil {
		return "-"
	}
	return *n
}

// load describes a group of either type.
func load(ctx context.Context, adm *client, name string) (groups.View, error) {
	v, err := groups.Load(ctx, adm.reader, name)
	if err != nil {
		return v, app.From(err)
	}
	return v, nil
}

// positions returns where a group is in each partition.
func positions(ctx context.Context, adm *client, v groups.View) ([]groups.Position, error) {
	rows, err := groups.Positions(ctx, adm.reader, v)
	if err != nil {
		return nil, app.From(err)
	}
	return rows, nil
}
