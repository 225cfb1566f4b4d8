package server

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// A broker that returns sets aside the logs of the replicas that have moved. The metadata cannot prove such a log
// needless: the others may have lost records since, or the controllers metadata. So the broker removes it only if all
// replicas are in sync, and one on another broker has committed each batch byte for byte.
//
// That replica may start above the oldest batches. A loss raises a log start too, so they must have expired. And the
// newest batch must be there, or the stray may have records that the partition never had.

const (
	// strayFetchBytes and strayFetchPause keep the comparison below 20 MiB a second.
	strayFetchBytes = 1 << 20
	strayFetchPause = 50 * time.Millisecond
	// strayFetchWaitMs is for records that only the bucket has.
	strayFetchWaitMs = 3000
	// debuggingReplica is Kafka's id of a reader that any replica answers, and that counts as no consumer.
	debuggingReplica = -2
	// earliestTimestamp asks ListOffsets for the log start.
	earliestTimestamp = -2
)

var (
	errNotInSync = errors.New("not all replicas are in sync")
	errNoSource  = errors.New("no other broker has the partition")
)

// removeNeedlessStrays returns when it has removed each whole log that lies aside, or has left it to a person.
func (b *brokerRole) removeNeedlessStrays(ctx context.Context) {
	pause := wait.Backoff{Min: joinRetry, Max: 5 * time.Minute}
	for open := b.logs.StrayLogs(); len(open) > 0 && wait.Sleep(ctx, pause.Next()) == nil; {
		open = slices.DeleteFunc(open, func(s log.StrayLog) bool { return b.settleStray(ctx, s) })
	}
}

// settleStray returns false if it is worth another try.
func (b *brokerRole) settleStray(ctx context.Context, s log.StrayLog) bool {
	source, err := b.sourceFor(s)
	removed := false
	if err == nil {
		c := strayComparison{broker: b, stray: s, source: source}
		removed, err = c.removeIfNeedless(ctx)
	}
	switch {
	case removed:
		b.log.Info("removed a stray directory, because another broker has all its records", "directory", s.Path, "broker", source)
	case err == nil, errors.Is(err, errNoSource), errors.As(err, new(*fs.PathError)):
		b.log.Info("a stray directory stays, because no other broker shows all its records", "directory", s.Path)
	default:
		b.log.Debug("a stray directory is not compared yet", "directory", s.Path, "error", err)
		return false
	}
	return true
}

// sourceFor returns the broker with which to compare a stray.
func (b *brokerRole) sourceFor(s log.StrayLog) (int32, error) {
	p, ok := b.loader.Image().Topics.Partition(s.TP.TopicID, s.TP.Partition)
	if !ok {
		return 0, errNoSource
	}
	if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
		return 0, errNotInSync
	}
	for _, id := range slices.Concat([]int32{p.Leader}, p.ISR) {
		if id != b.cfg.NodeID {
			return id, nil
		}
	}
	return 0, errNoSource
}

// strayComparison reads the log of another broker along a stray.
type strayComparison struct {
	broker *brokerRole
	stray  log.StrayLog
	source int32

	// What the source has told last. records are those that have not been compared yet.
	logStart, highWatermark int64
	records                 []byte
	// isBelowStart is set if the source no longer has the batch that was compared last.
	isBelowStart bool
	// expiredBeforeMs is the timestamp below which retention.ms keeps no record.
	expiredBeforeMs int64
}

func (c *strayComparison) removeIfNeedless(ctx context.Context) (bool, error) {
	cfg := c.broker.topicConfig(c.broker.loader.Image(), c.stray.TP.Topic)
	if cfg.CleanupDelete && cfg.RetentionMs >= 0 {
		c.expiredBeforeMs = time.Now().UnixMilli() - cfg.RetentionMs
	}
	needless, err := c.stray.HasOnly(func(b record.Batch) (bool, error) { return c.isNeedless(ctx, b) })
	if !needless || c.isBelowStart {
		return false, err
	}
	err = c.stray.Remove()
	return err == nil, err
}

func (c *strayComparison) isNeedless(ctx context.Context, b record.Batch) (bool, error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	if b.NextOffset() > c.logStart && !bytes.HasPrefix(c.records, b) {
		if err := c.fetch(ctx, b.NextOffset()-1); err != nil {
			return false, err
		}
	}
	c.isBelowStart = b.NextOffset() <= c.logStart
	if c.isBelowStart {
		return 0 <= b.MaxTimestamp() && b.MaxTimestamp() < c.expiredBeforeMs, nil
	}
	rest, isSame := bytes.CutPrefix(c.records, b)
	c.records = rest
	if isSame && b.NextOffset() > c.highWatermark {
		return false, errNotInSync
	}
	return isSame, nil
}

// fetch leaves no records if the source lacks that offset, or will not show it.
func (c *strayComparison) fetch(ctx context.Context, offset int64) error {
	c.records = nil
	if err := wait.Sleep(ctx, strayFetchPause); err != nil {
		return err
	}
	if _, err := c.broker.sourceFor(c.stray); err != nil { // a large log takes hours
		return err
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = c.stray.TP.Partition, offset, strayFetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.ReplicaState.ID = debuggingReplica, debuggingReplica
	req.MinBytes, req.MaxWaitMillis = 1, strayFetchWaitMs
	req.Topics = []kmsg.FetchRequestTopic{{Topic: c.stray.TP.Topic, TopicID: c.stray.TP.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	r, err := c.broker.brokers.Try(ctx, c.source, req)
	if err != nil {
		return err
	}
	topics := r.(*kmsg.FetchResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return kerrors.UnknownTopicOrPartition
	}
	got := topics[0].Partitions[0]
	switch kerrors.Code(got.ErrorCode) {
	case kerrors.OffsetOutOfRange:
		return c.askLogStart(ctx)
	case kerrors.KafkaStorageError, kerrors.CorruptMessage, kerrors.TopicAuthorizationFailed:
		return nil
	}
	c.records, c.highWatermark = got.RecordBatches, got.HighWatermark
	return errorIn(got.ErrorCode, nil)
}

func (c *strayComparison) askLogStart(ctx context.Context) error {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = c.stray.TP.Partition, earliestTimestamp
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = debuggingReplica
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: c.stray.TP.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	r, err := c.broker.brokers.Try(ctx, c.source, req)
	if err != nil {
		return err
	}
	topics := r.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return kerrors.UnknownTopicOrPartition
	}
	c.logStart = topics[0].Partitions[0].Offset
	return errorIn(topics[0].Partitions[0].ErrorCode, nil)
}
