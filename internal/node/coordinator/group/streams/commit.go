package streams

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// CheckCommit checks whether a member may commit offsets (StreamsGroup.validateOffsetCommit). code concerns the
// whole request.
//
// If the request has an older epoch than the member, the answer depends on the partition, and CheckCommit returns
// a function for it. That accepts a partition if the member has run its task since that epoch or longer. Nobody
// else can have processed the partition meanwhile.
func (g *Group) CheckCommit(memberID string, instance *string, epoch int32, transactional bool, version int16) (
	partition func(topic string, p int32) kerrors.Code, code kerrors.Code,
) {
	m, known := g.members.Get(memberID, latest)
	t, _ := g.topology.Get("", latest)
	switch {
	case epoch < 0 && g.Size() == 0, transactional && epoch == -1 && memberID == "" && instance == nil:
		return nil, kerrors.None
	case !known:
		return nil, kerrors.UnknownMemberID
	case !transactional && version < consumer.CommitVersion:
		return nil, kerrors.UnsupportedVersion
	case epoch == m.epoch:
		return nil, kerrors.None
	case epoch > m.epoch || t == nil:
		return nil, kerrors.StaleMemberEpoch
	}
	return func(topic string, p int32) kerrors.Code {
		if slices.ContainsFunc(t.readers[topic], func(subtopology string) bool {
			since, runs := m.activeSince(task{subtopology, p})
			return runs && since <= epoch
		}) {
			return kerrors.None
		}
		return kerrors.StaleMemberEpoch
	}, kerrors.None
}

// CheckFetch checks whether a member may fetch offsets. It looks at the members as of asOf.
func (g *Group) CheckFetch(memberID *string, epoch int32, asOf int64) kerrors.Code {
	if memberID == nil {
		if epoch < 0 {
			return kerrors.None // an admin
		}
		return kerrors.UnknownMemberID
	}
	switch m, known := g.members.Get(*memberID, asOf); {
	case !known:
		return kerrors.UnknownMemberID
	case m.epoch != epoch:
		return kerrors.StaleMemberEpoch
	}
	return kerrors.None
}
