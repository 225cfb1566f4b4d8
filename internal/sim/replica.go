package sim

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirror"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

const (
	replicaTickMs = 250
	stallMs       = 1000
	lazyFsyncMs   = 1000
)

// replica is the model of replica.Partition: it feeds the core and carries out its effects.
type replica struct {
	w            *world
	broker       *broker
	topic        *topic
	log          *diskLog
	core         *partition.Core
	registration *image.Partition
	strict       bool
	minISR       int

	fsyncing *pendingFsync // nil if there is none
	fetches  int           // counts the fetches sent; only the answer to the last leads to another
	appends  []waitingAppend
	parked   []*fetch
	leads    *leadership  // only with transactions or queues
	copy     *mirror.Copy // of its last leader epoch, in a mirror
}

// pendingFsync covers the log up to end. A lazy one begins lazyFsyncMs late.
type pendingFsync struct {
	end  int64
	lazy bool
}

type waitingAppend struct {
	partition.Append
	record *record
}

func newReplica(b *broker, t *topic) *replica {
	if b.node.logs[t.index] == nil {
		b.node.logs[t.index] = newDiskLog(b.node)
	}
	r := &replica{w: b.w, broker: b, topic: t, log: b.node.logs[t.index], strict: t.strictIn(b.image), minISR: t.minISRIn(b.image)}
	r.core = partition.New(r.config(), r.log.checkpoint)
	r.after(replicaTickMs, r.tick)
	return r
}

func (r *replica) id() int32 { return r.broker.node.id }

func (r *replica) deleted() bool { return r.broker.replicas[r.topic.index] != r }

func (r *replica) after(ms int64, do func()) {
	r.broker.after(ms, func() {
		if !r.deleted() {
			do()
		}
	})
}

func (r *replica) note(format string, a, b int64) {
	r.w.note("n%d t%d "+format, int64(r.id()), int64(r.topic.index), a, b)
}

func (r *replica) config() partition.Config {
	return partition.Config{
		NodeID: r.id(), LagTimeMaxMs: r.w.shape.lagMs, StallTimeMaxMs: stallMs, MinISR: r.minISR,
		Strict: r.strict, Brokers: r.broker.describe, Paces: &r.broker.paces,
	}
}

func (r *replica) apply(part *image.Partition) {
	if r.registration == nil || r.registration.PartitionEpoch != part.PartitionEpoch {
		r.registration = part
		r.become(partition.State{
			Leader: part.Leader, LeaderEpoch: part.LeaderEpoch, PartitionEpoch: part.PartitionEpoch,
			Replicas: part.Replicas, ISR: part.ISR, Adding: part.AddingReplicas, Removing: part.RemovingReplicas,
			Recovering: part.LeaderRecoveryState != 0, Fsynced: part.Fsynced, OthersEligible: part.OthersEligible(),
			CleanSince: part.CleanSince, CleanIsComplete: true,
		})
	}
	if strict, minISR := r.topic.strictIn(r.broker.image), r.topic.minISRIn(r.broker.image); strict != r.strict || minISR != r.minISR {
		r.strict, r.minISR = strict, minISR
		r.settle(r.core.Configure(r.w.nowMs, r.config()))
	}
}

func (r *replica) become(st partition.State) {
	r.note("reads partition epoch %d with leader %d", int64(st.PartitionEpoch), int64(st.Leader))
	if st.Leader != r.id() {
		fx := r.core.BecomeFollower(st, r.log.ends())
		r.settle(fx)
		if restMs := r.core.RestMs(r.w.nowMs); fx.NewEpoch && restMs > 0 {
			r.fetches++
			r.after(restMs, r.fetch)
		} else if fx.NewEpoch {
			r.fetch()
		}
		return
	}
	fx := r.core.BecomeLeader(r.w.nowMs, st, r.log.ends())
	if fx.NewEpoch {
		r.log.epochs.AssignNoFlush(st.LeaderEpoch, fx.EpochStart)
	}
	if fx.NewEpoch && r.topic.source != nil {
		r.startCopying(st.LeaderEpoch)
	}
	r.settle(fx)
}

func (r *replica) tick() {
	if r.w.chance(10) {
		r.log.checkpoint = r.core.HighWatermark()
	}
	r.settle(r.core.Tick(r.w.nowMs))
	r.after(replicaTickMs, r.tick)
}

// settle follows every input to the core. It checks the invariants, carries out the
// effects, and answers the requests that have waited for them.
func (r *replica) settle(fx partition.Effects) {
	if fx.Advanced {
		r.note("has high watermark %d, log end %d", fx.HighWatermark, r.log.end())
	}
	view := r.core.View()
	if view.Role == partition.RoleLeader {
		r.topic.checkLeader(r, view.LeaderEpoch)
	}
	r.topic.checkElectable()
	if fx.Alter != nil {
		r.after(r.w.between(0, retryMs), func() { r.alter(fx.Alter) })
	}
	r.appends = slices.DeleteFunc(r.appends, func(a waitingAppend) bool {
		done, code := view.Acked(a.Append, partition.Reached{Durable: r.log.durable, HighWatermark: r.core.HighWatermark(), Lease: brokerlease.Steady})
		if done && code == kerrors.None {
			r.topic.checkAcked(r, a)
		}
		return done
	})
	r.wakeFetches()
	r.fsync()
}

