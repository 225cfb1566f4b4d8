package partition

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/redundancy"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Role is the role of this broker for a partition.
type Role int8

// Roles. A new Core has RoleNone.
const (
	RoleNone Role = iota
	RoleLeader
	RoleFollower
)

// String returns the role in lower case.
func (r Role) String() string { return [...]string{"none", "leader", "follower"}[r] }

// NoLeader is the leader id of a partition without one.
const NoLeader int32 = -1

// UnknownOffset marks an offset that no replica has reported yet.
const UnknownOffset int64 = -1

// Broker describes another broker as the newest metadata image shows it.
type Broker struct {
	Known        bool
	Epoch        int64
	Fenced       bool
	ShuttingDown bool // in controlled shutdown
}

// Config holds the settings that a Core's decisions depend on.
type Config struct {
	NodeID       int32
	LagTimeMaxMs int64 // replica.lag.time.max.ms
	MinISR       int   // min.insync.replicas, before the cap by the replication factor; 0 if it is not set
	Strict       bool  // durability=strict: only durable bytes count
	// StallTimeMaxMs is replica.stall.time.max.ms. With 0, no replica counts as stalled or slow.
	StallTimeMaxMs int64
	// TransitMs is how long records may wait for the bucket on their way to a follower. That is neither a stall nor lag.
	TransitMs int64
	// Brokers looks up a broker in the newest image. If nil, every broker is unknown.
	Brokers func(id int32) Broker
	// Paces is shared by all partitions of a broker. If nil, the partition has its own.
	Paces PaceKeeper
	// Peers is shared too. If nil, no broker has reported its health.
	Peers Peers
}

// State is the registration of the partition in the metadata log.
type State struct {
	Leader         int32
	LeaderEpoch    int32
	PartitionEpoch int32
	Replicas       []int32
	Directories    []types.UUID // of the replicas, in their order; may be nil
	ISR            []int32
	Adding         []int32
	Removing       []int32
	// Recovering is LeaderRecoveryState 1: the leader was elected uncleanly. Its next AlterPartition
	// reports that it has recovered. It has something to do before that only if Tiered is set.
	Recovering bool
	// Tiered is set if the topic has a part in tiered storage.
	Tiered bool
	// SoleUploader is set if this log has all that the bucket has, unless it is empty.
	SoleUploader bool
	// DoubtsTiered is set if the log has had a tiered part, and no longer knows where that ends.
	DoubtsTiered bool
	// Crashed is set in the first registration after an unclean stop, if the controller takes no note of such stops.
	Crashed bool
	// Fsynced is a leader's promise, stored by the controller, that every committed record
	// is fsynced on all replicas that may be elected. They are then complete after a crash
	// too.
	Fsynced bool
	// OthersEligible is true if the controller may elect replicas outside the ISR (see
	// underMinISR).
	OthersEligible bool
	// Eligible are those replicas.
	Eligible []int32
	// CleanSince is a leader epoch after which every election was clean.
	CleanSince int32
	// CleanIsComplete is set if a clean election never chooses a replica that a crash has cost committed records.
	CleanIsComplete bool
}

// Effects describes what one input changed. The caller must act on it.
type Effects struct {
	HighWatermark int64
	Advanced      bool // HighWatermark is higher than before the input
	// NewEpoch is true when the input brought a higher leader epoch. If the replica leads
	// it, the epoch begins at EpochStart, and the caller must assign it to the log before it
	// appends anything.
	NewEpoch   bool
	EpochStart int64
	// RoleChanged is true when the replica became leader or stopped being leader.
	RoleChanged bool
	// Alter, if not nil, is a proposal to send to the controller. Pass its outcome to
	// AlterPartitionResult.
	Alter *AlterPartition
	// Retry is true when Alter repeats a failed attempt. Wait before sending it.
	Retry bool
}

