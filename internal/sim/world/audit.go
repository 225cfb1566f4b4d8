package world

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/sim/hooks"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// This file compares what a running replica has derived from its batches with those batches. A client would see a
// difference only if that replica led next, and got the right request.

// auditEvery is the time between two audits of a replica that only grows.
const auditEvery = 4 * time.Second

// audited is what a replica was at its last audit. A change of any field makes the next one due.
type audited struct {
	log         *log.Log
	truncations uint64
	isElectable bool
	period      time.Duration
}

// audit has one replica in one instant.
type audit struct {
	p *partition
	// batches are those from start on. Any before that are only in the bucket, or some replica has deleted them.
	batches     []record.Batch
	start       int64
	isElectable bool
	producers   map[int64]producerstate.Entry
}

func (w *world) auditIfDue(p *partition, n *node) {
	r := &p.replicas[n.id]
	now := audited{r.Log, hooks.Truncations(r.Log), p.isElectable(n.id), machine.Now() / auditEvery}
	// After a failed fsync, the files may have older bytes than the node has written.
	if now == r.audited || p.wasDamaged || r.Log.Dir().IsOffline() || n.diskHasFailedWithin(auditEvery) {
		return
	}
	machine.Alone(func() {
		bases, sizes, producers, isSteady := hooks.Contents(r.Log)
		if !isSteady || !n.isUp() {
			return
		}
		hasChanged := now.log != r.audited.log || now.truncations != r.audited.truncations || !r.audited.isElectable
		r.audited = now
		a := &audit{p: p, start: max(r.Log.LocalStartOffset(), p.highestStart), isElectable: now.isElectable, producers: map[int64]producerstate.Entry{}}
		for _, e := range producers {
			a.producers[e.ProducerID] = e
		}
		if !a.read(n.host.Disk.Files, filepath.Join(r.Log.Dir().Path, p.String()), bases, sizes) {
			w.count("audits of unreadable logs")
			return
		}
		w.count("audits")
		w.auditDerived(a, n)
		isOwed := now.isElectable && r.excuse == nil && p.losses == 0 && p.uncleanElection == nil
		if isOwed && !p.topic.isInternal && (hasChanged || p.topic.isCompacted) {
			w.auditRecords(a, n)
		}
	})
}

// read goes past the node, which must not notice. It returns false unless the files have whole and sound batches.
func (a *audit) read(files *vfs.Mem, dir string, bases, sizes []int64) bool {
	for i, base := range bases {
		f, err := files.Open(filepath.Join(dir, segment.FileName(base, segment.LogSuffix)))
		if err != nil {
			return false
		}
		data := make([]byte, sizes[i])
		got, _ := f.ReadAt(data, 0) // the count says enough
		if f.Close() != nil || got < len(data) {
			return false
		}
		for b, err := range record.Batches(data) {
			if err != nil || b.Verify() != nil || b.IsPlaceholder() {
				return false
			}
			if b.LastOffset() >= a.start {
				a.batches = append(a.batches, b)
			}
		}
	}
	return true
}

func (w *world) auditDerived(a *audit, n *node) {
	p, l := a.p, a.p.replicas[n.id].Log
	for _, b := range a.batches {
		for _, offset := range []int64{max(b.BaseOffset(), a.start), b.LastOffset()} {
			if epoch, ok := hooks.EpochAt(l, offset); !ok || epoch != b.PartitionLeaderEpoch() {
				w.fail(promise.StateFitsLog, "node %d takes offset %d of %v for one of epoch %d, and its batch says %d", n.id, offset, p, epoch, b.PartitionLeaderEpoch())
			}
		}
	}
	if behind, ahead := w.clockRange(); behind+ahead > time.Hour {
		return // producers may have expired
	}
	histories := a.histories()
	for _, id := range slices.Sorted(maps.Keys(histories)) {
		e, isKnown := a.producers[id]
		if !isKnown {
			w.fail(promise.StateFitsLog, "node %d has forgotten producer %d of %v", n.id, id, p)
		}
		if err := errors.Join(a.compareBatches(&e, histories[id]), a.compareTransaction(&e, histories[id])); err != nil {
			w.fail(promise.StateFitsLog, "producer %d of %v on node %d: %v; the node has %+v", id, p, n.id, err, e)
		}
		if stable := l.LastStableOffset(); e.InTransaction() && stable > max(e.CurrentTxnFirstOffset, l.LogStartOffset()) {
			w.fail(promise.OpenIsHidden, "%v on node %d is stable below %d, and a transaction is open from %d", p, n.id, stable, e.CurrentTxnFirstOffset)
		}
	}
	if p.topic.isTiered() && a.isElectable && p.replicas[n.id].excuse == nil {
		a.noteCommittedBatches()
	}
}

// producerPast is what the batches say about one producer.
type producerPast struct {
	epoch   int16
	batches []record.Batch // of that epoch
	// isLocal is set if the replica has a batch or a marker of the producer.
	isLocal bool
	// openFrom is the first offset that was seen of its open transaction, or -1.
	openFrom int64
}

// histories has every producer that the log has or remembers.
func (a *audit) histories() map[int64]*producerPast {
	all := map[int64]*producerPast{}
	for id, e := range a.producers {
		all[id] = &producerPast{epoch: e.Epoch, openFrom: -1}
	}
	for _, b := range slices.Concat(a.batchesInBucket(), a.batches) {
		if !b.HasProducerID() || b.IsControl() && b.Count() == 0 {
			continue
		}
		h := all[b.ProducerID()]
		if h == nil {
			h = &producerPast{openFrom: -1}
			all[b.ProducerID()] = h
		}
		if h.epoch != b.ProducerEpoch() {
			h.epoch = b.ProducerEpoch()
			h.batches = nil
		}
		h.isLocal = b.LastOffset() >= a.start
		if b.IsControl() {
			h.openFrom = -1
			continue
		}
		h.batches = append(h.batches, b)
		if b.IsTransactional() && h.openFrom < 0 {
			h.openFrom = b.BaseOffset()
		}
	}
	return all
}

