package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/extension/replacing"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// ReplaceAfterMs returns how long a broker must be down before it counts as dead, or 0 if none ever does.
func ReplaceAfterMs(im *image.Image, n config.Node) int64 {
	return im.Configs.Broker(n).Long("broker.replace.after.ms")
}

// replacements is the soft state with which the replicas of dead brokers are moved to the others. A round has three
// steps: WatchDeadBrokers, Survey.Plan, and BeginWave.
//
// Each move is an ordinary reassignment that exchanges one replica, so replication.move.rate limits it, and the dead
// replica stays in the partition until the new one is in the ISR. Nothing else is stored. So a controller of any
// release finishes the wave under way, and nothing has to be cleaned up. A new controller begins to count again.
type replacements struct {
	// downSinceMs is when the time of a fenced broker began to run.
	downSinceMs map[int32]int64
	reports     map[int32]*diskReport
	// own are the partitions whose present move this core has begun.
	own keySet
	// stuck says why the last plan could not move some replicas of a dead broker.
	stuck map[int32]string
}

func newReplacements() replacements {
	return replacements{downSinceMs: map[int32]int64{}, reports: map[int32]*diskReport{}, own: newKeySet()}
}

// diskReport is the last report of a broker.
type diskReport struct {
	*replacing.Report
	brokerEpoch, atMs int64
	// outdated is set if replicas may have been copied since, so that the disks have less room than it says.
	outdated bool
}

// Replacement is a move that the controller has begun or cancelled by itself.
type Replacement struct {
	types.TopicPartition
	// To is nil for a cancellation.
	To  []int32
	Why string
}

// NoteDisks keeps the report of a broker. Nobody may change it afterwards.
func (c *Core) NoteDisks(nowMs int64, broker int32, epoch int64, r *replacing.Report) {
	if c.checkBrokerEpoch(broker, epoch) == nil {
		c.replacements.reports[broker] = &diskReport{Report: r, brokerEpoch: epoch, atMs: nowMs, outdated: c.isCopying()}
	}
}

// reportOf returns nil unless the broker is active, and its present process has reported lately.
func (c *Core) reportOf(id int32, nowMs int64) *diskReport {
	r := c.replacements.reports[id]
	if r == nil || !c.isActive(id) || c.checkBrokerEpoch(id, r.brokerEpoch) != nil || nowMs-r.atMs > replacing.MaxReportAgeMs {
		return nil
	}
	return r
}

// Watched is the first step of a round.
type Watched struct {
	Cancelled []Replacement
	// Survey is nil unless the next wave is due.
	Survey *Survey
}

// WatchDeadBrokers lets the time of fenced brokers run, and cancels the moves that must not go on. Call it regularly
// while the setting is on.
func (c *Core) WatchDeadBrokers(nowMs int64) Result[Watched] {
	c.noteDown(nowMs)
	if c.Sweeping() { // the ISRs are not yet what the fencings call for
		return Result[Watched]{}
	}
	dead := c.deadBrokers(nowMs)
	p := c.newPlan()
	if cancelled := c.cancelReplacements(p, dead, nowMs); len(cancelled) > 0 {
		return Result[Watched]{Records: p.records, Response: Watched{Cancelled: cancelled}}
	}
	if c.isCopying() {
		c.outdateReports()
		return Result[Watched]{}
	}
	if len(dead) == 0 || !c.hasAllReports(nowMs) {
		return Result[Watched]{}
	}
	survey := c.survey(dead, nowMs)
	c.outdateReports()
	return Result[Watched]{Response: Watched{Survey: survey}}
}

// noteDown starts the time of the brokers that are fenced. A hindrance starts all times again. So the moment between
// two leases of a roll begins nothing, nor does the last broker to start after an outage count as dead.
func (c *Core) noteDown(nowMs int64) {
	r := &c.replacements
	maps.DeleteFunc(r.reports, func(id int32, _ *diskReport) bool { return c.reportOf(id, nowMs) == nil })
	if c.hindrance(nowMs) != "" {
		r.countAgain()
		return
	}
	for b := range c.now().Cluster.All() {
		if _, counted := r.downSinceMs[b.ID]; b.Fenced && !counted {
			r.downSinceMs[b.ID] = nowMs
		}
	}
}

