package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

const (
	fencingTopic = "_fencing"
	// fencingID is a transactional id, and the group whose offset is the number of its last transaction.
	fencingID = "fencing"
)

// fencing starts one instance of a transactional producer after the other. The fenced ones live on (fenced.go).
type fencing struct {
	*caller // of the instances that speak KIP-890, and of the reader
	older   *caller
	log     *partition

	instances []*instance
	attempts  []*attempt // by number
	// lateInits counts the InitProducerId requests without an answer. Each may fence one instance.
	lateInits int
	// lingering is the transaction that waits for its timeout, or nil.
	lingering *attempt
}

// attempt is a transaction. Its number is the value of its records, and the offset that it commits.
type attempt struct {
	transaction
	begunAt time.Duration
	// offsets are those of its confirmed records, and hasPosition is set if its offset is confirmed.
	offsets     []int64
	hasPosition bool
	// shownEnded says how a node has treated it as ended before its producer has ended it. Then it must not commit.
	shownEnded     string
	shownEndedRule promise.Promise
}

// fencingSettings sometimes keep a request from waiting for the markers of the last transaction.
func fencingSettings(n *node) []string {
	return []string{fmt.Sprint("add.partitions.to.txn.retry.backoff.max.ms=", choose(n.w, "wait-for-markers-ms", 0, 100, 100, 100, 100))}
}

func probeFencing(ps *probes) {
	logs := []string{fencingTopic, transactionLog, offsetsLog}
	f := &fencing{
		caller: ps.newCaller("producer", logs),
		older:  ps.newCaller("older producer", logs, olderVersions()),
		log:    ps.onlyPartitionOf(fencingTopic),
	}
	f.checkInTheEnd(promise.TransactionTimesOut, func(context.Context) error {
		if f.lingering != nil {
			return fmt.Errorf("transaction %d of the id %s is still open", f.lingering.id, fencingID)
		}
		return nil
	})
	for ; !f.isOver; f.pause(500 * time.Millisecond) {
		in, err := f.startInstance()
		if err != nil {
			continue
		}
		f.checkEnded()
		f.askAsFenced()
		for f.transact(in) && !in.isOlder && f.Chance(40) {
			f.pause(300 * time.Millisecond)
		}
	}
}

// startInstance returns when all earlier instances are fenced, and their transactions have ended.
func (f *fencing) startInstance() (*instance, error) {
	in := &instance{caller: f.caller, log: f.log, timeout: 5 * time.Second}
	if f.Chance(50) {
		in.caller = f.older
		in.isOlder = true
	}
	if in.lingers = f.Chance(12); in.lingers {
		in.timeout = 1500 * time.Millisecond
	}
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID = new(fencingID)
	request.TransactionTimeoutMillis = int32(in.timeout.Milliseconds())
	answer, err := ask[*kmsg.InitProducerIDResponse](in.caller, transactionLog, request, "for the id "+fencingID)
	if errors.Is(err, errNoAnswer) {
		f.lateInits++
	}
	if err != nil {
		return nil, err
	}
	in.id = answer.ProducerID
	in.producerEpoch = answer.ProducerEpoch
	in.coordinatorEpoch = in.epoch
	if len(f.instances) == 0 {
		f.noteProducerID(in.id)
	} else if last := f.instances[len(f.instances)-1]; in.id != last.id || in.producerEpoch <= last.producerEpoch {
		f.broken(promise.ProducerIsNew, "%v follows %v", in, last)
	}
	f.instances = append(f.instances, in)
	return in, nil
}

// transact reports whether the instance has ended a transaction. Otherwise it leaves that to the next one.
func (f *fencing) transact(in *instance) bool {
	t := &attempt{transaction: transaction{id: len(f.attempts)}, begunAt: machine.Now()}
	f.attempts = append(f.attempts, t)
	err := f.fill(in, t)
	if err == nil {
		time.Sleep(f.UpTo(pick(f.world, 0, 0, 1200*time.Millisecond)))
		if f.Chance(5) || in.lingers {
			f.handOver(pick(f.world, transactionLog, transactionLog, offsetsLog, fencingTopic))
		}
		f.checkOpen(t)
		f.askAsFenced()
		if in.lingers {
			f.awaitTimeout(in, t)
			return false
		}
		if f.Chance(20) {
			return false
		}
		err = f.end(in, t)
	}
	if errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch) {
		f.requireReasonToAbort(in, t)
	}
	return err == nil
}

