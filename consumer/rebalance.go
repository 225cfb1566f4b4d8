package consumer

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/consumer/internal/assignment"
	"github.com/tidemark-io/tidemark/consumer/internal/commitplan"
	"github.com/tidemark-io/tidemark/consumer/internal/dispatch"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// release is a revoke in progress. The group takes partitions away while handlers may
// still be running, so a revoke has to finish their work first:
//
//  1. onRevoked runs on the client's goroutine. It calls beginRelease on the loop and
//     then waits for done. The client gives the partitions up only when it returns.
//  2. beginRelease closes the intake. The partitions accept no more records, and their
//     queued records are not started.
//  3. stepRelease waits until no handler and no quarantine append is running, at most
//     until drainUntil. Records that wait for a retry are left to the next owner.
//  4. If a normal commit is in flight, stepRelease waits for its answer.
//  5. It commits one last snapshot. If the broker defers the commit, it tries again until
//     giveUpAt. A handler that finishes after the snapshot is too late: the next owner
//     processes the record again.
//  6. endRelease drops the assignments, which cancels the handlers that still run, and
//     lets onRevoked return.
//
// The commit must come before the drop. In the other order there is nothing left to
// commit, and the next owner repeats work at every rebalance (PostHog/posthog#59391).
//
// The loop does not block meanwhile: each turn calls stepRelease, which does the next
// step if it can. The other partitions are processed normally, but not committed.
type release struct {
	parts      []*part
	drainUntil int64 // when to stop waiting for handlers
	giveUpAt   int64 // when to give up the commit, at most commitGrace after it was first sent
	sent       bool
	done       chan struct{}
}

// commitGrace is how long the last commit of a revoke may take after the drain.
const commitGrace = 5 * time.Second

// leaveStaticEpoch is the epoch with which a static member leaves when it will come back
// (KIP-848).
const leaveStaticEpoch = -2

// onRevoked is called by the client when partitions are revoked. It returns when they are
// committed and dropped; see release.
func (l *loop) onRevoked(_ context.Context, _ *kgo.Client, m map[string][]int32) {
	<-l.clientReady
	begun := time.Now()
	l.spareBeforeRevoke(m)
	var r *release
	ok := l.call(func() {
		l.membership.revoked(partitionsIn(m), l.cfg.Protocol)
		r = l.beginRelease(m, nowMs())
	})
	if !ok || r == nil {
		return
	}
	select {
	case <-r.done:
	case <-l.dead:
		return
	}
	l.call(func() { l.total.RevokeTime += time.Since(begun) })
}

func (l *loop) beginRelease(m map[string][]int32, now int64) *release {
	parts := l.live(m)
	if len(parts) == 0 {
		return nil
	}
	for _, p := range parts {
		p.a.CloseIntake()
	}
	drain := now + l.cfg.DrainTimeout.Milliseconds()
	if l.closeBy > 0 {
		drain = min(drain, l.closeBy)
	}
	l.release = &release{parts: parts, drainUntil: drain, giveUpAt: drain + commitGrace.Milliseconds(), done: make(chan struct{})}
	return l.release
}

// nextMs returns when stepRelease must be called next if no message arrives.
func (r *release) nextMs(now int64) int64 {
	if !r.sent && now < r.drainUntil {
		return r.drainUntil
	}
	return min(r.giveUpAt, now+50) // a deferred commit is sent again
}

// stepRelease does the next step of the revoke, if it is possible now.
func (l *loop) stepRelease(now int64) {
	r := l.release
	if r == nil {
		return
	}
	busy := false
	for _, p := range r.parts {
		busy = busy || !p.dropped && p.a.Busy()+p.sparing > 0
	}
	switch {
	case busy && now < r.drainUntil:
		return
	case l.commit != nil:
		if now >= r.giveUpAt {
			l.commit.cancel() // committed then gets an error at once
		}
		return
	}
	var behind []*part
	for _, p := range r.parts {
		// Commit every partition once, then only those whose commit was deferred.
		if !p.dropped && p.mayCommit() && (!r.sent || p.commit.Failures > 0) && now < r.giveUpAt {
			behind = append(behind, p)
		}
	}
	if len(behind) > 0 {
		if m := l.memberNow(); !r.sent || behind[0].commit.Due(now, behind[0].a.Effect(), true, m, l.intervals()) {
			if !r.sent {
				r.sent, r.giveUpAt = true, min(r.giveUpAt, now+commitGrace.Milliseconds())
			}
			l.sendCommit(behind, m, now)
		}
		if l.commit != nil || behind[0].commit.Failures > 0 {
			return
		}
	}
	l.endRelease(r)
}

