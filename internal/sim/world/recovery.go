package world

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
	"github.com/tidemark-io/tidemark/internal/sim/run"
)

// owedByCopy is what the model has known of a partition when a disk was copied. The copy must reach below.
type owedByCopy struct {
	below, committed, deletedBelow int64
	losses                         int
	// end is where the log of the running node has ended.
	end int64
}

// checkRecovery copies the disk of a node as a power cut would leave it, and opens the logs as a start does. Each
// electable replica must have all that is committed, but for the newest records of a log that is not strict. The node
// goes on, and notices nothing.
func (w *world) checkRecovery(n *node, survivingPercent int) {
	if n.onRefusal != nil || n.whileDown != nil || n.needsFormat || n.needsJoin || n.awaitsMount {
		return // its disk has had a slip, and it may refuse to start
	}
	w.count(run.Recoveries)
	var disk *vfs.Mem
	owed := map[*partition]owedByCopy{}
	machine.Alone(func() {
		w.look()
		disk = n.host.Disk.AfterPowerCut(survivingPercent)
		for _, p := range w.partitions {
			r := p.replicas[n.id]
			// A node deletes a log before it publishes the metadata that says so, and it may have crashed in between.
			isLeaving := p.state != nil && slices.Contains(p.state.RemovingReplicas, n.id)
			isDeleted := r.Log == nil && (r.lastLog != nil || isLeaving)
			if !isDeleted && p.isElectable(n.id) && r.excuse == nil && !r.hasGap && !p.mayHaveLost && p.committed > 0 {
				o := owedByCopy{below: p.committed, committed: p.committed, deletedBelow: p.deletedBelow, losses: p.losses, end: r.end}
				if !p.topic.isStrict && survivingPercent < 100 {
					o.below = r.owed.durableBelow
				}
				owed[p] = o
			}
		}
	})
	witness := fmt.Sprintf("node %d after a power cut that %d%% of its unsynced writes survive", n.id, survivingPercent)
	var warnings recoveryLog
	logs, dirs, err := n.openLogs(disk, slog.New(&warnings))
	if err != nil {
		w.fail(promise.StartsAfterCut, "%s: %v", witness, err)
	}
	for _, p := range slices.Clone(w.partitions) {
		if o, isOwed := owed[p]; isOwed && o.losses == p.losses {
			if err := w.checkRecovered(p, logs, o, witness); err != nil {
				for _, line := range warnings.lines {
					w.tell("  the copy of node %d: %s", n.id, line)
				}
				kept := promise.Complete
				if o.below < o.committed {
					kept = promise.LastSecond
				}
				w.fail(kept, "%v on %s: %v", p, witness, err)
			}
			if l, ok := logs.Get(p.TopicPartition); ok && l.LogStartOffset() < min(o.deletedBelow, l.LogEndOffset()) {
				w.fail(promise.DeletionStays, "%v on %s starts at %d, below %d", p, witness, l.LogStartOffset(), o.deletedBelow)
			}
		}
	}
	if survivingPercent > 0 && survivingPercent < 100 {
		w.checkSecondCut(n, disk, logs, owed, witness)
	}
	throwAway(logs, dirs)
}

func throwAway(logs *log.Manager, dirs []*logdir.Dir) {
	_, _ = logs.Close(false) // nobody reads the copy again
	for _, dir := range dirs {
		dir.Close()
	}
}

func (n *node) openLogs(disk vfs.FS, logger *slog.Logger) (*log.Manager, []*logdir.Dir, error) {
	set, err := logdir.OpenAll(logdir.Options{
		FS: disk, Paths: append(slices.Clone(n.config.DataDirs), metadataDisk), NodeID: n.id, Random: rand.Reader, Now: time.Now(),
	})
	if err != nil {
		return nil, nil, err
	}
	logs, err := log.OpenManager(log.ManagerOptions{
		FS: disk, Dirs: set.Dirs[:len(set.Dirs)-1], Config: n.config.Log, Defaults: n.config.TopicDefaults, Alone: n.config.Alone,
		Logger: logger, OnGap: func(*log.Log) {},
	})
	return logs, set.Dirs, err
}

