package partition

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	epochNone   int64 = -2 // the replica never fetched
	epochUnsent int64 = -1 // the replica fetched without a broker epoch: not verified
)

// remote is the leader's view of one follower (Replica.java).
type remote struct {
	id                 int32
	dir                types.UUID
	logStart           int64
	logEnd             int64 // the offset of its last fetch
	durable            int64 // the durable end it reports; UnknownOffset if it reports none
	lastFetchLeaderEnd int64 // the leader's log end at its last fetch
	lastFetchMs        int64
	lastCaughtUpMs     int64
	lastProgressMs     int64 // when its position last rose
	brokerEpoch        int64
	holds              bool // see FetchPosition.Holds

	// At offset syncing, the follower has all that the leader had at syncingMs. In strict
	// durability it counts as caught up only when it has fsynced that far.
	syncing, syncingMs int64

	// See findStalled.
	awaited, stalled bool
	awaitedSinceMs   int64
}

// remote returns a follower of this leader, or nil.
func (c *Core) remote(id int32) *remote {
	for i := range c.remotes {
		if c.remotes[i].id == id {
			return &c.remotes[i]
		}
	}
	return nil
}

func (r *remote) forgetCatchingUp() { r.lastCaughtUpMs, r.syncing, r.syncingMs = 0, 0, 0 }

func (r *remote) reset(nowMs, leaderEnd int64, newLeader, inSync bool) {
	r.moved()
	r.forgetCatchingUp()
	if inSync {
		r.lastCaughtUpMs = nowMs
	}
	if newLeader {
		r.logStart, r.logEnd, r.durable = UnknownOffset, UnknownOffset, UnknownOffset
		r.lastFetchLeaderEnd, r.lastFetchMs, r.brokerEpoch = UnknownOffset, 0, epochNone
		return
	}
	r.lastFetchLeaderEnd = leaderEnd
	r.lastFetchMs = r.lastCaughtUpMs
}

// caughtUp reports whether the follower is at the leader's log end, or was caught up
// within the lag limit.
func (c *Core) caughtUp(r *remote, nowMs int64) bool {
	return r.position(c.strict()) == c.logEnd || nowMs-r.lastCaughtUpMs <= c.cfg.LagTimeMaxMs+c.cfg.TransitMs
}

func (r *remote) disk() Disk { return Disk{Broker: r.id, Dir: r.dir} }

// moved notes that the follower is not stalled.
func (r *remote) moved() { r.awaited, r.stalled = false, false }

// position returns the offset up to which the follower has the log, for the high
// watermark.
func (r *remote) position(strict bool) int64 {
	if (strict || r.holds) && r.durable != UnknownOffset {
		return min(r.durable, r.logEnd)
	}
	return r.logEnd
}

// ReplicaFetch describes one fetch of a follower, after the leader has read its log.
type ReplicaFetch struct {
	ReplicaID   int32
	BrokerEpoch int64 // -1: not sent
	FetchOffset int64 // the follower's log end
	LogStart    int64 // the follower's log start
	Durable     int64 // the follower's durable end; UnknownOffset for Kafka's own followers
	LeaderEnd   int64 // the leader's log end before the read
	// LeaderStart is the leader's log start after it has compared the epochs. The core's own may be older,
	// because retention does not report to it.
	LeaderStart int64
	// KeepsCommitted and Holds are those of FetchPosition.
	KeepsCommitted, Holds bool
}

// compared reports whether the check of epochs has vouched for the follower's records. It cannot if the
// leader has deleted all their offsets, and the epochs with them. The follower drops such records when
// it gets the answer (see Fetched).
func (f ReplicaFetch) compared() bool {
	return f.FetchOffset > f.LeaderStart || f.FetchOffset <= max(f.LogStart, 0)
}

