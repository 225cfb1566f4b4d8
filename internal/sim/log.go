package sim

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/epochcache"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// record is what a leader has appended. Replicas share the pointer, so two records have
// the same content if they are the same.
type record struct {
	epoch  int32
	offset int64
	// previous is the record before it in the leader's log, if that had one.
	previous *record
	// fsyncedBy has a bit for each node that has ever fsynced it.
	fsyncedBy uint
	// cleanedBy has a bit for each node on which compaction has removed it. Only queues look at that.
	cleanedBy uint
	// content is nil, a txnBatch, a coordinator.Record, a stateRecord or an *original.
	content any
}

func (r *record) isMarker() bool {
	b, ok := r.content.(txnBatch)
	return ok && b.Control
}

// diskLog is the model of a partition's log on one node.
type diskLog struct {
	node    *node
	start   int64
	records []*record
	epochs  *epochcache.Cache
	durable int64
	// checkpoint is the high watermark that a new process begins with.
	checkpoint int64
	// truncations tells an fsync that the records it began with are gone.
	truncations int
	// begunMs is when the log, which was empty until then, got a record. Only the checks know it.
	begunMs int64
}

func newDiskLog(n *node) *diskLog {
	epochs, err := epochcache.New(vfs.NewMem(), "/leader-epoch-checkpoint")
	n.w.must(err)
	return &diskLog{node: n, epochs: epochs}
}

func (l *diskLog) end() int64 { return l.start + int64(len(l.records)) }

func (l *diskLog) ends() partition.LogEnds {
	return partition.LogEnds{Start: l.start, End: l.end(), Durable: l.durable}
}

// at returns the record at offset, or nil.
func (l *diskLog) at(offset int64) *record {
	if offset < l.start || offset >= l.end() {
		return nil
	}
	return l.records[offset-l.start]
}

// LatestEpoch implements partition.Epochs.
func (l *diskLog) LatestEpoch() int32 { return l.epochs.LatestEpoch() }

// EndOffsetForEpoch implements partition.Epochs.
func (l *diskLog) EndOffsetForEpoch(epoch int32) (int32, int64) {
	return l.epochs.EndOffsetFor(epoch, l.end())
}

func (l *diskLog) append(r *record) {
	if len(l.records) == 0 {
		l.begunMs = l.node.w.nowMs
	}
	l.epochs.AssignNoFlush(r.epoch, r.offset)
	l.records = append(l.records, r)
}

func (l *diskLog) fsync(end int64) {
	for ; l.durable < end; l.durable++ {
		l.at(l.durable).fsyncedBy |= 1 << l.node.id
	}
}

// owesMarker reports whether the log has a transaction marker that is not fsynced.
func (l *diskLog) owesMarker() bool {
	return slices.ContainsFunc(l.records[l.durable-l.start:], (*record).isMarker)
}

// recover fsyncs what a crash has left, as a real start does.
func (l *diskLog) recover() {
	l.truncate(l.end())
	l.fsync(l.end())
}

// truncate removes the records and epochs from offset on.
func (l *diskLog) truncate(offset int64) {
	if offset < l.start {
		l.restartAt(offset)
		return
	}
	l.truncations++
	l.records = l.records[:offset-l.start]
	l.durable, l.checkpoint = min(l.durable, offset), min(l.checkpoint, offset)
	_, err := l.epochs.TruncateFromEnd(offset)
	l.node.w.must(err)
}

func (l *diskLog) restartAt(offset int64) {
	l.truncations++
	l.records, l.start, l.durable, l.checkpoint = nil, offset, offset, offset
	l.epochs.Clear()
}

// deleteBelow raises the log start, as retention does.
func (l *diskLog) deleteBelow(offset int64) {
	if offset > l.start {
		l.fsync(offset)
		l.records, l.start = l.records[offset-l.start:], offset
		l.epochs.TruncateFromStart(offset)
	}
}