// Core is the state of one partition replica.
type Core struct {
	cfg Config

	role           Role
	leader         int32
	leaderEpoch    int32
	partitionEpoch int32
	reign          int32 // leader epoch in which the current unbroken leadership began
	epochStart     int64 // log end at which this leadership's epoch began; UnknownOffset unless leading
	retiring       bool  // see Retire
	handedOver     bool  // the controller has said so, and the metadata does not show it yet
	awaitsBucket   bool  // see View.AwaitsBucket
	mayLackTail    bool  // see noteCrash
	replicas       []int32
	adding         []int32
	removing       []int32

	committed  []int32 // the ISR that the controller confirmed
	maximal    []int32 // committed and a pending addition; a pending removal still counts (see advance)
	recovering bool    // as last confirmed by the controller
	fsynced    bool    // State.Fsynced, as last confirmed by the controller
	pending    *pendingAlter
	nextToken  int64

	othersEligible bool // State.OthersEligible, as last confirmed by the controller

	remotes []remote // all other replicas; empty unless leading

	logStart   int64
	localStart int64 // at most that of the log
	deleted    int64 // see DeletedBelow; a new leader takes its log start
	logEnd     int64
	durable    int64
	hw         int64
	heldEnd    int64 // the offset after the newest records that may have been in memory only
	markerEnd  int64 // the offset after the newest transaction marker
	leaderHW   int64 // what a follower last heard from the leader of this epoch

	inISR     bool  // a follower is in the ISR
	reachedMs int64 // when a follower last had all committed records (see OwnStanding)

	// See committed.go.
	cleanSince      int32     // State.CleanSince
	cleanIsComplete bool      // State.CleanIsComplete
	kept            *keptTail // nil unless this follower keeps committed records that its leader lacks
	yielded         bool      // it has asked that such a follower leads, and has not followed anybody since

	// See gap.go.
	hasGap, hasOnlyGap bool  // those of LogEnds
	gapSharedIn        int32 // the leader epoch whose leader lacks the records too, or -1

	inELR bool // it is among State.Eligible

	mayMissDeletions bool  // see noteAbsence
	ownPaces         Paces // used without Config.Paces

	dir       types.UUID // of this replica
	transfers transfers
}

// New returns the Core of a replica without a role. highWatermark is the checkpointed
// one.
func New(cfg Config, highWatermark int64) *Core {
	return &Core{
		cfg: cfg, leader: NoLeader, leaderEpoch: -1, partitionEpoch: -1, gapSharedIn: -1,
		epochStart: UnknownOffset, hw: highWatermark, leaderHW: UnknownOffset,
	}
}

// HighWatermark returns the first offset that is not committed.
func (c *Core) HighWatermark() int64 { return c.hw }

// IsReplica reports whether the partition is assigned to a broker.
func (c *Core) IsReplica(id int32) bool { return slices.Contains(c.replicas, id) }

// HasInISR reports whether the ISR that the controller has confirmed has a broker.
func (c *Core) HasInISR(id int32) bool { return slices.Contains(c.committed, id) }

// minISR returns min.insync.replicas, capped by the replication factor.
func (c *Core) minISR() int {
	return min(redundancy.MinISR(c.cfg.MinISR, len(c.replicas)-len(c.adding)), max(len(c.replicas), 1))
}

// AtMinISR reports whether the loss of one more in-sync replica would stop appends with acks=all.
func (c *Core) AtMinISR() bool { return len(c.committed) == c.minISR() }

// LeadsWithoutAReplica reports whether this leader knows that a replica is out of sync. The controller's answer may
// tell it so long before the metadata does.
func (c *Core) LeadsWithoutAReplica() bool {
	return c.role == RoleLeader && len(c.committed) < len(c.replicas)
}

// underMinISR reports whether the high watermark must stand still. The controller relies on
// that while replicas outside the ISR are eligible. Counting is not enough: when
// min.insync.replicas is raised, the leader may hear of a smaller ISR before the new setting.
func (c *Core) underMinISR() bool { return len(c.committed) < c.minISR() || c.othersEligible }

// Configure changes the settings. A smaller min ISR can let the high watermark advance,
// so Configure returns Effects like every other input.
func (c *Core) Configure(nowMs int64, cfg Config) Effects {
	c.cfg = cfg
	return c.advance(nowMs)
}

// LowWatermark returns the smallest log start offset of all live replicas, while leading.
// DeleteRecords waits for it. In strict durability it also counts a fenced replica that may be elected
// without another fetch, because that would bring the records back. The leader does not know which of
// those outside the ISR are eligible.
func (c *Core) LowWatermark() int64 {
	low := c.logStart
	for i := range c.remotes {
		r := &c.remotes[i]
		electable := c.strict() && (c.othersEligible || slices.Contains(c.maximal, r.id))
		if b := c.broker(r.id); b.Known && (!b.Fenced || electable) && r.logStart < low {
			low = r.logStart
		}
	}
	return low
}

// DeletedBelow records a low watermark that a client may be told. In strict durability, a follower
// joins the ISR only with that log start.
func (c *Core) DeletedBelow(offset int64) { c.deleted = max(c.deleted, offset) }

func (c *Core) broker(id int32) Broker {
	if c.cfg.Brokers == nil {
		return Broker{}
	}
	return c.cfg.Brokers(id)
}

func (c *Core) effects() Effects { return Effects{HighWatermark: c.hw} }