func (f *fencing) fill(in *instance, t *attempt) error {
	about := fmt.Sprintf("as %v in transaction %d", in, t.id)
	if in.isOlder {
		if f.Chance(30) {
			if err := f.writeOutside(in, true); err != nil {
				return err
			}
		}
		if err := in.confirm(transactionLog, in.addPartitionRequest(), about); err != nil {
			return err
		}
	}
	for range 1 + f.Random.IntN(2) {
		request := in.recordRequest(strconv.Itoa(t.id), true)
		in.sequence++
		offset, err := in.produce(request, about)
		if err != nil {
			return err
		}
		t.offsets = append(t.offsets, offset)
	}
	if f.Chance(10) {
		if err := f.writeOutside(in, false); err != nil {
			return err
		}
	}
	if f.Chance(30) {
		return nil
	}
	if in.isOlder {
		if err := in.confirm(transactionLog, in.addOffsetsRequest(), about); err != nil {
			return err
		}
	}
	f.commitForOldGeneration(in)
	err := in.confirm(offsetsLog, in.positionRequest(int64(t.id)), about)
	t.hasPosition = err == nil
	return err
}

// checkOpen reads while the producer has not ended the transaction. The coordinator may have aborted it.
func (f *fencing) checkOpen(t *attempt) {
	if stable, err := f.listOffset(fencingTopic, latestOffset); err == nil && stable > t.offsets[0] {
		t.shownEnded = fmt.Sprint("the last stable offset was ", stable)
		t.shownEndedRule = promise.OpenIsHidden
	}
	if !t.hasPosition {
		return
	}
	requireStable := f.Chance(50)
	position, err := f.fetchOffset(fencingID, f.log.topic, requireStable)
	if err != nil || f.log.maySetGroupsBack {
		return
	}
	f.notePosition(position)
	if requireStable && f.isBinding {
		t.shownEnded = fmt.Sprintf("the offset %d of its group was called stable", position)
		t.shownEndedRule = promise.OffsetsAreAtomic
	}
}

func (f *fencing) end(in *instance, t *attempt) error {
	t.mayCommit = f.Chance(70)
	in.hasAskedToEnd = true
	request := in.endRequest(t.mayCommit)
	about := fmt.Sprintf("as %v of transaction %d, to commit it: %v", in, t.id, t.mayCommit)
	opposite := in.endRequest(!t.mayCommit)
	requireStored := f.expectRecordIn(transactionLog)
	answer, err := ask[*kmsg.EndTxnResponse](in.caller, transactionLog, request, about)
	if err != nil {
		return err
	}
	requireStored(promise.DecisionIsKept)
	if t.mayCommit {
		f.conclude(t, committed, promise.Atomic, "the answer to its producer")
	}
	if t.mayCommit && t.shownEnded != "" {
		f.broken(t.shownEndedRule, "transaction %d is committed, but while it was open, %s", t.id, t.shownEnded)
	}
	if f.Chance(30) {
		_ = in.requireRefused(promise.Atomic, transactionLog, opposite, "with the opposite result") // any error is right
	}
	if !in.isOlder {
		if answer.ProducerID != in.id || answer.ProducerEpoch <= in.producerEpoch {
			f.broken(promise.ProducerIsNew, "%v ends a transaction, and gets the epoch %d", in, answer.ProducerEpoch)
		}
		in.producerEpoch = answer.ProducerEpoch
		in.sequence = 0
	}
	if !in.isOlder && f.Chance(30) {
		return in.commitNothing()
	}
	return nil
}

