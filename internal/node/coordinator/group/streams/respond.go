package streams

import (
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	rs "github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

func (b *beat) respond() *kmsg.StreamsGroupHeartbeatResponse {
	m, r := &b.is, b.r
	resp := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	resp.MemberID, resp.MemberEpoch, resp.AcceptableRecoveryLag = m.id, m.epoch, b.cfg.AcceptableRecoveryLag
	resp.HeartbeatIntervalMillis, resp.TaskOffsetIntervalMillis = int32(b.cfg.HeartbeatMs), int32(b.cfg.TaskOffsetIntervalMs)
	changed := !m.assigned.sameRoles(b.was.assigned)
	// A member reports its tasks after a request has failed. If they differ, it has missed the response.
	if changed || r.Joins() || r.owned != nil && !r.owned.sameRoles(m.assigned) {
		sent := m.assigned.sent()
		resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks = sent.ActiveTasks, sent.StandbyTasks, sent.WarmupTasks
	}
	if !reflect.DeepEqual(m.Endpoint, b.was.Endpoint) || changed && m.Endpoint != nil {
		b.soft.endpointEpoch++
	}
	if s := b.soft.members[m.id]; r.EndpointInformationEpoch != b.soft.endpointEpoch || !s.told {
		if all := b.endpoints(); len(all) > 0 || r.EndpointInformationEpoch != b.soft.endpointEpoch {
			resp.PartitionsByUserEndpoint = all
		}
		s.told = true
	}
	resp.EndpointInformationEpoch = b.soft.endpointEpoch
	resp.Status = append(b.status, b.soft.lasting(b.planned.plan)...)
	lacking := slices.DeleteFunc(slices.Clone(b.cfg.RackTags), func(key string) bool {
		return slices.ContainsFunc(m.ClientTags, func(t rs.KeyValue) bool { return t.Key == key })
	})
	if len(lacking) > 0 && r.Version >= 1 { // older clients fail at this code
		resp.Status = append(resp.Status, *status(MissingClientTags,
			"Missing required client tags for rack-aware standby assignment: [%s]. Configure them via 'client.tag.<tagKey>' in your Streams config.", strings.Join(lacking, ", ")))
	}
	return resp
}

// lasting returns the statuses that concern all members, and do not end with time.
func (s *soft) lasting(p *plan) (out []Status) {
	if p != nil && p.obstacle != nil {
		out = append(out, *p.obstacle)
	}
	if s.shutdownBy != "" {
		out = append(out, *status(ShutdownApplication,
			"Streams group member %.255s encountered a fatal error and requested a shutdown for the entire application.", s.shutdownBy))
	}
	return out
}

// endpoints says which partitions each member answers interactive queries for.
func (b *beat) endpoints() []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint {
	out := []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint{}
	for _, m := range b.everybody() {
		if m.Endpoint == nil {
			continue
		}
		e := kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint{UserEndpoint: kmsg.Endpoint{Host: m.Endpoint.Host, Port: m.Endpoint.Port}}
		for r, list := range m.assigned.stored(false) {
			for _, some := range list {
				for _, topic := range b.planned.topology.inputs[some.Subtopology] {
					// An input may have fewer partitions than its subtopology has tasks.
					switch n, _ := slices.BinarySearch(some.Partitions, b.env.partitionsOf(topic)); {
					case n == 0:
					case role(r) == active:
						e.ActivePartitions = append(e.ActivePartitions,
							kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition{Topic: topic, Partitions: some.Partitions[:n]})
					default:
						e.StandbyPartitions = append(e.StandbyPartitions,
							kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition{Topic: topic, Partitions: some.Partitions[:n]})
					}
				}
			}
		}
		out = append(out, e)
	}
	return out
}