func (l *loop) endRelease(r *release) {
	for _, p := range r.parts {
		if p.dropped {
			continue
		}
		l.total.Revokes++
		l.partEvent(EventRevoked, p, p.commit.Committed, "", nil)
		l.drop(p, ErrPartitionTaken)
	}
	l.release = nil
	close(r.done)
}

// onLost is called by the client when the membership has ended. Another member may own
// the partitions already, so they are dropped without a commit.
func (l *loop) onLost(_ context.Context, _ *kgo.Client, m map[string][]int32) {
	<-l.clientReady
	l.call(func() {
		begun := time.Now()
		l.membership.lost()
		lost := l.live(m)
		for _, p := range lost {
			l.total.Losts++
			l.partEvent(EventLost, p, p.commit.Committed, "", nil)
			l.drop(p, ErrPartitionTaken)
		}
		if l.commit != nil && len(lost) > 0 {
			l.commit.cancel()
		}
		l.total.LostTime += time.Since(begun)
	})
}

// onAssigned is called by the client when partitions are assigned, before it fetches
// their offsets. It only counts them; adjust starts them once the offsets are known.
func (l *loop) onAssigned(_ context.Context, _ *kgo.Client, m map[string][]int32) {
	<-l.clientReady
	n := partitionsIn(m)
	l.call(func() {
		l.total.Assigns += int64(n)
		l.membership.assigned(n)
	})
}

// newPart creates a new assignment of a partition.
func (l *loop) newPart(tp types.TopicPartition, o assignment.Options) *part {
	l.generations++
	o.Generation, o.Order = l.generations, dispatch.Order(l.cfg.Order)
	m := l.memberNow()
	p := &part{
		tp: tp, logStart: Absent, logEnd: Absent, stable: Absent, retentionMs: -1, assignedAt: time.Now(),
		member: m, givenIn: m.Generation, logLine: l.logLine(tp), a: assignment.New(o), start: o.Start,
	}
	p.commit.Committed = Absent
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	return p
}

func (l *loop) logLine(tp types.TopicPartition) bool {
	if on, set := l.logLines[tp]; set {
		return on
	}
	return l.cfg.LogCompletion != nil && l.cfg.LogCompletion(tp.Topic, tp.Partition)
}

// leave drains and commits, leaves the group and ends the loop.
func (l *loop) leave(ctx context.Context) {
	l.call(func() {
		l.deliver = false
		drain := l.cfg.DrainTimeout
		if at, ok := ctx.Deadline(); ok {
			drain = min(drain, time.Until(at))
		}
		l.closeBy = nowMs() + drain.Milliseconds()
	})
	// LeaveGroupContext revokes every partition through onRevoked. ctx bounds only the
	// wait for handlers. The commit has its own bound, so that it is sent even if ctx is
	// short.
	bound, cancel := context.WithTimeout(context.Background(), l.cfg.DrainTimeout+commitGrace+openTimeout)
	defer cancel()
	member := l.memberNow()
	_ = l.cl.LeaveGroupContext(bound)
	l.leaveStatic(bound, member)
	l.call(func() { l.stopping = true })
	<-l.dead
	l.cl.CloseAllowingRebalance()
}

// leaveStatic tells a KIP-848 group that a static member leaves for a short time, so that
// the next process with its id gets the partitions at once. franz-go (1.22.3, leave848)
// sends the right epoch but without the instance id. Brokers refuse that, and the id
// would stay in use until the session times out.
func (l *loop) leaveStatic(ctx context.Context, m commitplan.Member) {
	if l.cfg.Protocol != ProtocolConsumer || l.cfg.InstanceID == "" || m.Generation < 0 {
		return
	}
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch, req.InstanceID = l.cfg.Group, m.ID, leaveStaticEpoch, &l.cfg.InstanceID
	_, _ = req.RequestWith(ctx, l.cl) // if this fails, the session times out
}
