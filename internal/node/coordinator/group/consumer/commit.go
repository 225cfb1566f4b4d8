package consumer

import (
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// CommitVersion is the first OffsetCommit that members of consumer and streams groups may use.
const CommitVersion = 9

// CheckCommit checks whether a member may commit offsets
// (ConsumerGroup.validateOffsetCommit). code concerns the whole request.
//
// If the request has an older epoch than the member, the answer depends on the partition,
// and CheckCommit returns the function partition. It accepts a partition if the member
// got it in this epoch or earlier (KIP-1251). Nobody else can have owned the partition
// since then.
func (g *Group) CheckCommit(memberID string, instance *string, epoch int32, transactional bool, version int16) (
	partition func(topic types.UUID, p int32) kerrors.Code, code kerrors.Code,
) {
	if epoch < 0 && g.Size() == 0 {
		return nil, kerrors.None
	}
	if transactional && epoch == -1 && memberID == "" && instance == nil {
		return nil, kerrors.None
	}
	m, ok := g.members.Get(memberID, latest)
	if !ok {
		return nil, kerrors.UnknownMemberID
	}
	stale := kerrors.StaleMemberEpoch
	if m.UsesClassic() {
		stale = kerrors.IllegalGeneration
	}
	switch {
	case !transactional && !m.UsesClassic() && version < CommitVersion:
		return nil, kerrors.UnsupportedVersion
	case epoch == m.Epoch:
		return nil, kerrors.None
	case epoch > m.Epoch:
		return nil, stale
	}
	return func(topic types.UUID, p int32) kerrors.Code {
		if got, ok := m.AssignmentEpoch(topic, p); !ok || epoch < got {
			return stale
		}
		return kerrors.None
	}, kerrors.None
}

// CheckFetch checks whether a member may fetch offsets. It looks at the members as of
// asOf.
func (g *Group) CheckFetch(memberID *string, epoch int32, asOf int64) kerrors.Code {
	if memberID == nil && epoch < 0 {
		return kerrors.None // an admin, or a client that sends no member id
	}
	id := ""
	if memberID != nil {
		id = *memberID
	}
	m, ok := g.members.Get(id, asOf)
	switch {
	case !ok:
		return kerrors.UnknownMemberID
	case m.Epoch == epoch:
		return kerrors.None
	case m.UsesClassic():
		return kerrors.IllegalGeneration
	}
	return kerrors.StaleMemberEpoch
}