// fsync begins one if there is something to write. It covers only what the log has now.
//
// A server fsyncs a transaction marker at once, whatever the durability. So the fsync of a marker
// is never lazy, and replaces one that is.
func (r *replica) fsync() {
	l := r.log
	if l.durable == l.end() || r.fsyncing != nil && (!r.fsyncing.lazy || !l.owesMarker()) {
		return
	}
	f := &pendingFsync{end: l.end(), lazy: !r.strict && !r.registration.Fsynced && !l.owesMarker()}
	tookMs := r.w.between(1, 30) + max(0, l.node.slowDiskUntilMs-r.w.nowMs)
	if f.lazy {
		tookMs += lazyFsyncMs
	}
	truncations := l.truncations
	r.fsyncing = f
	r.after(tookMs, func() {
		if r.fsyncing != f {
			return
		}
		r.fsyncing = nil
		if l.truncations == truncations {
			l.fsync(f.end)
		}
		r.note("has fsynced %d of %d", l.durable, l.end())
		r.settle(r.core.LocalDurable(r.w.nowMs, l.durable))
	})
}

func (r *replica) produce(acks int16, content any) {
	view := r.core.View()
	if view.Admit(acks) != kerrors.None {
		return
	}
	if r.w.nowMs < r.log.node.fullDiskUntilMs {
		r.settle(r.core.AppendRefused(r.w.nowMs))
		return
	}
	rec := &record{epoch: view.LeaderEpoch, offset: r.log.end(), previous: r.log.at(r.log.end() - 1), content: content}
	r.append(rec)
	r.appends = append(r.appends, waitingAppend{partition.Append{NextOffset: r.log.end(), Reign: view.Reign, Acks: acks}, rec})
	r.settle(r.core.LocalAppended(r.w.nowMs, r.log.end()))
}

func (r *replica) append(rec *record) {
	r.note("appends offset %d of epoch %d", rec.offset, int64(rec.epoch))
	r.topic.checkAppend(r.log, rec)
	r.log.append(rec)
	if rec.isMarker() {
		r.core.MarkerAppended(r.log.end())
	}
}

func (r *replica) deleteBelow(offset int64) {
	if offset = min(offset, r.core.HighWatermark()); offset > r.log.start {
		r.note("deletes from %d to %d", r.log.start, offset)
		r.log.deleteBelow(offset)
		r.settle(r.core.LogStartMoved(offset))
	}
}

func (r *replica) alter(a *partition.AlterPartition) {
	r.note("proposes an ISR of %d for partition epoch %d", int64(len(a.ISR)), int64(a.PartitionEpoch))
	p := kmsg.AlterPartitionRequestTopicPartition{LeaderEpoch: a.LeaderEpoch, PartitionEpoch: a.PartitionEpoch}
	for _, m := range a.ISR {
		p.NewEpochISR = append(p.NewEpochISR, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: m.ID, BrokerEpoch: m.BrokerEpoch})
	}
	if a.Fsynced {
		apis.FlagFsynced.Set(&p.UnknownTags)
	}
	if a.HandOver {
		apis.FlagHandOver.Set(&p.UnknownTags)
	}
	req := &kmsg.AlterPartitionRequest{Version: 3, BrokerID: r.id(), BrokerEpoch: r.broker.epoch, Topics: []kmsg.AlterPartitionRequestTopic{
		{TopicID: r.topic.id, Partitions: []kmsg.AlterPartitionRequestTopicPartition{p}},
	}}
	ask(r.broker.process, func(c *controller.Core) controller.Result[*kmsg.AlterPartitionResponse] {
		return c.AlterPartition(req)
	}, func(resp *kmsg.AlterPartitionResponse) {
		res := alterResult(a.Token, resp)
		r.note("gets code %d for its proposal, partition epoch %d", int64(res.Code), int64(res.PartitionEpoch))
		r.settle(r.core.AlterPartitionResult(r.w.nowMs, res))
	})
}

func alterResult(token int64, resp *kmsg.AlterPartitionResponse) partition.AlterResult {
	switch {
	case resp == nil:
		return partition.AlterResult{Token: token, Code: kerrors.RequestTimedOut}
	case resp.ErrorCode != 0:
		return partition.AlterResult{Token: token, Code: kerrors.Code(resp.ErrorCode)}
	}
	p := resp.Topics[0].Partitions[0]
	return partition.AlterResult{
		Token: token, Code: kerrors.Code(p.ErrorCode), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
		ISR: p.ISR, Recovering: p.LeaderRecoveryState != 0, OthersEligible: apis.FlagOthersEligible.In(&p.UnknownTags),
	}
}
