package app

import (
	"context"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// Reader connects to the cluster. Commands read and change a cluster through the result, which they must close.
func (a *App) Reader(ctx context.Context) (*cluster.Reader, error) {
	cl, err := a.Client(ctx)
	if err != nil {
		return nil, err
	}
	return cluster.New(cl, a.Timeout), nil
}

// WithReader connects to the cluster and calls do, whose context ends after --timeout.
func (a *App) WithReader(ctx context.Context, do func(context.Context, *cluster.Reader) error) error {
	from, err := a.Reader(ctx)
	if err != nil {
		return err
	}
	defer from.Close()
	ctx, cancel := a.Request(ctx)
	defer cancel()
	return do(ctx, from)
}
