package world

import (
	"log/slog"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// This file lets a copied disk live on after its recovery. What that has removed must not come back in the next power
// cut, because other records have its offsets by then.

// secondCuts is how many ways of losing the unsynced writes are tried.
const secondCuts = 4

// lateCommit is a marker that only a copy of a disk has got. The model knows nothing of it.
type lateCommit struct {
	partition *partition
	producer  producerstate.Entry
	offset    int64
}

// checkSecondCut commits the open transactions of those logs that have lost their end, and cuts the power again.
func (w *world) checkSecondCut(n *node, disk *vfs.Mem, logs *log.Manager, owed map[*partition]owedByCopy, witness string) {
	var commits []lateCommit
	for _, p := range w.partitions {
		o, isOwed := owed[p]
		if l, exists := logs.Get(p.TopicPartition); isOwed && exists && l.LogEndOffset() < o.end {
			commits = append(commits, w.commitOpen(p, l)...)
		}
	}
	if len(commits) == 0 {
		return
	}
	w.count("second power cuts")
	var copies []*vfs.Mem
	for range secondCuts {
		copies = append(copies, disk.CrashClone(vfs.CrashOptions{UnsyncedPercent: 50, Seed: w.Random.Uint64()}))
	}
	witness += ", a commit and another power cut"
	for _, second := range copies {
		logs, dirs, err := n.openLogs(second, slog.New(slog.DiscardHandler))
		if err != nil {
			w.fail(promise.StartsAfterCut, "%s: %v", witness, err)
		}
		for _, c := range commits {
			w.checkLateCommit(c, logs, witness)
		}
		throwAway(logs, dirs)
	}
}

// commitOpen appends markers as a follower does, whose new leader has ended the transactions otherwise than the old one.
func (w *world) commitOpen(p *partition, l *log.Log) (commits []lateCommit) {
	for _, e := range l.Producers().InTransaction() {
		marker := record.Marker{Producer: record.Producer{ID: e.ProducerID, Epoch: e.Epoch}, Commit: true, CoordinatorEpoch: max(e.CoordinatorEpoch, 0)}
		batch, err := marker.Batch(time.Now().UnixMilli())
		w.must(err)
		offset := l.LogEndOffset()
		epoch := max(l.LatestEpoch(), 0)
		batch.SetBaseOffset(offset)
		batch.SetPartitionLeaderEpoch(epoch)
		if _, err := l.AppendAsFollower(batch, epoch); err != nil {
			w.fail(promise.StartsAfterCut, "a copy of %v takes no marker after its recovery: %v", p, err)
		}
		commits = append(commits, lateCommit{p, e, offset})
	}
	return commits
}

// checkLateCommit requires that a transaction whose commit marker has survived is not listed as aborted.
func (w *world) checkLateCommit(c lateCommit, logs *log.Manager, witness string) {
	l, exists := logs.Get(c.partition.TopicPartition)
	if !exists || l.LogEndOffset() <= c.offset {
		return
	}
	aborted, err := l.AbortedBetween(c.offset, c.offset+1)
	if err != nil {
		w.fail(promise.StartsAfterCut, "%v on %s: %v", c.partition, witness, err)
	}
	for _, t := range aborted {
		if t.ProducerID == c.producer.ProducerID {
			w.fail(promise.Atomic, "%v on %s hides the committed transaction from offset %d", c.partition, witness, t.FirstOffset)
		}
	}
}
