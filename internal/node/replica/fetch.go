package replica

import (
	"errors"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// firstSelectiveVersion is the first Fetch version with which consumers may read from
// followers (KIP-392).
const firstSelectiveVersion int16 = 11

// noReplica means that the reader should stay with this broker.
const noReplica int32 = -1

// Fetch reads the requested partitions and calls done exactly once. It answers at once if
//   - MaxWaitMs is not positive or no partition is requested,
//   - MinBytes are available, or the reader is in an older segment,
//   - any partition has a diverging epoch, sends the consumer to a follower, or has an error other than a failed read from
//     the bucket.
//
// Otherwise it answers when enough bytes have arrived, when something else changed that
// the reader must know, or after MaxWaitMs. The first partition with data returns at
// least one whole batch, whatever the limits; they apply to everything after it (KIP-74).
// Fetch keeps in until it calls done, so in must not change. The returned FetchOp can end
// the wait; it is nil if Fetch has already answered.
func (m *Manager) Fetch(in *FetchInput, done func([]FetchResult)) *FetchOp {
	if in.fromFollower() && !in.Mends {
		m.noteFetchOf(in)
	}
	some := len(in.Partitions) > 0
	if in.Feed != nil {
		some = in.Feed.begin(in)
	}
	results := make([]FetchResult, len(in.Partitions))
	bytes, urgent := m.read(in, results)
	if in.Feed != nil {
		in.Feed.keepUnsettled(results)
	}
	if urgent || in.MaxWaitMs <= 0 || in.Mends || !some || bytes >= int(in.MinBytes) {
		in.answer(results, done)
		return nil
	}
	release(results)
	op := &FetchOp{m: m, in: in, results: results, done: done}
	return op.park()
}

func (in *FetchInput) answer(results []FetchResult, done func([]FetchResult)) {
	if in.Feed != nil {
		in.Feed.end()
	}
	done(results)
}

func (in *FetchInput) fromFollower() bool { return in.ReplicaID >= 0 }

// leaderOnly reports whether only the leader may answer. That holds for followers, and
// for consumers too old to be sent to another replica.
func (in *FetchInput) leaderOnly() bool {
	return in.fromFollower() || (in.ReplicaID == -1 && in.Version < firstSelectiveVersion)
}

// visibleEnd returns the first offset that the reader must not see.
func (in *FetchInput) visibleEnd(l *log.Log) int64 {
	return partition.VisibleEnd(l, in.ReplicaID, in.ReadCommitted)
}

// read reads every partition in request order, within the byte limit. urgent means that
// the answer must not wait, however little it contains.
func (m *Manager) read(in *FetchInput, results []FetchResult) (bytes int, urgent bool) {
	budget := int(in.MaxBytes)
	if in.ReplicaID == consumerReplica {
		in.nowMs = m.opts.SteadyMs() // one look at the clock for all partitions
	}
	for i := range in.Partitions {
		res := &results[i]
		m.readPartition(in, &in.Partitions[i], res, budget, bytes == 0)
		n := res.Records.SizeBytes()
		bytes += n
		budget = max(0, budget-n)
		// A consumer repeats a failed read from the bucket without a pause. FetchOp.Ready ends the wait for a failed disk.
		failed := res.ErrorCode != 0 && (in.ReplicaID != consumerReplica || res.ErrorCode != int16(kerrors.KafkaStorageError))
		if failed || res.DivergingEpoch != nil || res.olderSegment || res.PreferredReadReplica != noReplica ||
			res.throttled && n > 0 { // those bytes are paid for
			urgent = true
		}
	}
	return bytes, urgent
}

func (m *Manager) readPartition(in *FetchInput, fp *FetchPartition, res *FetchResult, budget int, minOne bool) {
	res.reset(fp)
	code := fp.Code
	if code == kerrors.None {
		var p *Partition
		if p, code = m.lookup(fp.TP, kerrors.InconsistentTopicID); code == kerrors.None {
			maxBytes := min(budget, int(fp.MaxBytes))
			code = kerrors.NotLeaderOrFollower
			if p.view.Load().successor() == nil { // otherwise its disk may hang, and its change of role wait for the lock
				p.prefetch(in, fp.FetchOffset, maxBytes)
				code = p.read(in, fp, res, maxBytes, minOne)
			}
		}
	}
	if code == kerrors.None {
		return
	}
	if code == kerrors.OffsetMovedToTieredStorage {
		res.ErrorCode = int16(code) // its offsets say where the follower goes on
		return
	}
	res.Records.Release()
	logStart, holdMs := res.LogStartOffset, res.holdMs
	res.reset(fp)
	res.holdMs = holdMs
	res.ErrorCode = int16(code)
	if code == kerrors.OffsetOutOfRange && in.fromFollower() {
		res.LogStartOffset = logStart // where to start again; Kafka's followers ask with ListOffsets
	}
	if in.Version >= leaderHintFetch {
		if h := m.hintFor(fp.TP, code, true); h != nil {
			res.CurrentLeader = &wire.LeaderIDEpoch{LeaderID: h.LeaderID, LeaderEpoch: h.LeaderEpoch}
		}
	}
}

func (r *FetchResult) reset(fp *FetchPartition) {
	*r = FetchResult{TP: fp.TP, FetchPartition: wire.FetchPartition{
		Partition: fp.TP.Partition, HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1, PreferredReadReplica: noReplica,
	}}
}

// prefetch lets a reader of old records wait for its turn at the disk, before it takes any lock. Producers wait for
// no reader below the high watermark.
func (p *Partition) prefetch(in *FetchInput, offset int64, maxBytes int) {
	l := p.view.Load().log
	if l == nil || in.acknowledges || offset >= l.HighWatermark() || !l.Disk().PacesReads() {
		return
	}
	l.Disk().Prefetch(offset, maxBytes)
}

// read answers one partition (Partition.fetchRecords). It takes the reported offsets
// before it reads. Otherwise an append during the read could make a follower look caught
// up.
func (p *Partition) read(in *FetchInput, fp *FetchPartition, res *FetchResult, maxBytes int, minOne bool) kerrors.Code {
	p.leadership.RLock()
	defer p.leadership.RUnlock()
	v := p.view.Load()
	if in.Mends {
		return p.readForMend(v, in, fp, res, maxBytes)
	}
	if c := p.serves(v, in, fp); c != kerrors.None {
		return c
	}
	if in.fromFollower() {
		if c := p.checkFollower(in, fp); c != kerrors.None {
			return c
		}
	}
	l := v.log
	end := l.LogEndOffset()
	res.LogStartOffset, res.LastStableOffset, res.HighWatermark = l.LogStartOffset(), l.LastStableOffset(), l.HighWatermark() // lowest first, because all of them rise
	if from, moved := p.resumeAt(l, fp); moved && in.fromFollower() {
		noted := l.Tiered()
		res.HighWatermark = from
		res.LastStableOffset = noted.End()
		return kerrors.OffsetMovedToTieredStorage
	}
	if in.fromFollower() && p.cannotCompare(l, in.ReplicaID, fp.LastFetchedEpoch) {
		return kerrors.KafkaStorageError
	}
	if c := checkPosition(l, fp, res); c != kerrors.None || res.DivergingEpoch != nil {
		p.noteWrongPosition(in)
		if in.ReplicaID == consumerReplica && p.confirm(v) != kerrors.None {
			return kerrors.NotLeaderOrFollower // on either answer the consumer would give up its position
		}
		if in.ReplicaID == consumerReplica && fp.FetchOffset < res.LogStartOffset { // it shows how far the consumer had got
			p.served.note(&in.Client, response{from: fp.FetchOffset, nowMs: in.nowMs, again: in.waited, refused: true})
		}
		return c
	}
	switch {
	case in.fromFollower():
		return p.readForFollower(l, in, fp, res, end, maxBytes, minOne)
	case in.ReplicaID != consumerReplica:
		return p.readLog(l, in, fp, res, maxBytes, minOne)
	case v.Role == partition.RoleFollower:
		p.noteConsumer(l)
	default:
		if res.PreferredReadReplica = p.nearReplica(in, fp.FetchOffset); res.PreferredReadReplica != noReplica {
			p.readers.forget(&in.Client)
			p.served.noteRedirect()
			return kerrors.None
		}
	}
	code := p.readLog(l, in, fp, res, maxBytes, minOne)
	if code == kerrors.None {
		p.readers.note(v.LeaderEpoch, &in.Client, fp.FetchOffset, res.next(fp, maxBytes), in.nowMs)
		cut := res.Records.SizeBytes() >= maxBytes
		p.served.note(&in.Client, response{from: fp.FetchOffset, to: res.sentEnd, nowMs: in.nowMs, cut: cut, again: in.waited})
	}
	return code
}

// readForFollower counts the fetch before it applies a throttle, because this very fetch may show that
// the follower has caught up.
func (p *Partition) readForFollower(l *log.Log, in *FetchInput, fp *FetchPartition, res *FetchResult, end int64, maxBytes int, minOne bool) kerrors.Code {
	if !in.waited && !in.atCursor { // by now, a newer fetch may have told more
		if c := p.noteFollower(in, fp, res, l.LogStartOffset(), end); c != kerrors.None {
			return c
		}
	}
	if fp.AwaitsHighWatermark {
		p.followerConsumed.Store(true)
	}
	if in.acknowledges {
		return kerrors.None
	}
	res.LeaderCompacts = l.IsCompacted()
	var a allowance
	if fp.FetchOffset < l.LogEndOffset() {
		now := p.m.opts.SteadyMs()
		p.mu.Lock()
		a = p.allowanceOf(now, in.ReplicaID, fp.FetchOffset, end)
		p.mu.Unlock()
		res.settled = false
	}
	if res.throttled = a.by != nil; res.throttled {
		if res.holdMs = a.holdMs; a.bytes == 0 {
			return kerrors.None
		}
		maxBytes = min(maxBytes, a.bytes)
	}
	code := p.readLog(l, in, fp, res, maxBytes, minOne)
	p.sent(a, in.ReplicaID, fp.FetchOffset, res.Records.SizeBytes())
	return code
}

// next returns the offset from which the consumer will continue, as far as that is known.
// If the response has everything that the consumer may see, it continues after that. If a
// byte limit or the end of a segment has cut the response, its last offset is unknown,
// because nobody reads the records here. Then next returns the offset where the response
// begins.
func (r *FetchResult) next(fp *FetchPartition, maxBytes int) int64 {
	if n := r.Records.SizeBytes(); n > 0 && n < maxBytes && !r.olderSegment {
		return r.visibleEnd
	}
	return fp.FetchOffset
}

// cannotCompare reports whether a follower must wait until a gap is filled, because that may hide its last leader epoch.
// Meanwhile only the ISR proves that it has the committed records there, and not others.
func (p *Partition) cannotCompare(l *log.Log, follower, lastEpoch int32) bool {
	if !l.AwaitsPeers() || !l.MayHideEpoch(lastEpoch) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.core.HasInISR(follower)
}

// checkPosition finds out whether the log can go on where the reader is.
func checkPosition(l *log.Log, fp *FetchPartition, res *FetchResult) kerrors.Code {
	if diverging, c := partition.Divergence(l, l.LogStartOffset(), fp.FetchOffset, fp.LastFetchedEpoch); c != kerrors.None || diverging != nil {
		res.DivergingEpoch = (*wire.EpochEnd)(diverging)
		return c
	}
	if fp.FetchOffset < l.LogStartOffset() || fp.FetchOffset > l.LogEndOffset() {
		return kerrors.OffsetOutOfRange
	}
	return kerrors.None
}

func (p *Partition) readLog(l *log.Log, in *FetchInput, fp *FetchPartition, res *FetchResult, maxBytes int, minOne bool) kerrors.Code {
	upper := in.visibleEnd(l)
	if fp.below > 0 {
		upper = min(upper, fp.below)
	}
	res.visibleEnd = upper
	if in.ReplicaID == -1 && in.ReadCommitted {
		res.AbortedTransactions = []wire.AbortedTransaction{}
	}
	if fp.FetchOffset >= upper || (maxBytes <= 0 && !minOne) {
		return kerrors.None
	}
	want := log.ReadInput{
		StartOffset: fp.FetchOffset, MaxBytes: max(maxBytes, 0), UpperBound: upper, MinOneBatch: minOne,
		IncludeAborted: in.ReplicaID == -1 && in.ReadCommitted, ForCopy: in.fromFollower(),
		IncludeEnd: in.ReplicaID == consumerReplica && !in.Client.Unlisted,
	}
	var got log.ReadResult
	var empty wire.EmptyBatches
	var err error
	if in.skipsEmptyBatches() {
		got, empty, err = p.readForConsumer(l, want)
	} else {
		got, err = p.readRecords(l, want)
	}
	p.noteRead(in, fp.FetchOffset, got.SizeBytes, err)
	if errors.Is(err, ErrLoading) {
		if empty.Found { // the block at the fetch offset is loaded already, so it must not end the wait
			res.holdMs = askAgainAfter.Milliseconds()
		}
		return kerrors.None
	}
	if err != nil {
		if l.AwaitsPeers() { // a consumer would ask again without a pause
			res.holdMs = askAgainAfter.Milliseconds()
		}
		return kerrors.CodeOf(err)
	}
	if got.FirstBatchIncomplete {
		got.Release()
		return kerrors.None
	}
	if got.Aborted != nil {
		res.AbortedTransactions = got.Aborted
	}
	if got.SizeBytes > 0 {
		if res.throttled {
			got.Records.Len = wholeBatches(got.Records)
		}
		res.sentEnd = got.End
		res.Records.AppendWithoutEmpty(got.Records, &empty)
		res.olderSegment = got.OlderSegment || empty.Found // what was left out must not make the fetch wait for MinBytes
	} else {
		got.Release()
	}
	return kerrors.None
}

// checkFollower refuses a fetch by a broker that is not a replica. If the broker knows
// the leader epoch, it may have newer metadata than this one; the answer then makes it
// retry.
//
// A replica must also name the epoch of its current registration. Clients often share the
// listener with the brokers, and one that merely sets a replica id must neither read
// uncommitted records nor move the high watermark.
func (p *Partition) checkFollower(in *FetchInput, fp *FetchPartition) kerrors.Code {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.core.IsReplica(in.ReplicaID) && in.ReplicaID != p.m.opts.NodeID: // a leader does not follow itself
		if b := p.m.broker(in.ReplicaID); !b.Known || b.Epoch != in.ReplicaEpoch {
			return kerrors.NotLeaderOrFollower
		}
		return kerrors.None
	case fp.CurrentLeaderEpoch >= 0:
		return kerrors.UnknownLeaderEpoch
	}
	return kerrors.NotLeaderOrFollower
}

func (p *Partition) noteFollower(in *FetchInput, fp *FetchPartition, res *FetchResult, leaderStart, leaderEnd int64) kerrors.Code {
	var code kerrors.Code
	p.step(func(c *partition.Core, now int64) partition.Effects {
		var fx partition.Effects
		fx, code = c.ReplicaFetched(now, partition.ReplicaFetch{
			ReplicaID: in.ReplicaID, BrokerEpoch: in.ReplicaEpoch, FetchOffset: fp.FetchOffset, LogStart: fp.LogStartOffset,
			Durable: fp.DurableOffset, LeaderStart: leaderStart, LeaderEnd: leaderEnd, KeepsCommitted: fp.KeepsCommitted,
			Holds: fp.Holds,
		})
		res.settled = code == kerrors.None && c.Settled(in.ReplicaID)
		res.inISR = c.HasInISR(in.ReplicaID)
		return fx
	})
	p.overruled(in)
	if p.m.deletes.Waiting() > 0 {
		p.m.waker.wake(p) // the follower's log start may have completed a DeleteRecords
	}
	return code
}

func release(results []FetchResult) {
	for i := range results {
		results[i].Records.Release()
	}
}