// noteCommittedBatches keeps the headers of idempotent producers, for the replicas that will have them only in the bucket.
func (a *audit) noteCommittedBatches() {
	p := a.p
	for _, b := range a.batches {
		isNew := len(p.headers) == 0 || p.headers[len(p.headers)-1].BaseOffset() < b.BaseOffset()
		if isNew && b.HasProducerID() && !b.IsTransactional() && b.NextOffset() <= p.committed {
			p.headers = append(p.headers, slices.Clone(b[:record.HeaderSize]))
		}
	}
}

// batchesInBucket returns the headers of some of them, if the replica must know their producers.
func (a *audit) batchesInBucket() []record.Batch {
	if !a.isElectable || a.p.highestStart > 0 || a.p.losses > 0 || a.p.topic.mayDropBucket {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(a.p.headers), func(b record.Batch) bool { return b.LastOffset() >= a.start })
}

// compareBatches requires that a retry of the newest batches would be known again, and that of no other.
func (a *audit) compareBatches(e *producerstate.Entry, h *producerPast) error {
	isWhole := !a.p.topic.isCompacted
	if e.Epoch != h.epoch {
		if isWhole && h.isLocal {
			return fmt.Errorf("its last batch has the epoch %d", h.epoch)
		}
		return nil
	}
	remembered := e.Batches()
	isSame := func(m producerstate.BatchMeta, b record.Batch) bool {
		return m.FirstOffset() == b.BaseOffset() && m.LastOffset == b.LastOffset() && m.LastSequence == b.LastSequence()
	}
	for _, m := range remembered {
		if isWhole && m.LastOffset >= a.start && !slices.ContainsFunc(h.batches, func(b record.Batch) bool { return isSame(m, b) }) {
			return fmt.Errorf("the log lacks the remembered batch at offset %d", m.FirstOffset())
		}
	}
	for _, b := range h.batches {
		isOld := len(remembered) == rememberedBatches && b.LastOffset() < remembered[0].LastOffset
		if !isOld && !slices.ContainsFunc(remembered, func(m producerstate.BatchMeta) bool { return isSame(m, b) }) {
			return fmt.Errorf("its batch at offset %d is not remembered", b.BaseOffset())
		}
	}
	return nil
}

// compareTransaction allows that the first batches of a transaction are deleted or compacted.
func (a *audit) compareTransaction(e *producerstate.Entry, h *producerPast) error {
	first := e.CurrentTxnFirstOffset
	switch {
	case h.openFrom >= 0 && (!e.InTransaction() || first > h.openFrom):
		return fmt.Errorf("its transaction from offset %d has no marker", h.openFrom)
	case a.p.topic.isCompacted || !e.InTransaction():
	case first >= a.start && first != h.openFrom, h.isLocal && h.openFrom < 0:
		return fmt.Errorf("the log has no open transaction from offset %d", first)
	}
	return nil
}

// auditRecords compares the committed records of an electable replica with the model.
func (w *world) auditRecords(a *audit, n *node) {
	p := a.p
	witness := fmt.Sprint("the log of node ", n.id)
	s := &logScan{w: w, p: p, witness: witness, open: map[int64]*openTransaction{}, reading: newReading(a.start, p.committed)}
	hiddenFrom := a.abortedTransactions()
	for _, b := range a.batches {
		if b.BaseOffset() >= p.committed {
			break
		}
		if err := s.batch(b, hiddenFrom); err != nil {
			w.fail(promise.Complete, "%v in %s, at offset %d: %v", p, witness, b.BaseOffset(), err)
		}
	}
	if err := p.missing(s.reading); err != nil {
		w.fail(promise.Complete, "%v in %s: %v", p, witness, err)
	}
	w.checkCompactionLag(p, s.reading, witness)
}

// abortedTransactions returns their first offsets by producer, as the markers say.
func (a *audit) abortedTransactions() map[int64][]int64 {
	firsts, open := map[int64][]int64{}, map[int64]int64{}
	for _, b := range a.batches {
		id := b.ProducerID()
		first, isOpen := open[id]
		if !b.IsControl() {
			if b.IsTransactional() && !isOpen {
				open[id] = b.BaseOffset()
			}
			continue
		}
		for r, err := range b.Records(record.DefaultDecompressLimitBytes) {
			if err == nil && isOpen && r.Key[3] == 0 {
				firsts[id] = append(firsts[id], first)
			}
			delete(open, id)
		}
	}
	return firsts
}

// ageOf returns the true age of a record, also in a goroutine of a node whose clock is wrong.
func (w *world) ageOf(wr *write) time.Duration {
	return time.Since(wr.time) - w.Current().Host.Skew()
}

// isYoungerThan reports whether no broker's clock can have made the record that old.
func (w *world) isYoungerThan(wr *write, age time.Duration) bool {
	_, ahead := w.clockRange()
	return w.ageOf(wr)+ahead < age
}

func (w *world) checkCompactionLag(p *partition, r *reading, witness string) {
	if p.topic.compactionLag == 0 {
		return
	}
	for _, wr := range p.writes {
		if wr.isKept() && !r.found[wr] && r.start <= wr.offset && wr.offset < r.end && w.isYoungerThan(wr, p.topic.compactionLag) {
			w.fail(promise.CompactionWaits, "%s lacks %v, which is %v old and must stay for %v", witness, wr, w.ageOf(wr), p.topic.compactionLag)
		}
	}
}
