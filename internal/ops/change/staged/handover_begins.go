package staged

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/text/words"
)

// firstCommitMs is how long a group with members gets to commit by itself. Clients do that every five seconds.
const firstCommitMs = 12_000

// beginsKnown makes sure that every group has an offset in each partition of its topics. Without one, a consumer with
// auto.offset.reset=latest would skip what the waiting producers write between the switch and its own start.
//
// The offset is the present end of the log. That is right for every consumer if the log is empty. Otherwise it is
// wrong for one with auto.offset.reset=earliest, and no broker knows that setting, so a person must decide. The same
// goes for a group without any commit: it may be one that never commits, and reads everything at each start.
func beginsKnown(s *State, r *HandoverReading) (Order, bool) {
	var noted HandoverState
	var doubts []string
	for _, g := range r.Groups {
		if len(g.Uncommitted) == 0 {
			continue
		}
		for _, l := range g.Uncommitted {
			noted.addBegins(g.Name, map[string]int64{l.At.String(): l.End})
		}
		i := slices.IndexFunc(g.Uncommitted, func(l Log) bool { return l.Start < l.End || len(g.Commits) == 0 })
		if i < 0 {
			continue
		}
		doubt := fmt.Sprintf("group %s has no commit in %v", g.Name, g.Uncommitted[i].At)
		if more := len(g.Uncommitted) - 1; more > 0 {
			doubt += " and " + words.Of(more, "further partition")
		}
		if g.Members > 0 && r.NowMs-s.SinceMs < firstCommitMs {
			return order(Waits, "%s yet", doubt), false
		}
		doubts = append(doubts, doubt)
	}
	switch {
	case len(doubts) > 0:
		return order(Halt, "NO COMMIT: %s. --resume lets such a group begin where the partition ends now, which is right for "+
			"auto.offset.reset=latest. If it has earliest, or never commits, add --from-start GROUP",
			strings.Join(doubts, "; ")).noting(noted), false
	case len(noted.Begins) > 0:
		return order(Waits, "%s will get a commit in empty partitions", words.Of(len(noted.Begins), "group")).
			by(NoteBegins).noting(noted), false
	}
	return Order{}, true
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
