package sharefetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/config"
	"github.com/tidemark-io/tidemark/internal/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/kerrors"
	"github.com/tidemark-io/tidemark/internal/metadata/image"
	"github.com/tidemark-io/tidemark/internal/record"
	"github.com/tidemark-io/tidemark/internal/replica"
	"github.com/tidemark-io/tidemark/internal/sharepartition"
	"github.com/tidemark-io/tidemark/internal/types"
)

const (
	// letterBatchBytes is the size at which a batch of letters is sent, if the topic allows that much.
	letterBatchBytes = 256 << 10
	// maxDecodedBytes bounds what a compressed batch may become when records are copied from it.
	maxDecodedBytes = 128 << 20
	letterTimeoutMs = 5000
	produceVersion  = 12
)

// causes are the words of Apache Kafka, which programs may look for.
var causes = map[types.LossReason]string{
	types.LossRejected: "Offset rejected by client.", types.LossExhausted: "Offset delivery count exceeded the threshold.",
}

// sendLetters writes the letters with acks=all, however long that takes. A failed attempt may have been
// stored, so a letter can be there twice.
func (q *queue) sendLetters(letters []sharepartition.Letter) {
	written := true
	err := persist(q.life, func() error {
		for len(letters) > 0 {
			s := q.m.settingsOf(q.m.opts.Image(), q.key.Group)
			if written = s.forTopic(q.topic).DeadLetters; !written {
				return nil
			}
			rest, err := q.sendBatch(s, letters)
			if err != nil {
				return fmt.Errorf("dead letter to %s: %w", s.letterTopic, err)
			}
			letters = rest
		}
		return nil
	}, func(err error) bool {
		q.noteTrouble(&q.storing.letterErr, "a dead letter cannot be written; its record stays unfinished", err)
		return true
	})
	if err == nil {
		q.update(func(now sharepartition.Now) {
			q.storing.letterErr = nil
			q.core.LettersDone(now, written)
		})
	}
}

// sendBatch writes the first letters, and returns the others.
func (q *queue) sendBatch(s *settings, letters []sharepartition.Letter) (rest []sharepartition.Letter, err error) {
	topic, maxBytes, err := q.m.letterTopic(q.life, s)
	if err != nil {
		return nil, err
	}
	rest = slices.Clone(letters)
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
	var source originals
	for len(rest) > 0 {
		l := &rest[0]
		var r record.Record
		if s.copyLetters {
			if r, err = source.at(q.led, l.First); err != nil {
				return nil, err
			}
		}
		headers := slices.Concat(r.Headers, q.letterHeaders(l))
		size := len(record.AppendRecord(nil, 0, int32(b.Count()), r.Key, r.Value, headers)) + 10 // the time may differ
		if b.Count() > 0 && b.SizeBytes()+size > min(maxBytes, letterBatchBytes) {
			break
		}
		if b.Count() == 0 && b.SizeBytes()+size > maxBytes { // the original may have fitted because it was compressed
			b.Reset(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch, Codec: record.Zstd})
		}
		b.Append(q.m.now().WallMs, r.Key, r.Value, headers...)
		if l.First++; l.First > l.Last {
			rest = rest[1:]
		}
	}
	batch, err := b.Build()
	if err != nil {
		return nil, err
	}
	return rest, q.m.produce(q.life, topic, q.key.Partition%int32(len(topic.Partitions)), batch)
}

func (q *queue) letterHeaders(l *sharepartition.Letter) []record.Header {
	header := func(name, value string) record.Header {
		return record.Header{Key: types.DeadLetterPrefix + name, Value: []byte(value)}
	}
	return []record.Header{
		header("topic", q.topic), header("partition", strconv.Itoa(int(q.key.Partition))), header("offset", strconv.FormatInt(l.First, 10)),
		header("group", q.key.Group), header("delivery.count", strconv.Itoa(int(l.Deliveries))), header("message", causes[l.Reason]),
	}
}

// originals reads the records that letters are about, one batch at a time.
type originals struct {
	first, next int64 // the offsets that records covers
	records     []record.Record
}