// checkRecovered compares the committed records of a copy with the model.
func (w *world) checkRecovered(p *partition, logs *log.Manager, o owedByCopy, witness string) error {
	end := o.below
	l, ok := logs.Get(p.TopicPartition)
	// After a failed fsync, the topic id may be only in the page cache. A start writes it again.
	if !ok || !l.TopicID().MayBe(p.topic.id) {
		if end <= p.highestStart {
			return nil // a new replica of a log without records
		}
		return fmt.Errorf("it has no log, and must reach %d", end)
	}
	if l.LogEndOffset() < end && end > p.highestStart {
		return fmt.Errorf("its log ends at %d, and must reach %d", l.LogEndOffset(), end)
	}
	if p.topic.isInternal {
		return nil
	}
	if p.topic.isTiered() && l.AwaitsPeers() { // a broker knows by then that the bucket may have the oldest records
		l.Reconfigure(config.ToTopicConfig(w.metadata.Configs.Topic(w.nodes[0].config.Node, p.Topic)))
	}
	if err := l.GiveUpGaps(); err != nil { // the copy must do without the other replicas
		return err
	}
	if start := l.LogStartOffset(); start > p.deletableBelow() {
		return fmt.Errorf("its log starts at %d, and may be deleted only below %d", start, p.deletableBelow())
	}
	end = min(o.committed, l.LogEndOffset())
	s := &logScan{w: w, p: p, witness: witness, reading: newReading(max(l.LocalStartOffset(), p.highestStart), end)}
	s.reading.isCutShort = end < o.committed
	if err := s.read(l); err != nil {
		return err
	}
	for offset := l.LocalStartOffset(); offset < end; offset++ {
		known, isKnown := p.epochAt[offset]
		if epoch, ok := l.EpochForOffset(offset); isKnown && ok && epoch != known {
			return fmt.Errorf("it takes offset %d for one of leader epoch %d, and that is from epoch %d", offset, epoch, known)
		}
	}
	return p.missing(s.reading)
}

// logScan reads a log as a consumer with read_committed does, and compares the index of aborted transactions with the
// markers.
type logScan struct {
	w       *world
	p       *partition
	witness string
	reading *reading
	open    map[int64]*openTransaction // by producer id
}

type openTransaction struct {
	transaction *transaction
	isHidden    bool // by the index of aborted transactions
}

func (s *logScan) read(l *log.Log) error {
	s.open = map[int64]*openTransaction{}
	for offset := l.LocalStartOffset(); offset < s.reading.end; {
		read, err := l.Read(log.ReadInput{StartOffset: offset, UpperBound: l.LogEndOffset(), MaxBytes: 1 << 20, MinOneBatch: true, IncludeAborted: true})
		if err != nil {
			return fmt.Errorf("offset %d cannot be read: %w", offset, err)
		}
		if read.SizeBytes == 0 {
			return nil
		}
		data := make([]byte, read.Records.Len)
		_, err = read.Records.File.ReadAt(data, read.Records.Pos)
		read.Release()
		if err != nil {
			return err
		}
		hiddenFrom := map[int64][]int64{}
		for _, a := range read.Aborted {
			hiddenFrom[a.ProducerID] = append(hiddenFrom[a.ProducerID], a.FirstOffset)
		}
		for b, err := range record.Batches(data) {
			if err == nil && b.BaseOffset() < s.reading.end {
				err = s.batch(b, hiddenFrom)
			}
			if err != nil {
				return fmt.Errorf("at offset %d: %w", offset, err)
			}
			offset = b.NextOffset()
		}
	}
	return nil
}

// batch uses up the entries of hiddenFrom, which has the first offsets of each producer's aborted transactions.
func (s *logScan) batch(b record.Batch, hiddenFrom map[int64][]int64) error {
	if err := b.Verify(); err != nil {
		return err
	}
	producer := b.ProducerID()
	hasBegun := func(first int64) bool { return first <= b.LastOffset() }
	for r, err := range b.Records(record.DefaultDecompressLimitBytes) {
		if err != nil {
			return err
		}
		if r.Offset >= s.reading.end {
			break
		}
		s.w.placeEpoch(s.p, r.Offset, b.PartitionLeaderEpoch(), s.witness)
		if b.IsControl() {
			isCommit := r.Key[3] == 1
			if i := slices.IndexFunc(hiddenFrom[producer], hasBegun); !isCommit && i >= 0 {
				hiddenFrom[producer] = slices.Delete(hiddenFrom[producer], i, i+1)
			}
			return s.marker(producer, isCommit)
		}
		wr := s.w.identify(s.p, r.Headers[0].Value, r.Key, r.Value)
		s.w.place(wr, r.Offset, s.witness)
		isHidden := b.IsTransactional() && slices.ContainsFunc(hiddenFrom[producer], hasBegun)
		if wr.transaction != nil {
			if before := s.open[producer]; before != nil && before.transaction != wr.transaction {
				return fmt.Errorf("transaction %d has no marker before %v", before.transaction.id, wr)
			}
			s.open[producer] = &openTransaction{wr.transaction, isHidden}
		}
		if !isHidden {
			s.reading.add(wr, r.Offset)
		}
	}
	return nil
}

func (s *logScan) marker(producer int64, isCommit bool) error {
	open := s.open[producer]
	delete(s.open, producer)
	if open == nil {
		return nil
	}
	result := aborted
	if isCommit {
		result = committed
	}
	s.w.decide(open.transaction, result, "a marker in "+s.p.String()+" on "+s.witness)
	if open.isHidden == isCommit {
		return fmt.Errorf("transaction %d is %s, and the index of aborted transactions says the opposite", open.transaction.id, result)
	}
	return nil
}
