package streams

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	rs "github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// Request is a valid StreamsGroupHeartbeat, and who has sent it.
type Request struct {
	*kmsg.StreamsGroupHeartbeatRequest
	clientID, clientHost string
	topology             *topology
	owned                tasks
	offsets, endOffsets  map[task]int64 // nil: as before
}

// Joins reports whether the member joins, or starts again after it was fenced.
func (r *Request) Joins() bool { return r.MemberEpoch == joinEpoch }

func invalid(format string, args ...any) error {
	return kerrors.New(kerrors.InvalidRequest, format, args...)
}

// NewRequest checks all that does not depend on the group. That can take a while, so it is done outside the shard.
func NewRequest(req *kmsg.StreamsGroupHeartbeatRequest, clientID, clientHost string) (r *Request, err error) {
	if err := cmp.Or(checkNames(TopicsOf(req.Topology)), checkFields(req), checkSizes(req)); err != nil {
		return nil, err
	}
	r = &Request{StreamsGroupHeartbeatRequest: req, clientID: clientID, clientHost: clientHost, owned: reported(req)}
	if req.Topology != nil {
		r.topology = topologyOf(req.Topology)
		if slices.ContainsFunc(r.topology.Subtopologies, func(s rs.Subtopology) bool { return len(s.SourcePatterns) > 0 }) {
			return nil, invalid("Regular expressions for source topics are not supported yet.")
		}
		if err := r.topology.check(); err != nil {
			return nil, err
		}
	}
	if r.offsets, err = offsetsOf(req.TaskOffsets); err != nil {
		return nil, err
	}
	r.endOffsets, err = offsetsOf(req.TaskEndOffsets)
	return r, err
}

func checkFields(r *kmsg.StreamsGroupHeartbeatRequest) error {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch silent := r.ActiveTasks == nil; {
	case blank(&r.MemberID):
		return invalid("MemberId can't be empty.")
	case blank(&r.Group):
		return invalid("GroupId can't be empty.")
	case max(len(r.MemberID), len(r.Group)) > math.MaxInt16:
		return invalid("The group id or the member id is too long.")
	case blank(r.InstanceID):
		return invalid("InstanceId can't be empty.")
	case blank(r.RackID):
		return invalid("RackId can't be empty.")
	case r.MemberEpoch == joinEpoch:
		return checkJoin(r)
	case r.MemberEpoch == pauseEpoch && r.InstanceID == nil:
		return invalid("InstanceId can't be null.")
	case r.MemberEpoch < pauseEpoch:
		return invalid("MemberEpoch is %d, but must be greater than or equal to -2.", r.MemberEpoch)
	case silent != (r.StandbyTasks == nil) || silent != (r.WarmupTasks == nil):
		return invalid("If one task-type is non-null, all must be non-null.")
	case r.Topology != nil:
		return invalid("Topology can only be provided when (re-)joining.")
	}
	return nil
}

func checkJoin(r *kmsg.StreamsGroupHeartbeatRequest) error {
	if r.RebalanceTimeoutMillis == -1 {
		return invalid("RebalanceTimeoutMs must be provided in first request.")
	}
	for i, list := range [...][]kmsg.TaskIDs{r.ActiveTasks, r.StandbyTasks, r.WarmupTasks} {
		if list == nil || len(list) > 0 {
			return invalid("%sTasks must be empty when (re-)joining.", [...]string{"Active", "Standby", "Warmup"}[i])
		}
	}
	if r.Topology == nil {
		return invalid("Topology must be non-null when (re-)joining.")
	}
	return nil
}

func offsetsOf(list []kmsg.TaskOffset) (map[task]int64, error) {
	if list == nil {
		return nil, nil
	}
	out := make(map[task]int64, len(list))
	for _, o := range list {
		t := task{o.SubtopologyID, o.Partition}
		if len(t.subtopology) > maxSubtopologyIDBytes {
			continue // of no topology
		}
		if _, twice := out[t]; twice {
			return nil, invalid("Task offsets contain a duplicate entry for subtopology %s and partition %d.", t.subtopology, t.partition)
		}
		out[t] = o.Offset
	}
	return out, nil
}

// update returns a member's metadata with the fields that the request has.
func (r *Request) update(v rs.StreamsGroupMemberMetadataValue) rs.StreamsGroupMemberMetadataValue {
	v.ClientID, v.ClientHost = r.clientID, r.clientHost
	v.InstanceID, v.RackID = cmp.Or(r.InstanceID, v.InstanceID), cmp.Or(r.RackID, v.RackID)
	if r.RebalanceTimeoutMillis != -1 {
		v.RebalanceTimeoutMs = r.RebalanceTimeoutMillis
	}
	if r.Joins() {
		v.TopologyEpoch, v.Endpoint, v.RackID = r.Topology.Epoch, nil, r.RackID
	}
	if r.ProcessID != nil {
		v.ProcessID = *r.ProcessID
	}
	if e := r.UserEndpoint; e != nil {
		v.Endpoint = &rs.StreamsEndpoint{Host: e.Host, Port: e.Port}
	}
	if r.ClientTags != nil {
		v.ClientTags = convert(r.ClientTags, func(t kmsg.StreamsGroupHeartbeatRequestClientTag) rs.KeyValue {
			return rs.KeyValue{Key: t.Key, Value: t.Value}
		})
		slices.SortStableFunc(v.ClientTags, func(a, b rs.KeyValue) int { return cmp.Compare(a.Key, b.Key) })
		v.ClientTags = slices.CompactFunc(v.ClientTags, func(a, b rs.KeyValue) bool { return a.Key == b.Key })
	}
	return v
}