// ReplicaFetched records a follower's fetch. It refuses a fetch from an earlier
// incarnation of the broker (KIP-903).
func (c *Core) ReplicaFetched(nowMs int64, f ReplicaFetch) (Effects, kerrors.Code) {
	r := c.remote(f.ReplicaID)
	if c.role != RoleLeader || r == nil {
		return c.effects(), kerrors.NotLeaderOrFollower
	}
	b := c.broker(f.ReplicaID)
	if f.BrokerEpoch != epochUnsent && b.Known && b.Epoch > f.BrokerEpoch {
		return c.effects(), kerrors.NotLeaderOrFollower
	}
	if restarted := r.brokerEpoch != epochNone && r.brokerEpoch != f.BrokerEpoch; restarted && !slices.Contains(c.maximal, r.id) {
		// It may be back within the lag limit, and the high watermark must not wait for all that it has missed.
		r.reset(nowMs, f.LeaderEnd, false, false)
	}
	before := r.position(c.strict())
	r.fetched(nowMs, f, c.strict(), slices.Contains(c.maximal, r.id))
	if c.watchesStalls() && before != UnknownOffset && r.position(true) > before {
		c.paces().Moved(r.disk(), nowMs)
	}
	fx := c.advance(nowMs)
	if !f.compared() {
		return fx, kerrors.None
	}
	if f.KeepsCommitted {
		fx.Alter = c.yieldTo(nowMs, r)
	} else if alter := c.expand(nowMs, r); alter != nil {
		fx.Alter = alter
	}
	return fx, kerrors.None
}

// fetched notes how far the follower is, and when it last had all that the leader had.
//
// On a stream, the positions of a healthy follower may always trail by several frames. So for a member of the ISR, any
// log end serves as a mark: once it has passed one, it had all that the leader had at that time. Others must come within
// one fetch, because the high watermark waits for a follower that counts as caught up.
func (r *remote) fetched(nowMs int64, f ReplicaFetch, strict, inISR bool) {
	before := r.position(strict)
	r.logStart, r.logEnd, r.durable, r.holds = f.LogStart, f.FetchOffset, f.Durable, f.Holds
	position := r.position(strict)
	if position != before {
		r.moved()
	}
	if position > before && before != UnknownOffset {
		r.lastProgressMs = nowMs
	}
	if position >= r.syncing {
		r.lastCaughtUpMs = max(r.lastCaughtUpMs, r.syncingMs)
		switch {
		case f.FetchOffset >= f.LeaderEnd:
			r.syncing, r.syncingMs = f.LeaderEnd, nowMs
		case f.FetchOffset >= r.lastFetchLeaderEnd:
			// The follower has reached the leader's log end at its previous fetch.
			r.syncing, r.syncingMs = r.lastFetchLeaderEnd, r.lastFetchMs
		case inISR:
			r.syncing, r.syncingMs = f.LeaderEnd, nowMs
		}
	}
	if position >= r.syncing {
		r.lastCaughtUpMs = max(r.lastCaughtUpMs, r.syncingMs)
	}
	r.lastFetchLeaderEnd = max(f.LeaderEnd, r.lastFetchLeaderEnd)
	r.lastFetchMs = nowMs
	r.brokerEpoch = f.BrokerEpoch
}

// Follower is a follower as its leader sees it.
type Follower struct {
	ID int32
	// Position is the offset up to which the follower counts as having the log, or
	// UnknownOffset if it has not fetched from this leader.
	Position int64
}

// Followers returns the other replicas, while leading.
func (c *Core) Followers() []Follower {
	out := make([]Follower, len(c.remotes))
	for i := range c.remotes {
		out[i] = Follower{ID: c.remotes[i].id, Position: c.remotes[i].position(c.strict())}
	}
	return out
}

// eligible reports whether a follower may enter the ISR: its broker is neither fenced nor
// shutting down, and the follower fetches with the broker epoch that is registered.
func (c *Core) eligible(r *remote) bool {
	b := c.broker(r.id)
	if !b.Known || b.Fenced || b.ShuttingDown || r.brokerEpoch == epochNone {
		return false
	}
	return r.brokerEpoch == epochUnsent || r.brokerEpoch == b.Epoch
}
