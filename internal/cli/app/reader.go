package app

import (
	"bufio"
	"context"
	"strings"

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

// Confirm asks a question at a terminal, and returns an error unless the answer is yes. Without a
// terminal it says that what, such as "deleting x", needs --yes.
func (a *App) Confirm(question, what string) error {
	if !a.Interactive {
		return Refused("%s needs a yes", what).Fix("add --yes")
	}
	a.Note("%s Type yes to go on%s.", question, a.Where())
	if line, _ := bufio.NewReader(a.In).ReadString('\n'); strings.TrimSpace(line) != "yes" {
		return Refused("nothing was changed")
	}
	return nil
}
