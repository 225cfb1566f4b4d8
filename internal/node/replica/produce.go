package replica

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/replica/purgatory"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// AdminClientID is the only client that may write to internal topics
	// (KafkaApis.handleProduceRequest).
	AdminClientID = "__admin_client"
	// minDurableWait is the shortest timeout of a Produce request. Clients choose theirs for
	// slow replicas, because Kafka never waits for a disk. Ours also covers the fsync.
	minDurableWait = time.Second
	// leaderHintProduce and leaderHintFetch are the first versions that return the
	// current leader (KIP-951).
	leaderHintProduce int16 = 10
	leaderHintFetch   int16 = 16
)

// Produce appends the batch of each partition before it returns. It calls done once, when
// the outcome of every partition is final:
//   - acks=0: at once.
//   - acks=1: when the leader's log has the batch. Without a steady lease, when the high watermark covers it.
//   - acks=-1, and acks=1 in strict durability: when the high watermark covers the batch.
//
// The caller may reuse in and its records as soon as Produce returns.
func (m *Manager) Produce(in *ProduceInput, done func([]ProduceResult)) {
	m.producing.Add(1)
	op := &produceOp{m: m, version: in.Version, done: done}
	op.results = make([]ProduceResult, len(in.Partitions))
	op.appendAll(in)
	if op.settleAll() {
		op.answer()
		return
	}
	var buf [8]*Partition
	keys := buf[:0]
	for i := range op.waits {
		keys = append(keys, op.waits[i].p)
	}
	timeout := max(time.Duration(in.TimeoutMs)*time.Millisecond, minDurableWait)
	m.produces.TryCompleteOrWatch(op, timeout, keys...)
}

// produceOp is a Produce request waiting for its acknowledgements.
type produceOp struct {
	m       *Manager
	version int16
	results []ProduceResult
	waits   []produceWait
	one     [1]produceWait // avoids an allocation for the usual single partition
	done    func([]ProduceResult)
	// changes has the positions in waits that Ready must recheck. Only Ready uses the next two fields.
	changes  waitChanges
	checking []int
	settled  int
	// schemasAwaited means that Schemas.AwaitCurrent was called, and has returned schemasErr.
	schemasAwaited bool
	schemasErr     error
	waitedForRoom  time.Duration
}

type produceWait struct {
	partition.Append
	p       *Partition
	index   int
	settled bool
}

func (op *produceOp) append(in *ProduceInput, i int) {
	part := &in.Partitions[i]
	res := &op.results[i]
	*res = ProduceResult{TP: part.TP, BaseOffset: -1, LogAppendTimeMs: -1, LogStartOffset: -1}
	p, err := op.target(in, part)
	if err == nil && part.BehindRefusal {
		err = p.checkBehindRefusal(in.Acks, part.Records)
	}
	if err != nil {
		res.fail(op.m, err, in.Version)
		part.Refusal = res.Err
		return
	}
	p.countProduced(len(part.Records))
	input := log.AppendInput{
		Records: part.Records, LeaderEpoch: -1, Origin: record.OriginClient, ProduceVersion: in.Version, Guard: part.Guard,
		Schemas: in.Schemas,
	}
	info, v, err := p.appendAsLeader(in.Acks, input)
	if err != nil && record.NamesUnknownSchema(err) {
		if err = op.awaitSchemas(in.Schemas); err == nil {
			info, v, err = p.appendAsLeader(in.Acks, input)
		}
	}
	if err != nil {
		res.fail(op.m, err, in.Version)
		part.Refusal = res.Err
		if v.log != nil && saysLogStart(kerrors.CodeOf(res.Err)) && record.CheckShape(part.Records, in.Version) == nil {
			res.LogStartOffset = logStartToTell(v.log.LogStartOffset(), part.Records, kerrors.CodeOf(res.Err))
		}
		return
	}
	res.BaseOffset, res.LogAppendTimeMs, res.LogStartOffset = info.FirstOffset, info.LogAppendTimeMs, info.LogStartOffset
	in.HoldBack = max(in.HoldBack, v.log.Disk().HoldBack(false))
	acks := v.Acks(in.Acks)
	if !v.Waits(acks) {
		return
	}
	if acks == 1 {
		p.noteAcksOne(info.NextOffset())
	}
	if op.waits == nil {
		op.waits = op.one[:0]
	}
	op.waits = append(op.waits, produceWait{
		Append: partition.Append{Acks: acks, NextOffset: info.NextOffset(), Reign: v.Reign}, p: p, index: i,
	})
}

