package staged

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/ops/mirror/obstacle"
)

// firstCommitMs is how long a group with members gets to commit by itself. Clients do that every five seconds.
const firstCommitMs = 12_000

// NoCommit is the kind of obstacle that --from-start or --from-end resolves.
const NoCommit = "NO COMMIT"

// needsStart reports whether a person must decide where a group starts. Every group needs an offset in each partition of
// its topics. Without one, a consumer with auto.offset.reset=latest would skip what the waiting producers write between
// the switch and its own start.
//
// The offset is the present end of the log. That is right for every consumer if the log is empty. Otherwise it is
// wrong for one with auto.offset.reset=earliest, and no broker knows that setting. The same goes for a group without
// any commit: it may be one that never commits, and reads everything at each start.
func needsStart(s *State, g Group) bool {
	inDoubt := func(l Log) bool { return l.Start < l.End || len(g.Commits) == 0 }
	return !slices.Contains(s.Handed.FromEnd, g.Name) && slices.ContainsFunc(g.Uncommitted, inDoubt)
}

func noCommit(g Group) obstacle.Obstacle {
	var partitions []string
	for _, l := range g.Uncommitted {
		partitions = append(partitions, l.At.String())
	}
	o := obstacle.Obstacle{
		Level: obstacle.Cutover, Kind: NoCommit, Problem: "some partitions have no committed offset", Noun: "group", Names: []string{g.Name},
		Details: []string{fmt.Sprintf("%s has none in %s", g.Name, obstacle.Some(partitions, ", "))},
		Advice:  "Choose --from-start for a group that has auto.offset.reset=earliest or never commits, and --from-end for one with latest.",
	}
	// A group that is not running has no position to lose. But brokers do not show a consumer that uses assign().
	if g.Members == 0 {
		o.Level, o.Problem = obstacle.Confirm, "groups without members lack some offsets"
		o.Advice = "If they are not in use, there is nothing to do. If one is, and has auto.offset.reset=latest, add --from-end GROUP."
	}
	return o
}

func (h *HandoverState) addBegins(group string, offsets map[string]int64) {
	if h.Begins == nil {
		h.Begins = map[string]map[string]int64{}
	}
	if h.Begins[group] == nil {
		h.Begins[group] = map[string]int64{}
	}
	maps.Copy(h.Begins[group], offsets)
}
