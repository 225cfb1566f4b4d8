package cluster

import (
	"context"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/companion"
)

// Companions reads the commits of the companion of each group, in the order of names. Most groups have none, so it asks
// once, and does not wait for a coordinator that moves.
func (r *Reader) Companions(ctx context.Context, names []string) []Group {
	companions := make([]string, len(names))
	for i, name := range names {
		companions[i] = companion.Of(name)
	}
	found := r.coordinators(ctx, companions)
	groups := make([]Group, len(names))
	held := map[int32][]*Group{}
	for i, name := range companions {
		c := found[name]
		groups[i] = Group{Name: name, Coordinator: c.value, Err: c.err}
		if c.err == nil {
			held[c.value] = append(held[c.value], &groups[i])
		}
	}
	Each(slices.Collect(maps.Keys(held)), func(coordinator int32) struct{} {
		for some := range slices.Chunk(held[coordinator], maxGroups) {
			r.commits(ctx, coordinator, some, true)
		}
		return struct{}{}
	})
	r.nameTopics(ctx, groups)
	return groups
}