// awaitTimeout leaves the transaction open for as long as it takes, also through changes of the coordinator.
func (f *fencing) awaitTimeout(in *instance, t *attempt) {
	f.lingering = t
	defer func() { f.lingering = nil }()
	for ; !f.isExcused(); time.Sleep(500 * time.Millisecond) {
		if stable, err := f.listOffset(fencingTopic, latestOffset); err == nil && stable > t.offsets[0] {
			f.count("transactions that time out")
			f.requireReasonToAbort(in, t)
			about := fmt.Sprintf("as %v after its timeout", in)
			_ = in.requireRefused(promise.FencedWritesNothing, fencingTopic, in.recordRequest(forbidden, true), about) // any error is right
			_ = in.requireRefused(promise.FencedWritesNothing, transactionLog, in.endRequest(true), about)
			return
		}
	}
}

// requireReasonToAbort is called when the newest instance finds its transaction aborted.
func (f *fencing) requireReasonToAbort(in *instance, t *attempt) {
	switch age := machine.Now() - t.begunAt; {
	case age >= in.timeout-time.Millisecond:
	case f.lateInits > 0:
		f.lateInits--
	default:
		f.broken(promise.HealthyIsNotFenced, "transaction %d of %v is aborted after %v, and its timeout is %v", t.id, in, age, in.timeout)
	}
}

// checkEnded reads when all transactions have ended. The records and the offset of each must tell the same result.
func (f *fencing) checkEnded() {
	position, err := f.fetchOffset(fencingID, f.log.topic, true)
	switch {
	case errors.Is(err, kerr.UnstableOffsetCommit) && f.isBinding:
		f.broken(promise.OffsetsAreAtomic, "all transactions have ended, and the offset of their group is not stable")
	case err == nil && !f.log.maySetGroupsBack && f.notePosition(position) && f.isBinding:
		for _, t := range f.attempts[position+1:] {
			if t.hasPosition {
				f.conclude(t, aborted, promise.OffsetsAreAtomic, fmt.Sprintf("the offset %d of its group", position))
			}
		}
	}
	written := slices.DeleteFunc(slices.Clone(f.attempts), func(t *attempt) bool { return len(t.offsets) == 0 })
	if len(written) == 0 {
		return
	}
	last := written[len(written)-1]
	if stable, err := f.listOffset(fencingTopic, latestOffset); err == nil && f.isBinding && stable <= slices.Max(last.offsets) {
		f.broken(promise.Atomic, "transaction %d has ended with records at %v, and the last stable offset is %d", last.id, last.offsets, stable)
	}
	f.readFrom(pick(f.world, pick(f.world, last, pick(f.world, written...)).offsets...), written)
}

func (f *fencing) readFrom(from int64, written []*attempt) {
	records, next, err := f.fetch(f.log.topic, from)
	if err != nil {
		return
	}
	found := map[int64]bool{}
	for _, r := range records {
		found[r.Offset] = true
		if number, err := strconv.Atoi(string(r.Value)); err == nil {
			f.conclude(f.attempts[number], committed, promise.Atomic, fmt.Sprint("its record at offset ", r.Offset))
		} else {
			f.broken(promise.FencedWritesNothing, "offset %d has a record that had to be refused", r.Offset)
		}
	}
	for _, t := range written {
		for _, offset := range t.offsets {
			if offset >= from && offset < next && !found[offset] {
				f.conclude(t, aborted, promise.Atomic, fmt.Sprint("the lack of its record at offset ", offset))
			}
		}
	}
}

// notePosition reports whether an offset of the group is -1, or the number of a transaction.
func (f *fencing) notePosition(position int64) bool {
	if position >= int64(len(f.attempts)) {
		f.broken(promise.FencedWritesNothing, "the group has the offset %d, which only a fenced producer has sent", position)
		return false
	}
	if position >= 0 {
		f.conclude(f.attempts[position], committed, promise.OffsetsAreAtomic, "the offset of its group")
	}
	return true
}

func (f *fencing) conclude(t *attempt, result outcome, kept promise.Promise, witness string) {
	switch {
	case result == committed && !t.mayCommit:
		f.broken(kept, "nobody has asked to commit transaction %d, but %s says that it is committed", t.id, witness)
	case t.outcome != undecided && t.outcome != result:
		f.broken(kept, "transaction %d was %s, but %s says that it is %s", t.id, t.outcome, witness, result)
	}
	t.outcome = result
}