// at returns the record at offset. It is empty if compaction or retention has taken it, or if it cannot be
// decoded, which may be why it was given up.
func (o *originals) at(led replica.Led, offset int64) (record.Record, error) {
	if offset < o.first || offset >= o.next {
		got, _, err := led.Read(offset, 0, false)
		if got.File == nil {
			if kerrors.CodeOf(err) == kerrors.OffsetOutOfRange {
				err = nil
			}
			return record.Record{}, err
		}
		defer got.File.Release()
		b := make(record.Batch, got.Len)
		if n, err := got.File.ReadAt(b, got.Pos); n < len(b) {
			return record.Record{}, err
		}
		*o = originals{first: offset, next: b.NextOffset()}
		for r, err := range b.Records(maxDecodedBytes) {
			if err != nil {
				break
			}
			r.Key, r.Value, r.Headers = slices.Clone(r.Key), slices.Clone(r.Value), slices.Clone(r.Headers)
			for i := range r.Headers {
				r.Headers[i].Value = slices.Clone(r.Headers[i].Value)
			}
			o.records = append(o.records, r)
		}
	}
	if i, ok := slices.BinarySearchFunc(o.records, offset, func(r record.Record, offset int64) int { return cmp.Compare(r.Offset, offset) }); ok {
		return o.records[i], nil
	}
	return record.Record{}, nil
}

// letterTopic returns a group's dead-letter topic and the size of its largest batch. The broker writes with its
// own rights, so the topic must have the prefix and must allow it (ShareGroupDLQStateManager.validateDlqTopic).
func (m *Manager) letterTopic(ctx context.Context, s *settings) (*image.Topic, int, error) {
	broker := config.Effective(config.ScopeBroker, s.im.Configs.BrokerLayers(m.opts.Node)...)
	if prefix := broker.String("errors.deadletterqueue.topic.name.prefix"); !strings.HasPrefix(s.letterTopic, prefix) || strings.HasPrefix(s.letterTopic, "__") {
		return nil, 0, fmt.Errorf("its name must begin with %q (errors.deadletterqueue.topic.name.prefix), and not with __", prefix)
	}
	im := s.im
	t, ok := im.Topics.ByName(s.letterTopic)
	if !ok && broker.Bool("errors.deadletterqueue.auto.create.topics.enable") {
		m.opts.CreateLetterTopic(ctx, s.letterTopic)
		im = m.opts.Image()
		t, ok = im.Topics.ByName(s.letterTopic)
	}
	if !ok {
		return nil, 0, errors.New("the topic does not exist; create it with errors.deadletterqueue.group.enable=true")
	}
	own := im.Configs.Topic(m.opts.Node, t.Name)
	if !own.Bool("errors.deadletterqueue.group.enable") {
		return nil, 0, errors.New("the topic needs errors.deadletterqueue.group.enable=true")
	}
	return t, own.Int("max.message.bytes"), nil
}

// produce appends a batch to a partition of any broker, with acks=all.
func (m *Manager) produce(ctx context.Context, t *image.Topic, partition int32, batch []byte) error {
	leader := t.Partitions[partition].Leader
	if leader == m.opts.Node.NodeID {
		_, err := runtime.Await(ctx, func(done func(struct{}, error)) {
			m.opts.Replicas.Produce(&replica.ProduceInput{Acks: -1, TimeoutMs: letterTimeoutMs, Version: produceVersion, Partitions: []replica.ProducePartition{{
				TP: types.TopicIDPartition{TopicID: t.ID, Topic: t.Name, Partition: partition}, Records: batch,
			}}}, func(results []replica.ProduceResult) { done(struct{}{}, results[0].Err) })
		})
		return err
	}
	if leader < 0 {
		return kerrors.LeaderNotAvailable
	}
	resp, err := m.opts.Send(ctx, leader, &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: letterTimeoutMs, Topics: []kmsg.ProduceRequestTopic{{
		Topic: t.Name, TopicID: t.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}})
	if err != nil {
		return err
	}
	topics := resp.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return errors.New("its leader left the partition out of its answer")
	}
	if code := kerrors.Code(topics[0].Partitions[0].ErrorCode); code != kerrors.None {
		return code
	}
	return nil
}
