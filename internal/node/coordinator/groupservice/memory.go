package groupservice

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// admitMember refuses a member that its group does not have yet, if the budget has no room. The code is the one that
// all clients know for a group that takes no more members.
func (s *Service) admitMember(g *group.Shard, j group.Joiner) error {
	if s.opts.Memory == nil {
		return nil
	}
	return s.admit(j.Group, g.GrowthOfJoin(s.runtime.Now(), j), kerrors.GroupMaxSizeReached)
}

// admitOffsets refuses a commit that adds offsets, if the budget has no room.
func (s *Service) admitOffsets(g *group.Shard, req *kmsg.OffsetCommitRequest) error {
	if s.opts.Memory == nil {
		return nil
	}
	return s.admit(req.Group, g.GrowthOfCommit(req), kerrors.PolicyViolation)
}

func (s *Service) admit(id string, growth coordinator.Growth, refusal kerrors.Code) error {
	partitions := s.opts.Partitions()
	if partitions == 0 {
		return kerrors.CoordinatorNotAvailable
	}
	return s.runtime.Admit(offsetsPartition(runtime.PartitionFor(id, partitions)), growth, refusal)
}

// refusesMembers reports whether the budget has no room for another member of a group.
func (s *Service) refusesMembers(g *group.Shard, id string) bool {
	if s.opts.Memory == nil {
		return false
	}
	growth := g.GrowthOfJoin(s.runtime.Now(), group.NextJoiner(id))
	freeBytes, reserveBytes := s.opts.Memory.Room(memory.Groups)
	if !growth.IsNew {
		freeBytes = max(freeBytes, reserveBytes)
	}
	return growth.SizeBytes > freeBytes
}
