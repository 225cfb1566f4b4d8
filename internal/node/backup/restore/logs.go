package restore

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/points"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// nobody is the producer of a marker that only keeps the log end where it was. No cluster gives out its id.
var nobody = record.Producer{ID: math.MaxInt64}

// WriteLogs gives a broker the replicas that the plan places on it, and returns how many those are.
func (p *Plan) WriteLogs(ctx context.Context, logs *log.Manager, node config.Node, args config.Restore) (int, error) {
	logOf := map[types.PartitionKey]*log.Log{}
	walk := points.Walk{Skip: p.gapsByKey(), Progress: progressOf(args, "packs restored")}
	for _, row := range p.point.Rows {
		if part, _ := p.Image.Topics.Partition(row.Key.TopicID, row.Key.Partition); !part.HasReplica(node.NodeID) {
			continue
		}
		l, err := p.beginLog(ctx, logs, node, &row)
		if err != nil {
			return 0, fmt.Errorf("create %s: %w", p.nameOf(row.Key), err)
		}
		logOf[row.Key] = l
		walk.Rows = append(walk.Rows, &row)
	}
	logs.SyncNames()
	walk.Batches = func(row *tier.Row, batches []byte) error { return appendAll(logOf[row.Key], batches) }
	walk.Gap = func(row *tier.Row, gap points.Gap) error { return p.closeGap(logOf[row.Key], gap) }
	damage, err := p.source.Walk(ctx, p.point, walk)
	if err = cmp.Or(err, p.requireNamed(damage)); err != nil {
		return 0, err
	}
	lacksStates := p.lacksTransactionStates()
	for _, row := range walk.Rows {
		if err := p.finishLog(logOf[row.Key], row, row.Stale || lacksStates); err != nil {
			return 0, fmt.Errorf("finish %s: %w", p.nameOf(row.Key), err)
		}
	}
	return len(logOf), nil
}

func (p *Plan) gapsByKey() (gaps []points.Gap) {
	for _, lost := range p.Gaps {
		if topic, ok := p.old.Topics.ByName(lost.Topic); ok {
			key := types.PartitionKey{TopicID: topic.ID, Partition: lost.Partition}
			gaps = append(gaps, points.Gap{Key: key, From: lost.FirstOffset, End: lost.EndOffset})
		}
	}
	return gaps
}

// beginLog returns an empty log that goes on after the slices that were copied. It puts their end into the row.
func (p *Plan) beginLog(ctx context.Context, logs *log.Manager, node config.Node, row *tier.Row) (*log.Log, error) {
	tp := p.nameOf(row.Key)
	l, err := logs.Create(tp, row.Key.TopicID, config.ToTopicConfig(p.Image.Configs.Topic(node, tp.Topic)))
	switch {
	case err != nil || row.From() == 0:
		return l, err
	case !row.HasSlices():
		return l, l.TruncateFullyAndStartAt(row.Start)
	}
	data, err := readSealed(ctx, p.source, p.localKey(row))
	if err != nil {
		return nil, err
	}
	local, err := tier.DecodeLocal(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.localKey(row), err)
	}
	row.Tiered = local.Last
	return l, l.ContinueFromBucket(*local)
}

// appendAll goes on where the log takes only some of the batches, as it does at a wide hole.
func appendAll(l *log.Log, batches []byte) error {
	for len(batches) > 0 {
		info, err := l.AppendAsFollower(batches, math.MaxInt32)
		if err != nil {
			return fmt.Errorf("append to %s: %w", l.TopicPartition(), err)
		}
		if info.SizeBytes == 0 {
			return fmt.Errorf("append to %s: the batch at offset %d is cut short", l.TopicPartition(), l.LogEndOffset())
		}
		batches = batches[info.SizeBytes:]
		l.SetHighWatermark(l.LogEndOffset()) // or the log would remember every transaction
	}
	return nil
}

// closeGap aborts the transactions that are open where records are lost. Their markers may be lost too, and the next marker
// of the same producer would decide them. Each lost marker has had an offset in the gap, so there is room for those.
func (p *Plan) closeGap(l *log.Log, gap points.Gap) error {
	open := l.Producers().InTransaction()
	slices.SortFunc(open, func(a, b producerstate.Entry) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	for i, e := range open[:min(int64(len(open)), gap.End-gap.From)] {
		abort := record.Marker{Producer: record.Producer{ID: e.ProducerID, Epoch: e.Epoch}, CoordinatorEpoch: max(e.CoordinatorEpoch, 0)}
		if err := p.appendMarker(l, abort, gap.From+int64(i)); err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) appendMarker(l *log.Log, m record.Marker, offset int64) error {
	batch, err := m.Batch(p.point.Name.TimeMs)
	if err != nil {
		return err
	}
	batch.SetBaseOffset(offset)
	batch.SetPartitionLeaderEpoch(max(l.LatestEpoch(), 0))
	return appendAll(l, batch)
}

// lacksTransactionStates reports whether the coordinators' logs are stale or have a gap.
func (p *Plan) lacksTransactionStates() bool {
	isStale := func(row tier.Row) bool { return row.Stale && p.nameOf(row.Key).Topic == types.TransactionStateTopic }
	isLost := func(gap config.LostRange) bool { return gap.Topic == types.TransactionStateTopic }
	return slices.ContainsFunc(p.point.Rows, isStale) || slices.ContainsFunc(p.Gaps, isLost)
}

// finishLog gives the log the end and the start of its row. Consumers pass over a marker as they do over a hole.
//
// If the log and the coordinators are not from one instant, its open transactions are aborted behind that end. No
// coordinator might end them, or one might commit a part. Those of a mirror are for its source to end.
func (p *Plan) finishLog(l *log.Log, row *tier.Row, abortsOpen bool) error {
	if l.LogEndOffset() < row.End {
		if err := p.appendMarker(l, record.Marker{Producer: nobody}, row.End-1); err != nil {
			return err
		}
	}
	if end := l.SetHighWatermark(l.LogEndOffset()); end != row.End {
		return fmt.Errorf("it ends at offset %d, and the point has %d", end, row.End)
	}
	if abortsOpen && !p.Image.Configs.IsMirror(l.TopicPartition().Topic) {
		if err := p.closeGap(l, points.Gap{From: row.End, End: math.MaxInt64}); err != nil {
			return err
		}
	}
	return l.IncrementLogStartOffset(row.Start)
}
