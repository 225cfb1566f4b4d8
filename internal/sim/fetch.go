package sim

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

const (
	fetchWaitMs = 500
	// owingWaitMs is the wait of a follower that will soon have an fsync to report.
	owingWaitMs = 30
)

// fetch is a follower's request.
type fetch struct {
	partition.FetchPosition
	replicaID   int32
	brokerEpoch int64
	waitMs      int64
	answer      func(*fetched)
}

type fetched struct {
	partition.FetchAnswer
	highWatermark int64
	records       []*record
	// drop is the last one that the leader had made when it read the records. Only the checks know it.
	drop tombstoneDrop
}

// fetch sends the follower's next request. Answers to earlier ones may still arrive, and
// it is up to the core to ignore them.
func (r *replica) fetch() {
	at, ok := r.core.NextFetch(r.log)
	r.fetches++
	number := r.fetches
	if !ok {
		if r.core.OwesDurable() {
			r.after(owingWaitMs, func() {
				if r.fetches == number {
					r.fetch()
				}
			})
		}
		return
	}
	f := &fetch{FetchPosition: at, replicaID: r.id(), brokerEpoch: r.broker.epoch, waitMs: fetchWaitMs}
	if r.core.OwesDurable() {
		f.waitMs = owingWaitMs
	}
	to := r.w.node(at.Leader).process
	call(r.broker.process, to, func(answer func(*fetched)) {
		f.answer = answer
		if leader := to.broker.replicas[r.topic.index]; leader != nil {
			leader.serve(f)
		} else {
			answer(nil)
		}
	}, func(got *fetched) {
		pauseMs := int64(retryMs)
		if got != nil && r.follow(at, got) {
			pauseMs = 0
		}
		r.after(pauseMs, func() {
			if r.fetches == number {
				r.fetch()
			}
		})
	})
}

// follow does with an answer what the core says, and reports whether to go on at once.
func (r *replica) follow(asked partition.FetchPosition, got *fetched) bool {
	switch step := r.core.Fetched(asked, got.FetchAnswer, r.log); step.Action {
	case partition.AppendRecords:
		if len(got.records) > 0 && r.w.nowMs < r.log.node.fullDiskUntilMs {
			return false
		}
		r.topic.checkContinued(r.log, got)
		for _, rec := range got.records {
			r.append(rec)
		}
		r.settle(r.core.FollowerAppended(r.log.ends(), got.highWatermark))
		r.deleteBelow(got.LogStart)
	case partition.Truncate, partition.Recopy:
		r.note("truncates from %d to %d", r.log.end(), step.Offset)
		r.w.result.Truncations++
		r.log.truncate(step.Offset)
		r.settle(r.core.Truncated(r.log.ends()))
	case partition.Restart:
		r.note("gives up its log that ends at %d, and begins at %d", r.log.end(), step.Offset)
		r.log.restartAt(step.Offset)
		r.settle(r.core.Truncated(r.log.ends()))
	case partition.Keep:
		// No leader here lacks a committed record after a clean election, or checkLeader would have said so.
		r.topic.violated("n%d refuses to cut its log at offset %d", r.id(), step.Offset)
		return false
	case partition.BackOff, partition.Ignore:
		return false
	}
	return true
}

// serve answers a follower, or lets it wait for records. Like a server it reads again after
// the wait, so the core hears of such a fetch twice.
func (r *replica) serve(f *fetch) {
	if got := r.read(f); got.Code != kerrors.None || got.Diverging != nil || len(got.records) > 0 {
		f.answer(got)
		return
	}
	r.parked = append(r.parked, f)
	r.after(f.waitMs, func() {
		if i := slices.Index(r.parked, f); i >= 0 {
			r.parked = slices.Delete(r.parked, i, i+1)
			f.answer(r.read(f))
		}
	})
}

func (r *replica) wakeFetches() {
	r.parked = slices.DeleteFunc(r.parked, func(f *fetch) bool {
		ready := f.Offset < r.log.end()
		if ready {
			r.after(0, func() { f.answer(r.read(f)) })
		}
		return ready
	})
}

func (r *replica) read(f *fetch) *fetched {
	l, view := r.log, r.core.View()
	got := &fetched{highWatermark: r.core.HighWatermark()}
	got.LogStart = l.start
	if got.Code = view.Serve(f.LeaderEpoch, true); got.Code != kerrors.None {
		return got
	}
	if got.Diverging, got.Code = partition.Divergence(l, l.start, f.Offset, f.LastEpoch); got.Code != kerrors.None || got.Diverging != nil {
		return got
	}
	if f.Offset < l.start || f.Offset > l.end() {
		got.Code = kerrors.OffsetOutOfRange
		return got
	}
	for offset := f.Offset; offset < min(partition.VisibleEnd(r, f.replicaID, false), f.Offset+r.w.shape.fetchRecords); offset++ {
		got.records = append(got.records, l.at(offset))
	}
	got.drop = r.lastDrop()
	got.Compacted = len(got.records) > 0 && f.Offset < got.drop.below
	r.note("serves n%d from %d", int64(f.replicaID), f.Offset)
	var fx partition.Effects
	fx, got.Code = r.core.ReplicaFetched(r.w.nowMs, partition.ReplicaFetch{
		ReplicaID: f.replicaID, BrokerEpoch: f.brokerEpoch, FetchOffset: f.Offset, LogStart: f.LogStart, Durable: f.Durable,
		LeaderStart: l.start, LeaderEnd: l.end(),
	})
	r.settle(fx)
	return got
}

// lastDrop returns the last drop of tombstones that this replica has made, or the zero value. A server
// goes by its own metadata, so it takes part in a drop only once it has read that all replicas are in sync.
func (r *replica) lastDrop() tombstoneDrop {
	for _, d := range slices.Backward(r.topic.drops) {
		if d.partitionEpoch <= r.registration.PartitionEpoch {
			return d
		}
	}
	return tombstoneDrop{}
}

// consume reads the newest record that a consumer may see here.
func (r *replica) consume() {
	if rec := r.log.at(partition.VisibleEnd(r, -1, false) - 1); rec != nil {
		r.topic.checkConsumed(r, rec)
	}
}

// LogEndOffset implements partition.Offsets.
func (r *replica) LogEndOffset() int64 { return r.log.end() }

// HighWatermark implements partition.Offsets.
func (r *replica) HighWatermark() int64 { return r.core.HighWatermark() }

// LastStableOffset implements partition.Offsets. There are no transactions here.
func (r *replica) LastStableOffset() int64 { return r.core.HighWatermark() }
