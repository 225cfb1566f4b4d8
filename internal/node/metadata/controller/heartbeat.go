package controller

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// BrokerHeartbeatInput is a BrokerHeartbeat request.
type BrokerHeartbeatInput struct {
	NowMs int64
	Req   *kmsg.BrokerHeartbeatRequest
	// NextOffset is the offset of the next record to be appended.
	NextOffset int64
	// CommittedOffset is that of the last committed record.
	CommittedOffset int64
}

// brokerState is the controller's view of a broker (BrokerControlState).
type brokerState int8

const (
	stateFenced brokerState = iota
	stateUnfenced
	stateControlledShutdown
	stateShutdownNow
)

func (s brokerState) fenced() bool { return s == stateFenced || s == stateShutdownNow }

// BrokerHeartbeat extends a broker's session and moves the broker between the states
// fenced, unfenced, controlled shutdown and stopped. A repeated call has no further
// effect (ReplicationControlManager.processBrokerHeartbeat; KIP-631, KIP-841, KIP-858,
// KIP-1066).
func (c *Core) BrokerHeartbeat(in BrokerHeartbeatInput) Result[*kmsg.BrokerHeartbeatResponse] {
	req := in.Req
	resp := kmsg.NewPtrBrokerHeartbeatResponse()
	resp.Version = req.Version
	if err := c.checkBrokerEpoch(req.BrokerID, req.BrokerEpoch); err != nil {
		resp.ErrorCode = int16(err.Code)
		return Result[*kmsg.BrokerHeartbeatResponse]{Response: resp, Refused: err.Message}
	}
	b, _ := c.now().Cluster.Broker(req.BrokerID)
	c.contacts[brokerSession{b.ID, b.Epoch}] = in.NowMs
	pr := c.progress[b.ID]
	if !pr.heard {
		c.noteHeard(b.ID)
	}
	pr.metadataOffset = req.CurrentMetadataOffset
	pr.partitionBytes = PartitionBytesTag.Or(&req.UnknownTags, 0)
	c.noteHealth(in.NowMs, req)
	current := brokerStateOf(b)
	if current == stateControlledShutdown && pr.shutdownOffset < 0 && c.sweepOf(b.ID) == nil {
		// The other brokers must first read the records that removed this broker from its
		// ISRs.
		pr.shutdownOffset = in.NextOffset - 1
	}
	next := c.nextBrokerState(in.NowMs, b, pr, req)

	p := c.newPlan()
	if next != current || next == stateControlledShutdown && c.index.hasLeaderships(b.ID) {
		c.planState(p, b, next)
	}
	if current == stateFenced && next == stateUnfenced {
		c.expectLeaders(b.ID, in.NowMs)
	}
	c.planOfflineDirs(p, b, req.OfflineLogDirs)
	planCordonedDirs(p, b, req.CordonedLogDirs)
	resp.IsCaughtUp = req.CurrentMetadataOffset >= c.registeredAt[b.ID]
	resp.IsFenced = next.fenced()
	resp.ShouldShutdown = next == stateShutdownNow
	c.grantLease(p, in, resp)
	c.tally.Heartbeat(in.NowMs, c.now(), req, resp)
	result := Result[*kmsg.BrokerHeartbeatResponse]{Records: p.records, Response: resp}
	if next == stateUnfenced {
		result.Settled = c.notePace(in, len(p.records))
	} else {
		c.endPace(b.ID) // its answer waits for other commands
	}
	return result
}

// brokerStateOf derives the state from the registration. Kafka also keeps controlled
// shutdown in soft state, but only the registration survives a change of controller.
func brokerStateOf(b *image.Broker) brokerState {
	switch {
	case b.Fenced:
		return stateFenced
	case b.InControlledShutdown:
		return stateControlledShutdown
	}
	return stateUnfenced
}