// checkBehindRefusal returns a retriable error for a batch unless the log has the one before it. That one was refused, but
// an earlier attempt or another leader may have written it.
func (p *Partition) checkBehindRefusal(acks int16, batch record.Batch) error {
	v := p.view.Load()
	if err := p.admit(v, acks, &log.AppendInput{Records: batch, LeaderEpoch: -1, Origin: record.OriginClient}); err != nil {
		return err
	}
	e, known := v.log.Producers().Find(batch.ProducerID())
	fenced := known && e.Epoch > batch.ProducerEpoch()
	missing := (batch.BaseSequence() - 1 - e.LastSequence()) & math.MaxInt32 // sequences wrap around
	follows := known && e.Epoch == batch.ProducerEpoch() && (missing == 0 || missing > math.MaxInt32/2)
	if fenced || follows {
		return nil
	}
	return kerrors.New(kerrors.NotEnoughReplicas, "the batch before this one was refused for a reason that has passed; send both again")
}

// awaitSchemas is called for a batch that names an unknown schema, which another broker may have just registered.
// A request waits only once. If the broker cannot tell, the error is one that every producer retries.
func (op *produceOp) awaitSchemas(schemas Schemas) error {
	if !op.schemasAwaited {
		op.schemasAwaited = true
		if err := schemas.AwaitCurrent(); err != nil {
			op.schemasErr = kerrors.New(kerrors.NotEnoughReplicas, "the schema of a record cannot be looked up now: %v", err)
		}
	}
	return op.schemasErr
}

// saysLogStart reports whether the response to a refused append carries the log start
// offset (ReplicaManager.appendToLocalLog).
func saysLogStart(c kerrors.Code) bool {
	switch c {
	case kerrors.UnknownTopicOrPartition, kerrors.UnknownTopicID, kerrors.NotLeaderOrFollower, kerrors.MessageTooLarge,
		kerrors.RecordListTooLarge, kerrors.CorruptMessage, kerrors.KafkaStorageError:
		return false
	}
	return true
}

// logStartToTell returns the log start for the response to a refused batch.
//
// If the log start has passed a producer's last record, franz-go takes a wrong sequence or epoch for harmless, and asks
// for a new epoch. Within a transaction, that aborts the records so far, and the client then commits the rest as if they
// were all. So the batch of a transaction is not told that records were deleted, and the whole transaction fails.
func logStartToTell(logStart int64, batch record.Batch, refusal kerrors.Code) int64 {
	mayBeForgotten := refusal == kerrors.OutOfOrderSequenceNumber || refusal == kerrors.InvalidProducerEpoch
	if logStart > 0 && mayBeForgotten && batch.IsTransactional() {
		return -1
	}
	return logStart
}

// target finds the partition. It returns the errors that need no log, in Kafka's order:
// unknown partition, number and format of the batches, acks, internal topic, leadership,
// admission to the transaction.
func (op *produceOp) target(in *ProduceInput, part *ProducePartition) (*Partition, error) {
	tp := part.TP
	p, code := op.m.lookup(tp, kerrors.UnknownTopicID)
	switch {
	case code == kerrors.UnknownTopicOrPartition || code == kerrors.UnknownTopicID:
		return nil, code
	case in.Acks < -1 || in.Acks > 1 || types.IsInternalTopic(tp.Topic) && in.ClientID != AdminClientID:
		if err := record.CheckShape(part.Records, in.Version); err != nil {
			return nil, err
		}
		if in.Acks < -1 || in.Acks > 1 {
			return nil, kerrors.InvalidRequiredAcks
		}
		return nil, kerrors.New(kerrors.InvalidTopicException, "cannot append to internal topic %s", tp.Topic)
	case code != kerrors.None:
		return nil, code
	}
	return p, part.Err
}

// fail records an error together with the details that a response of this version can
// carry.
func (r *ProduceResult) fail(m *Manager, err error, version int16) {
	r.BaseOffset, r.LogAppendTimeMs, r.Err = -1, -1, err
	var invalid *record.InvalidError
	if errors.As(err, &invalid) {
		r.Err = kerrors.Wrap(invalid.Code, err, "%s", invalid.Message)
		for _, re := range invalid.RecordErrors {
			r.RecordErrors = append(r.RecordErrors, RecordError(re))
		}
	}
	if version >= leaderHintProduce {
		r.CurrentLeader = m.hintFor(r.TP, kerrors.CodeOf(r.Err), false)
	}
}

// appendAsLeader appends in the current leader epoch, which must be in.LeaderEpoch unless that
// is -1. It returns the view that was current during the append.
func (p *Partition) appendAsLeader(acks int16, in log.AppendInput) (log.AppendInfo, *view, error) {
	p.awaitCut()
	if v := p.view.Load(); v.successor() != nil { // its change of role may be waiting for the lock
		return log.AppendInfo{}, v, kerrors.NotLeaderOrFollower
	}
	p.leadership.RLock()
	defer p.leadership.RUnlock()
	v := p.view.Load()
	if err := p.admit(v, acks, &in); err != nil {
		return log.AppendInfo{}, v, err
	}
	in.LeaderEpoch = v.LeaderEpoch
	info, err := v.log.AppendAsLeader(in)
	if err != nil {
		if vfs.IsShortage(err) {
			p.step((*partition.Core).AppendRefused)
		}
		return info, v, err
	}
	if !info.Duplicate {
		p.appended(v.log, info.SizeBytes, info.Marker)
	}
	return info, v, nil
}

