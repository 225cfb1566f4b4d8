package group

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/companion"
	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/classic"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/share"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// describeNotFoundVersion is the first DescribeGroups version that answers
// GROUP_ID_NOT_FOUND (KIP-1043). Older versions show a group in the state Dead.
const describeNotFoundVersion = 6

// Group types in ListGroups.
const (
	typeClassic  = "classic"
	typeConsumer = "consumer"
)

// DescribeGroup answers DescribeGroups for one group. It does not find consumer or streams groups,
// like Kafka (test/cases.md, C034), nor simple groups that are not committed yet.
func (s *Shard) DescribeGroup(now coordinator.Now, id string, version int16, committed int64) kmsg.DescribeGroupsResponseGroup {
	if c := s.classicGroup(now, id); c != nil {
		return c.Describe()
	}
	d := kmsg.NewDescribeGroupsResponseGroup()
	d.Group = id
	if _, ok := s.group(id, committed); ok && s.assignedGroup(id, latest) == nil {
		d.State = classic.Empty.String()
		return d
	}
	d.State = classic.Dead.String()
	if version >= describeNotFoundVersion {
		d.ErrorCode = int16(kerrors.GroupIDNotFound)
		msg := "Group " + id + " not found."
		d.ErrorMessage = &msg
	}
	return d
}

// ListGroups lists the groups that match the filters of req. An empty filter matches all
// groups. Filters ignore case. Companions are left out, because tools would show them as groups with a lag.
func (s *Shard) ListGroups(now coordinator.Now, req *kmsg.ListGroupsRequest, committed int64) []kmsg.ListGroupsResponseGroup {
	var out []kmsg.ListGroupsResponseGroup
	states, groupTypes := trimmed(req.StatesFilter), trimmed(req.TypesFilter)
	wantsLastCommit := apis.HasTag(&req.UnknownTags, uint32(groupreport.LastCommitTag))
	for _, id := range s.sortedGroups() {
		stored, ok := s.group(id, committed)
		if !ok && s.live[id] == nil || s.isStray(id) {
			continue // not committed yet, or not ours
		}
		g := kmsg.NewListGroupsResponseGroup()
		g.Group, g.GroupType, g.GroupState = id, typeClassic, classic.Empty.String()
		if cg := s.assignedGroup(id, committed); cg != nil {
			g.GroupType, g.ProtocolType = typesOf(cg)
			g.GroupState = cg.StateName(committed)
		} else if c := s.classicGroup(now, id); c != nil {
			g.ProtocolType, g.GroupState = c.ProtocolType(), c.State().String()
		}
		if wantsLastCommit && ok && g.GroupState == classic.Empty.String() {
			groupreport.LastCommitTag.Set(&g.UnknownTags, stored.lastCommit(committed))
		}
		isCompanion := g.ProtocolType == "" && companion.Is(id)
		if !isCompanion && matches(states, g.GroupState) && matches(groupTypes, g.GroupType) {
			out = append(out, g)
		}
	}
	for _, id := range s.shares.IDs(committed) {
		g := kmsg.ListGroupsResponseGroup{Group: id, GroupType: share.Type, ProtocolType: share.Type, GroupState: s.shares.State(id, committed)}
		if s.IsShareGroup(id, committed) && matches(states, g.GroupState) && matches(groupTypes, g.GroupType) {
			out = append(out, g)
		}
	}
	return out
}

// lastCommit returns the offset of the group's latest commit record, or -1.
func (g *groupState) lastCommit(asOf int64) int64 {
	last := int64(-1)
	for _, o := range g.offsets.All(asOf) {
		last = max(last, o.RecordOffset)
	}
	return last
}

// trimmed removes the spaces around each entry. There may be megabytes of them, so it is done once
// and not for each group.
func trimmed(filter []string) []string {
	out := make([]string, len(filter))
	for i, f := range filter {
		out[i] = strings.TrimSpace(f)
	}
	return out
}

func matches(filter []string, value string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(f, value) })
}
