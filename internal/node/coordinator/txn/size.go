package txn

import (
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/timeline"
)

const (
	// idBytes is the measured memory of a transactional id, without its text.
	idBytes = 320
	// partitionBytes is for each partition of a transaction that is not complete.
	partitionBytes = 64
)

// Sizes tells the estimated memory of each id.
func (s *Shard) Sizes(tell func(id string, sizeBytes int)) {
	for id, st := range s.states.All(timeline.Latest) {
		tell(id, idBytes+len(id)+partitionBytes*len(st.Partitions))
	}
}

// GrowthOfInit returns what Init would add.
func (s *Shard) GrowthOfInit(id string) coordinator.Growth {
	if _, known := s.latest(id); known {
		return coordinator.Growth{}
	}
	return coordinator.Growth{SizeBytes: int64(idBytes + len(id)), IsNew: true, What: "a new transactional id"}
}
