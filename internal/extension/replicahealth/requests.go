package replicahealth

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// Nodes of format 7 know only these fields, so a rolling upgrade needs them beside Tag. They are sent only for a problem.
// Their absence therefore proves nothing, and such a broker stays unknown.
const (
	slowDisksTag               = 10_014
	stuckTag       apis.Number = 10_032
	unreachableTag             = 10_034
	slowTag        apis.Number = 10_035
)

// isolatedTag carries Report.Isolated, for which Tag has no room.
const isolatedTag apis.Flag = 10_038

// AddToFetch puts the report into a follower's fetch. Only the controller needs to know who is unreachable.
func (r Report) AddToFetch(req *kmsg.FetchRequest) {
	r.Unreachable = nil
	r.AddTo(&req.UnknownTags)
	var slow []byte
	for _, d := range r.Disks {
		if d.Sync.WorstMs > 0 {
			slow = appendNumbers(append(slow, d.Dir[:]...), d.Sync.TypicalMs, d.Sync.WorstMs)
		}
	}
	if slow != nil {
		req.UnknownTags.Set(slowDisksTag, slow)
	}
}

// AddToHeartbeat puts the report into a heartbeat.
func (r Report) AddToHeartbeat(req *kmsg.BrokerHeartbeatRequest) {
	r.AddTo(&req.UnknownTags)
	if r.Isolated {
		isolatedTag.Set(&req.UnknownTags)
	}
	worst := r.WorstDisk()
	if worst.StuckMs > 0 {
		stuckTag.Set(&req.UnknownTags, worst.StuckMs)
	}
	if worst.Sync.WorstMs > 0 {
		slowTag.Set(&req.UnknownTags, worst.Sync.WorstMs)
	}
	var ids []byte
	for _, id := range r.Unreachable {
		ids = binary.BigEndian.AppendUint32(ids, uint32(id))
	}
	if ids != nil {
		req.UnknownTags.Set(unreachableTag, ids)
	}
}

// InHeartbeat returns the report in a heartbeat. For a broker of format 7, it has the problems that the broker names.
func InHeartbeat(req *kmsg.BrokerHeartbeatRequest) Report {
	if r := In(&req.UnknownTags); r.Known {
		r.Isolated = isolatedTag.In(&req.UnknownTags)
		return r
	}
	const defaultStallTimeMaxMs = 1000
	ids, _ := apis.FindTag(&req.UnknownTags, unreachableTag)
	r := Report{LimitMs: LimitFor(defaultStallTimeMaxMs), Unreachable: brokersIn(ids)}
	d := Disk{StuckMs: max(0, stuckTag.Or(&req.UnknownTags, 0)), Sync: Delay{WorstMs: max(0, slowTag.Or(&req.UnknownTags, 0))}}
	if d != (Disk{}) {
		r.Disks = []Disk{d}
	}
	return r
}