// nextBrokerState returns the state after a heartbeat, as
// BrokerHeartbeatManager.calculateNextBrokerState does.
func (c *Core) nextBrokerState(nowMs int64, b *image.Broker, pr *brokerProgress, req *kmsg.BrokerHeartbeatRequest) brokerState {
	current, wantsFence := brokerStateOf(b), c.wantsFence(req)
	switch current {
	case stateFenced:
		if req.WantShutdown {
			return stateShutdownNow
		}
		// Only a new registration ends a controlled shutdown.
		if !wantsFence && !b.InControlledShutdown && req.CurrentMetadataOffset >= c.registeredAt[b.ID] {
			return stateUnfenced
		}
	case stateUnfenced:
		switch {
		case wantsFence && req.WantShutdown:
			return stateShutdownNow
		case wantsFence && (!OnlyHangsTag.In(&req.UnknownTags) || c.mayFenceHung(b.ID, nowMs)):
			return stateFenced
		case req.WantShutdown && c.index.hasLeaderships(b.ID):
			return stateControlledShutdown
		case req.WantShutdown:
			return stateShutdownNow
		}
	case stateControlledShutdown:
		if !c.index.hasLeaderships(b.ID) && pr.shutdownOffset >= 0 && pr.shutdownOffset <= c.lowestActiveOffset() {
			return stateShutdownNow
		}
	}
	return current
}

// lowestActiveOffset returns the offset up to which every active broker has read the log.
// Without active brokers, it returns the largest offset. Nobody waits for a hung one.
func (c *Core) lowestActiveOffset() int64 {
	lowest := int64(math.MaxInt64)
	for b := range c.now().Cluster.All() {
		if pr := c.progress[b.ID]; c.isActive(b.ID) && pr != nil && pr.health.BrokerHungMs() == 0 {
			lowest = min(lowest, pr.metadataOffset)
		}
	}
	return lowest
}

func (c *Core) planState(p *plan, b *image.Broker, next brokerState) {
	switch next {
	case stateFenced:
		c.planFenced(p, b, "it asks for that, because a disk hangs or it cannot write metadata", nil)
	case stateShutdownNow:
		c.planFenced(p, b, reasonStops, nil)
	case stateUnfenced:
		p.overtake(b.ID)
		p.add(&recordschema.BrokerRegistrationChangeRecord{
			BrokerID: b.ID, BrokerEpoch: b.Epoch, Fenced: recordschema.FencingUnfence,
		})
		p.updateLeaders(leaderUpdate{remove: recordschema.NoLeader, add: b.ID, unclean: recordschema.NoLeader}, p.leaderless())
	case stateControlledShutdown:
		p.beforeLeaving(b.ID)
		if !b.InControlledShutdown {
			p.add(&recordschema.BrokerRegistrationChangeRecord{
				BrokerID: b.ID, BrokerEpoch: b.Epoch, InControlledShutdown: recordschema.ControlledShutdownEntered,
			})
		}
		c.planLeaving(p, b.ID, nil)
	}
}

// planOfflineDirs removes the broker's replicas in failed directories from ISRs and as
// leaders (KIP-858). If all directories have failed it does not record that, because the
// broker will stop.
func (c *Core) planOfflineDirs(p *plan, b *image.Broker, offline [][16]byte) {
	failed := dirsIn(b.LogDirs, offline, true)
	if len(failed) == 0 {
		return
	}
	p.overtake(b.ID)
	for k := range keys(p.inISR(b.ID)) {
		part, _ := p.partition(k)
		if dir, _ := part.Directory(b.ID); slices.Contains(failed, dir) {
			p.updateLeader(leaderUpdate{remove: b.ID, add: recordschema.NoLeader, unclean: recordschema.NoLeader}, k)
		}
	}
	if online := dirsIn(b.LogDirs, offline, false); len(online) > 0 {
		p.add(&recordschema.BrokerRegistrationChangeRecord{BrokerID: b.ID, BrokerEpoch: b.Epoch, LogDirs: online})
	}
}

// planCordonedDirs records which directories get no new replicas (KIP-1066). Nil means
// that the broker does not know yet.
func planCordonedDirs(p *plan, b *image.Broker, cordoned [][16]byte) {
	if cordoned == nil {
		return
	}
	dirs := make([]types.UUID, 0, len(cordoned))
	for _, dir := range cordoned {
		dirs = append(dirs, dir)
	}
	if b.CordonedLogDirs != nil && sameDirs(b.CordonedLogDirs, dirs) {
		return
	}
	p.add(&recordschema.BrokerRegistrationChangeRecord{BrokerID: b.ID, BrokerEpoch: b.Epoch, CordonedLogDirs: dirs})
}

func sameDirs(a, b []types.UUID) bool {
	for _, dir := range a {
		if !slices.Contains(b, dir) {
			return false
		}
	}
	for _, dir := range b {
		if !slices.Contains(a, dir) {
			return false
		}
	}
	return true
}

// errCode returns the code of an error for a response. Nil becomes NONE.
func errCode(e *kerrors.Error) int16 {
	if e == nil {
		return 0
	}
	return int16(e.Code)
}
