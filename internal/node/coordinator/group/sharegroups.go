package group

import (
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/share"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// isTaken reports whether a classic group, a consumer group or committed offsets have this id.
func (s *Shard) isTaken(id string, asOf int64) bool {
	_, ok := s.group(id, asOf)
	return ok || s.live[id] != nil
}

// IsShareGroup reports whether id is that of a share group. Releases without share groups have skipped their
// records, and may have given the id to a group of another kind. That newer group counts.
func (s *Shard) IsShareGroup(id string, asOf int64) bool {
	return s.shares.Has(id, asOf) && !s.isTaken(id, asOf)
}

// Shares returns the share groups for a request about id, unless a group of another kind has that id.
func (s *Shard) Shares(id string) (*share.Groups, error) {
	s.sync()
	if s.isTaken(id, latest) {
		return nil, notOfKind(id, share.Type)
	}
	return s.shares, nil
}

func notOfKind(id, kind string) error {
	return kerrors.New(kerrors.GroupIDNotFound, "Group %s is not a %s group.", id, kind)
}
