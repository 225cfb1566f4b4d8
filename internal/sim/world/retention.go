package world

import (
	core "github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// trim is the last rise of the log start in a topic with retention.bytes.
type trim struct {
	start int64
	// node has raised it, in log. That is nil once the log may have shrunk for another reason.
	node int32
	log  *log.Log
}

// deletableBelow returns the highest log start that a person has asked for. checkRetention judges what retention deletes.
func (p *partition) deletableBelow() int64 {
	switch {
	case p.topic.hasRetention:
		return endless
	case p.topic.mayDropBucket:
		return max(p.purgedBelow, p.onlyInBucketBelow)
	}
	return p.purgedBelow
}

// checkRetention requires that the replica which has raised the log start keeps retention.bytes for as long as it leads.
// The others take that start over, and their segments may have other sizes.
func (w *world) checkRetention(p *partition) {
	if p.topic.retentionBytes == 0 || p.mayHaveLost {
		return
	}
	before := p.trim.start
	mayBeSlip := false
	for _, n := range w.nodes {
		r := &p.replicas[n.id]
		if r.Log == nil || r.Log.LogStartOffset() <= before {
			continue
		}
		start := r.Log.LogStartOffset()
		mayBeSlip = mayBeSlip || r.hasGap || r.harm != nil && r.harm.mayLackAny
		if start > p.trim.start || start == p.trim.start && r.Log.SizeBytes() > p.trim.log.SizeBytes() {
			p.trim = trim{start, n.id, r.Log}
		}
	}
	r := &p.replicas[p.trim.node]
	if mayBeSlip || r.Log == nil || r.Log != p.trim.log || r.hasGap || p.trim.start == before && r.View.Role != core.RoleLeader {
		p.trim.log = nil
		return
	}
	if size := r.Log.SizeBytes(); size < p.topic.retentionBytes {
		w.fail(promise.RetentionKeeps, "node %d has deleted %v below %d, and keeps only %d of %d bytes", p.trim.node, p, p.trim.start, size, p.topic.retentionBytes)
	}
}

// checkExpired requires that the log start has passed only records that are older than retention.ms.
func (w *world) checkExpired(p *partition) {
	if p.topic.retention == 0 || p.mayHaveLost || p.wasDamaged || p.losses > 0 {
		return
	}
	behind, _ := w.clockRange() // of the broker that has uploaded it
	for ; p.expiredBelow < p.highestStart; p.expiredBelow++ {
		if wr := p.at[p.expiredBelow]; wr != nil && w.isYoungerThan(wr, p.topic.retention-behind) {
			w.fail(promise.YoungRecordStays, "%v is deleted after %v, and must stay for %v", wr, w.ageOf(wr), p.topic.retention)
		}
	}
}