func (p *Partition) admit(v *view, acks int16, in *log.AppendInput) error {
	code := v.check()
	if code == kerrors.None && v.isWithdrawn() {
		code = kerrors.NotLeaderOrFollower
	}
	if code == kerrors.None {
		code = v.Admit(acks)
	}
	if code == kerrors.None || code == kerrors.NotEnoughReplicas {
		if err := p.admitToMirror(v, in); err != nil {
			return err
		}
	}
	switch {
	case code == kerrors.NotEnoughReplicas:
		p.m.refusedBeforeAppend.Add(1)
		return kerrors.New(code, "the in-sync replicas of %s are fewer than min.insync.replicas", p.tp.TopicPartition())
	case code != kerrors.None:
		return code
	case in.LeaderEpoch != -1 && in.LeaderEpoch != v.LeaderEpoch:
		return kerrors.New(kerrors.NotLeaderOrFollower, "meant for leader epoch %d, which is now %d", in.LeaderEpoch, v.LeaderEpoch)
	case in.Origin == record.OriginClient && p.m.refusing.Load(): // coordinators go on until their partitions move
		return kerrors.NotLeaderOrFollower
	}
	return nil
}

// Changed implements purgatory.Incremental. Checking every partition whenever one has changed would take quadratic time.
func (op *produceOp) Changed(key int) {
	if len(op.waits) > 1 {
		op.changes.add(key)
	}
}

// Ready records every changed partition whose outcome is now final and reports whether all are.
func (op *produceOp) Ready() bool {
	all := true
	if len(op.waits) > 1 {
		op.checking, all = op.changes.take(op.checking)
	}
	if all {
		return op.settleAll()
	}
	for _, i := range op.checking {
		op.settle(&op.waits[i])
	}
	return op.settled == len(op.waits)
}

func (op *produceOp) settleAll() bool {
	for i := range op.waits {
		op.settle(&op.waits[i])
	}
	return op.settled == len(op.waits)
}

// settle records the outcome of one partition, if it is final.
func (op *produceOp) settle(w *produceWait) {
	if w.settled {
		return
	}
	var code kerrors.Code
	if w.settled, code = w.p.acked(w.Append); !w.settled {
		return
	}
	op.settled++
	if code == kerrors.NotEnoughReplicasAfterAppend {
		op.m.refusedAfterAppend.Add(1)
	}
	if code != kerrors.None {
		op.results[w.index].fail(op.m, code, op.version)
	}
}

// Finish answers the request. Partitions that are not acknowledged by then have timed
// out.
func (op *produceOp) Finish(purgatory.Reason) {
	for i := range op.waits {
		if w := &op.waits[i]; !w.settled {
			op.results[w.index].fail(op.m, kerrors.RequestTimedOut, op.version)
		}
	}
	op.answer()
}

func (op *produceOp) answer() {
	op.done(op.results)
	op.m.producing.Add(-1)
}

// FinishProduces refuses new appends of clients and waits until all earlier ones are answered, or
// until ctx ends. A clean stop begins with it.
//
// A client sends a batch again after the restart if it was appended but not answered. The
// broker recognizes the copy only if the producer is idempotent and the batch is one of
// its last five. Any other batch would be in the log twice.
func (m *Manager) FinishProduces(ctx context.Context) {
	m.refusing.Store(true)
	tick := time.NewTicker(time.Millisecond) // runs once in a process, for about as long as an fsync takes
	defer tick.Stop()
	for m.producing.Load() > 0 {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// acked reports whether the outcome of an append is final. It takes no lock: everything
// it reads is atomic and changes before the partition's operations are checked again. The
// log's offsets count only if the view is still the same after reading them. In between,
// this broker may have become a follower, truncated the append and written other records
// at its offsets.
func (p *Partition) acked(a partition.Append) (done bool, code kerrors.Code) {
	return p.ackedBy(a, reached)
}

func reached(l *log.Log) partition.Reached {
	return partition.Reached{Durable: l.DurableEndOffset(), HighWatermark: l.HighWatermark()}
}

// ackedBy lets a test change the partition just before its offsets are read.
func (p *Partition) ackedBy(a partition.Append, offsets func(*log.Log) partition.Reached) (done bool, code kerrors.Code) {
	for {
		v := p.view.Load()
		if done, code = true, v.check(); code == kerrors.None {
			now := offsets(v.log)
			now.Lease = p.leaseFor(v, a)
			if done, code = v.Acked(a, now); !done && v.isWithdrawn() {
				done, code = true, kerrors.NotLeaderOrFollower
			}
		}
		if p.view.Load() == v {
			return done, code
		}
	}
}