// countAgain lets the time of every broker begin anew.
func (r *replacements) countAgain() {
	clear(r.downSinceMs)
	r.stuck = nil
}

// afterBroker ends the time of a broker that serves again, or is removed. A mere registration does not, because a
// process that keeps ending before it serves is as good as dead.
func (r *replacements) afterBroker(rec recordschema.MetadataRecord) {
	forget := func(id int32) {
		delete(r.downSinceMs, id)
		delete(r.stuck, id)
	}
	switch rec := rec.(type) {
	case *recordschema.UnregisterBrokerRecord:
		forget(rec.BrokerID)
	case *recordschema.BrokerRegistrationChangeRecord:
		if rec.Fenced == recordschema.FencingUnfence {
			forget(rec.BrokerID)
		}
	}
}

// yield leaves a partition to the person who has reassigned it. One who has cancelled or changed a move of the
// controller gets the whole time to act, before the next wave begins.
func (r *replacements) yield(k types.PartitionKey, before *image.Partition) {
	if _, own := r.own.Get(k); own && before.Reassigning() {
		r.countAgain()
	}
	r.own.Delete(k)
}

// hindrance says why no broker may be replaced now, or returns "".
func (c *Core) hindrance(nowMs int64) string {
	for _, id := range slices.Sorted(maps.Keys(c.leases.held)) {
		if l := c.leases.held[id]; nowMs < l.endsMs {
			return fmt.Sprintf("%s has the stop lease of node %d", l.Holder, id)
		}
	}
	if !c.now().Features.Allows(formats.StopLeases) && nowMs < c.leases.graceEndsMs {
		return "the active controller is new, and waits a few seconds to hear of stop leases"
	}
	down, all := 0, c.now().Cluster.Len()
	for b := range c.now().Cluster.All() {
		if !c.isActive(b.ID) {
			down++
		}
	}
	if 2*down >= all {
		return fmt.Sprintf("%d of %d brokers are down, and only a minority is replaced", down, all)
	}
	return ""
}

// deadBrokers returns those that are to be replaced now, by id.
func (c *Core) deadBrokers(nowMs int64) (dead []int32) {
	afterMs := ReplaceAfterMs(c.now(), c.opts.Node)
	if afterMs == 0 || c.hindrance(nowMs) != "" {
		return nil
	}
	for b := range c.now().Cluster.All() {
		if since, down := c.replacements.downSinceMs[b.ID]; down && nowMs-since >= afterMs {
			dead = append(dead, b.ID)
		}
	}
	return dead
}

// isCopying reports whether a move of anybody fills a disk. One that waits for a broker does not, and holds up no wave.
func (c *Core) isCopying() bool {
	for k := range keys(c.index.reassigning) {
		if part, ok := c.now().Topics.Partition(k.TopicID, k.Partition); ok && c.copies(part) {
			return true
		}
	}
	return false
}

func (c *Core) copies(part *image.Partition) bool {
	lacking := withoutAll(part.AddingReplicas, part.ISR)
	return part.Leader != recordschema.NoLeader && slices.ContainsFunc(lacking, c.acceptableLeader(part, c.isActive))
}

func (c *Core) outdateReports() {
	for _, r := range c.replacements.reports {
		r.outdated = true
	}
}

// hasAllReports is false while a broker of an older release is up, so nothing begins during a rolling upgrade.
func (c *Core) hasAllReports(nowMs int64) bool {
	for b := range c.now().Cluster.All() {
		if r := c.reportOf(b.ID, nowMs); c.isActive(b.ID) && (r == nil || r.outdated) {
			return false
		}
	}
	return true
}

