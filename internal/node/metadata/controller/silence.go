package controller

import (
	"fmt"
	"math"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/lateness"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// A machine that loses its power or its network says nothing. Kafka waits for the whole session
// then, because it cannot tell that from a slow cluster. Here a broker is fenced earlier if all
// of this holds:
//
//   - Nobody has set broker.session.timeout.ms.
//   - The broker has promised its next heartbeat, and is far overdue. A new controller has no promise
//     from the node that it has replaced, and goes by raft's messages instead.
//   - Most of the other brokers have been on time meanwhile. They are not if the fault is with this
//     controller or its network, or if all machines stand still.
//   - The silence is much longer than the lateness that the cluster has shown in the last minutes.
//
// After a wrong guess the next heartbeat unfences the broker, which is then on probation. Its lease has
// ended before it was fenced (see grantLease).
const (
	// minSilenceMs is the least silence that fences, and how long the others must have been on time.
	minSilenceMs = 2000
	// firstWitnessMs replaces that time for the last controller, whose silence began before anybody
	// could be on time here.
	firstWitnessMs = 750
	// slackMs is how late a heartbeat may be and still count as on time.
	slackMs = 500
	// lookAgainMs is the time between two looks at a broker that is overdue and cannot be fenced yet.
	lookAgainMs = 100
)

// pace is what the heartbeats of a broker have shown.
type pace struct {
	intervalMs int64 // promised; 0 if there is no promise
	answeredMs int64 // when the interval began
	steadyMs   int64 // since when it has been on time
	reportedMs int64 // the lateness of its process, which it has also seen under earlier controllers
	seen       lateness.Peak
}

// silence is the soft state for early fencing, beside each broker's pace.
type silence struct {
	// unanswered has the offsets for whose commit the last heartbeats of brokers wait. Those
	// brokers are not late, however long that takes.
	unanswered  map[int32]int64
	predecessor Predecessor
	nextLookMs  int64
}

// Predecessor is the node that led the quorum before this one, if raft does not hear from it.
type Predecessor struct {
	NodeID int32
	// SilentMs is the time since its last message. It is 0 if there is no such node.
	SilentMs int64
}

// SetPredecessor tells the core what raft knows. Call it before each Tick.
func (c *Core) SetPredecessor(p Predecessor) { c.silence.predecessor = p }

// notePace notes a heartbeat of a broker that is unfenced afterwards, with so many records. It reports
// whether the answer rests only on what is committed.
func (c *Core) notePace(in BrokerHeartbeatInput, records int) (settled bool) {
	for id, offset := range c.silence.unanswered {
		if offset <= in.CommittedOffset {
			c.progress[id].pace.answeredMs = in.NowMs
			delete(c.silence.unanswered, id)
		}
	}
	id, p := in.Req.BrokerID, &c.progress[in.Req.BrokerID].pace
	late := false
	if !c.promised(id) {
		p.steadyMs = in.NowMs
	} else if lateMs := in.NowMs - p.answeredMs - p.intervalMs; lateMs > slackMs {
		p.steadyMs = in.NowMs
		p.seen.Note(in.NowMs, lateMs)
		late = true
	}
	c.progress[id].probation.noteHeartbeat(in.NowMs, late)
	within := func(tag apis.Number) int64 {
		return min(max(tag.Or(&in.Req.UnknownTags, 0), 0), c.opts.Config.SessionTimeoutMs)
	}
	p.answeredMs, p.intervalMs, p.reportedMs = in.NowMs, within(apis.HeartbeatInterval), within(apis.HeartbeatLateness)
	if _, waits := c.silence.unanswered[id]; !waits && records == 0 {
		return true
	}
	c.silence.unanswered[id] = in.NextOffset + int64(records) - 1
	return false
}

// endPace forgets the promise of a broker that is fenced, replaced or removed.
func (c *Core) endPace(id int32) {
	delete(c.silence.unanswered, id)
	if pr := c.progress[id]; pr != nil {
		pr.pace = pace{}
	}
}

// promised reports whether the next heartbeat of a broker is due at a known time.
func (c *Core) promised(id int32) bool {
	_, waits := c.silence.unanswered[id]
	return c.progress[id].pace.intervalMs > 0 && !waits
}

// precedes reports whether a broker is the silent predecessor, and has not spoken to this core.
func (c *Core) precedes(id int32) bool {
	p := c.silence.predecessor
	if p.SilentMs == 0 || p.NodeID != id {
		return false
	}
	b, ok := c.now().Cluster.Broker(id)
	return ok && !b.Fenced && !c.progress[id].heard
}

// silenceLimitMs keeps the ratio of Kafka's default session to its default interval.
func silenceLimitMs(intervalMs int64) int64 { return max(minSilenceMs, intervalMs*9/2) }

// nextSilenceMs returns when a broker may be overdue, or math.MaxInt64.
func (c *Core) nextSilenceMs() int64 {
	next := int64(math.MaxInt64)
	if _, set := c.opts.Static.Values["broker.session.timeout.ms"]; set {
		return next
	}
	if c.precedes(c.silence.predecessor.NodeID) {
		return c.silence.nextLookMs
	}
	for id, pr := range c.progress {
		if c.promised(id) {
			next = min(next, pr.pace.answeredMs+silenceLimitMs(pr.pace.intervalMs)<<pr.probation.strikes)
		}
	}
	return max(next, c.silence.nextLookMs)
}

// fenceSilent fences a broker whose machine seems to be gone, one per call.
func (c *Core) fenceSilent(nowMs int64) []recordschema.MetadataRecord {
	if nowMs < c.nextSilenceMs() {
		return nil
	}
	lateMs, slowestMs := c.clusterPace(nowMs)
	for b := range c.now().Cluster.All() {
		pace := c.progress[b.ID].pace
		silentMs, intervalMs, witnessMs := nowMs-pace.answeredMs, pace.intervalMs, int64(minSilenceMs)
		if c.precedes(b.ID) {
			silentMs, intervalMs, witnessMs = c.silence.predecessor.SilentMs, slowestMs, firstWitnessMs
		} else if !c.promised(b.ID) {
			continue
		}
		limitMs := max(silenceLimitMs(intervalMs)<<c.progress[b.ID].probation.strikes, lateness.Patience(lateMs))
		if silentMs >= limitMs && c.othersOnTime(b.ID, nowMs, witnessMs) {
			return c.fenceEarly(b, fmt.Sprintf("no sign of life for %d ms, while the other brokers were on time", silentMs), c.overdueAt(nowMs, limitMs/2))
		}
	}
	c.silence.nextLookMs = nowMs + lookAgainMs
	return nil
}

// fenceEarly fences a broker before its session has expired, because it is silent or its port is closed (BrokerGone).
// If it is alive after all, its next heartbeat unfences it and puts it on probation.
func (c *Core) fenceEarly(b *image.Broker, reason string, silent func(int32) bool) []recordschema.MetadataRecord {
	c.progress[b.ID].probation.suspected = true
	p := c.newPlan()
	c.planFenced(p, b, reason, silent)
	return p.records
}

// clusterPace returns the worst lateness that two brokers have shown, and the longest promised
// interval. One broker that is late is no overloaded cluster.
func (c *Core) clusterPace(nowMs int64) (lateMs, slowestMs int64) {
	late := []int64{0, 0}
	for _, pr := range c.progress {
		late = append(late, max(pr.pace.reportedMs, pr.pace.seen.Ms(nowMs)))
		slowestMs = max(slowestMs, pr.pace.intervalMs)
	}
	slices.Sort(late)
	return late[len(late)-2], slowestMs
}

// othersOnTime reports whether most of the other unfenced brokers have kept their promises for forMs.
func (c *Core) othersOnTime(suspect int32, nowMs, forMs int64) bool {
	others, onTime := 0, 0
	for b := range c.now().Cluster.All() {
		if b.ID == suspect || b.Fenced {
			continue
		}
		others++
		if p := c.progress[b.ID].pace; c.promised(b.ID) && nowMs-p.answeredMs <= p.intervalMs+slackMs && nowMs-p.steadyMs >= forMs {
			onTime++
		}
	}
	return 2*onTime > others
}

// overdueAt is like silentAt, and also counts the brokers that are byMs behind their promise. They have
// probably lost power together with the one that is fenced.
func (c *Core) overdueAt(nowMs, byMs int64) func(int32) bool {
	silent := c.silentAt(nowMs)
	return func(id int32) bool {
		if silent(id) {
			return true
		}
		p := c.progress[id].pace
		return c.promised(id) && nowMs-p.answeredMs-p.intervalMs > byMs
	}
}
