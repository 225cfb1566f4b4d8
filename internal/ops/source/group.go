package source

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/tidemark-io/tidemark/internal/client/ledger"
	"github.com/tidemark-io/tidemark/internal/client/logread"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// readFileOf is readFile for the effects of a group. A file may have a field "group" with a meaning
// of its own, such as a group of customers. That is taken to be so, and the field is left out, if
// no line names the group or any other that the cluster has.
func readFileOf(ctx context.Context, cl logread.Client, group string, at Place, s shape, each Each) (unfinished int, err error) {
	from, lists := cl.(*cluster.Reader)
	if _, named := at.names[ledger.FieldGroup]; named || !lists || group == "" {
		return readFile(ctx, at, s, each)
	}
	own := sync.OnceValue(func() bool { return namesNoGroup(ctx, from, group, at, s) })
	return readFile(ctx, at, s, func(e *ledger.Entry) error {
		if e.Group != "" && e.Group != group && own() {
			e.Group = ""
		}
		return each(e)
	})
}

// namesNoGroup reports whether it is certain that no line of a file names a consumer group.
func namesNoGroup(ctx context.Context, from *cluster.Reader, group string, at Place, s shape) bool {
	listing, err := from.Groups(ctx)
	whole, _ := listing.Whole()
	if err != nil || whole == nil {
		return false
	}
	listed, found := whole.Data(), errors.New("a line names a group")
	_, err = readFile(ctx, at, s, func(e *ledger.Entry) error {
		_, known := slices.BinarySearchFunc(listed, e.Group, func(g cluster.Listed, name string) int { return strings.Compare(g.Name, name) })
		if e.Group != "" && (known || e.Group == group) {
			return found
		}
		return nil
	})
	return err == nil
}