// cancelReplacements never drops a replica that is in sync, and so needs no election.
func (c *Core) cancelReplacements(p *plan, dead []int32, nowMs int64) (cancelled []Replacement) {
	r := &c.replacements
	stillOwn := newKeySet()
	for k := range keys(c.index.reassigning) {
		topic, _ := c.now().Topics.ByID(k.TopicID)
		part := topic.Partitions[k.Partition]
		at := types.TopicPartition{Topic: topic.Name, Partition: k.Partition}
		_, own := r.own.Get(k)
		if own {
			stillOwn.Set(k)
		}
		if part.Leader == recordschema.NoLeader || slices.ContainsFunc(part.AddingReplicas, isComplete(part)) || len(cancelled) == maxElectionsPerTick {
			continue
		}
		why := whyHopeless(part, dead, own)
		if own && why == "" {
			why = c.whyCancelOwn(at, part, nowMs)
		}
		if why == "" {
			continue
		}
		if b := p.change(k, part, topic.Name); c.cancelMove(b, topic.Name) == nil {
			p.commit(b)
			cancelled = append(cancelled, Replacement{TopicPartition: at, Why: why})
		}
	}
	r.own = stillOwn
	return cancelled
}

func isComplete(part *image.Partition) func(int32) bool {
	return func(id int32) bool {
		return part.InISR(id) || slices.Contains(part.ELR, id) || slices.Contains(part.Restarted, id)
	}
}

// whyHopeless finds a move from dead brokers to another dead one. An earlier controller may have begun it. Any other
// move that this core has not begun is a person's business.
func whyHopeless(part *image.Partition, dead []int32, own bool) string {
	replaces := own || len(part.RemovingReplicas) > 0 && containsAll(dead, part.RemovingReplicas)
	for _, id := range part.AddingReplicas {
		if replaces && slices.Contains(dead, id) {
			return fmt.Sprintf("broker %d, which was to get the replica, is dead", id)
		}
	}
	return ""
}

// whyCancelOwn returns "" if a move that this core has begun may go on.
func (c *Core) whyCancelOwn(at types.TopicPartition, part *image.Partition, nowMs int64) string {
	from, to := part.RemovingReplicas[0], part.AddingReplicas[0]
	switch {
	case c.isActive(from):
		return fmt.Sprintf("broker %d is back", from)
	case c.isActive(to) && !c.copies(part):
		return fmt.Sprintf("its data directory on broker %d is offline", to)
	}
	for _, id := range part.Replicas {
		r := c.reportOf(id, nowMs)
		if r == nil {
			continue
		}
		if slices.Contains(r.Incomplete[at.Topic], at.Partition) {
			return reasonIncomplete
		}
		if disk, _ := r.Find(at.Topic, at.Partition); id == to && disk != nil && disk.Overfull(balance.DefaultFillPercent) {
			// The plan adds up the disks of a broker, so the next one might begin the same move at once.
			delete(c.replacements.downSinceMs, from)
			return fmt.Sprintf("the disk of broker %d fills up", to)
		}
	}
	return ""
}

// BeginWave begins those moves of a plan that are still right.
func (c *Core) BeginWave(nowMs int64, w Wave) Result[[]Replacement] {
	c.replacements.stuck = w.stuck
	if !slices.Contains(c.deadBrokers(nowMs), w.dead) || c.isCopying() {
		return Result[[]Replacement]{}
	}
	why := fmt.Sprintf("broker %d has been down for %s", w.dead, replacing.Time(nowMs-c.replacements.downSinceMs[w.dead]))
	p := c.newPlan()
	var begun []Replacement
	for _, m := range w.moves {
		k := types.PartitionKey{TopicID: w.topicIDs[m.Topic], Partition: m.Partition}
		part := p.catchUp(k)
		if part == nil || !c.mayBegin(part, m) {
			continue
		}
		b := p.change(k, part, m.Topic)
		b.moveTo(m.To)
		p.commit(b)
		c.replacements.own.Set(k)
		begun = append(begun, Replacement{TopicPartition: types.TopicPartition{Topic: m.Topic, Partition: m.Partition}, To: m.To, Why: why})
	}
	c.outdateReports()
	return Result[[]Replacement]{Records: p.records, Response: begun}
}

// mayBegin reports whether a partition and its new broker are as they were when the move was planned.
func (c *Core) mayBegin(part *image.Partition, m balance.Move) bool {
	if part.Reassigning() || part.Leader != m.Source || !slices.Equal(part.Replicas, m.From) {
		return false
	}
	to, registered := c.now().Cluster.Broker(m.Adding()[0])
	return registered && c.isActive(to.ID) && c.hasUncordonedDir(to)
}
