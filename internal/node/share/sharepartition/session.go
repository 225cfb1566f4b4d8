package sharepartition

import (
	"math"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// The epochs with which a request opens and closes a session.
const (
	OpenEpoch  int32 = 0
	CloseEpoch int32 = -1
)

// maxSessionPartitions bounds the memory of a session, and the work of one of its fetches.
const maxSessionPartitions = 10_000

// Session is what a broker remembers about the fetches of one member: the partitions, so that requests
// need to name only changes, and the epoch that the next request must have.
type Session struct {
	epoch      int32
	partitions []types.PartitionKey
	turn       int
}

// NewSession returns a session after the request that opens it.
func NewSession() *Session { return &Session{epoch: 1} }

// Advance checks the epoch of a request that neither opens nor closes the session.
func (s *Session) Advance(epoch int32) error {
	if epoch != s.epoch {
		return kerrors.New(kerrors.InvalidShareSessionEpoch, "the request has epoch %d, and the session expects %d", epoch, s.epoch)
	}
	s.epoch = s.epoch%math.MaxInt32 + 1
	return nil
}

// Update adds and removes partitions. After an error the session is as it was.
func (s *Session) Update(add, forget []types.PartitionKey) error {
	// A request names each partition that it acknowledges, which is mostly one.
	if len(forget) == 0 && (len(add) == 0 || len(add) == 1 && slices.Contains(s.partitions, add[0])) {
		return nil
	}
	left := make(map[types.PartitionKey]bool, len(s.partitions))
	for _, k := range forget {
		left[k] = true
	}
	next := slices.DeleteFunc(slices.Concat(s.partitions, add), func(k types.PartitionKey) bool {
		skip := left[k]
		left[k] = true // only its first place counts
		return skip
	})
	if len(next) > maxSessionPartitions {
		return kerrors.New(kerrors.InvalidRequest, "a share session has at most %d partitions", maxSessionPartitions)
	}
	s.partitions = next
	return nil
}

// Turn returns the partitions for a fetch. Each fetch begins with the next one, so that a partition with a
// backlog does not starve the others.
func (s *Session) Turn() []types.PartitionKey {
	if len(s.partitions) == 0 {
		return nil
	}
	s.turn %= len(s.partitions)
	all := slices.Concat(s.partitions[s.turn:], s.partitions[:s.turn])
	s.turn++
	return all
}
