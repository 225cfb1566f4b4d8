package staged

import (
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Generation records a change of the way from keys to partitions. Partitions only become more, so
// the id of a topic and their number name a routing generation.
type Generation struct {
	TopicID       types.UUID `json:"topic_id"`
	OldPartitions int32      `json:"old_partitions"`
	Partitions    int32      `json:"partitions"`
	// Partitioners are those that explain where the last keys of the old generation went. Without
	// one, a record does not show to which generation it belongs.
	Partitioners []string `json:"partitioners"`
}

// String describes the change for people.
func (g *Generation) String() string {
	how := "the senders' partitioner is not known"
	if len(g.Partitioners) > 0 {
		how = "the senders place keys by " + strings.Join(g.Partitioners, " or ")
	}
	return fmt.Sprintf("routing generation: %d partitions, before %d; %s", g.Partitions, g.OldPartitions, how)
}
