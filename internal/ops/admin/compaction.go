package admin

import (
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

const cleanupPolicy = "cleanup.policy"

// sparedByCompaction has the settings that keep records from compaction for a time, each with what it keeps.
var sparedByCompaction = map[string]string{
	"min.compaction.lag.ms": "the earlier records of a key",
	"delete.retention.ms":   "tombstones",
}

// weighCompaction warns of the edits after which a compacted topic deletes records sooner. now has its cleanup.policy.
func (p *Plan) weighCompaction(now []cluster.Setting, edits []edit) {
	policy := valueOf(now, cleanupPolicy)
	if i := slices.IndexFunc(edits, func(e edit) bool { return e.name == cleanupPolicy }); i >= 0 {
		policy = edits[i].after
	}
	if !strings.Contains(policy, "compact") {
		return
	}
	for _, e := range edits {
		spared, spares := sparedByCompaction[e.name]
		before, after, known := e.limits()
		if !spares || known && after >= before {
			continue
		}
		when := "a time that the cluster does not tell"
		if known {
			when = words.Time(milliseconds(after))
		}
		why := "Compaction may delete " + spared + " after " + when + ", also those that a group has not read yet."
		p.warn("%s", why)
		p.Losing = append(p.Losing, LosingEdit{e.name, e.after, why})
	}
}
