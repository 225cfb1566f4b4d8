package sharefetch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// letterBatchBytes is the size at which a batch of letters is sent, if the topic allows that much.
	letterBatchBytes = 256 << 10
	letterTimeoutMs  = 5000
	produceVersion   = 12
)

// causes are the words of Apache Kafka, which programs may look for.
var causes = map[sharereport.LossReason]string{
	sharereport.LossRejected: "Offset rejected by client.", sharereport.LossExhausted: "Offset delivery count exceeded the threshold.",
}

// errLettersForbidden does not name the client, since whoever may describe the group is shown it.
var errLettersForbidden = errors.New("the client in the group's errors.deadletterqueue.topic.set.by may not write to that topic; " +
	"allow it, or set the topic's name anew as another user")

// LetterUse is what the dead letters of a share partition do in the name of the client that has set them up.
type LetterUse struct {
	// SetBy is the address and the principal of that client, or "" if it needs no rights.
	SetBy string
	// About is the topic whose records Group has given up.
	Group, About string
	// WriteTo is the dead-letter topic. Without it, the question is whether records may be copied out of About.
	WriteTo string
	// Partition stands for the share partition, and is done when this broker drops it.
	Partition interface{ Done() <-chan struct{} }
}

func (q *queue) allowsLetters(setBy, writeTo string) bool {
	return q.m.opts.AllowsLetters(LetterUse{SetBy: setBy, Group: q.key.Group, About: q.topic, WriteTo: writeTo, Partition: q.life})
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
			next, err := q.sendSome(s, letters)
			if letters = lettersFrom(letters, next); err != nil {
				return fmt.Errorf("dead letter to %s: %w", s.letterTopic, err)
			}
		}
		return nil
	}, func(err error) bool {
		q.noteTrouble(&q.storing.letter, "a dead letter cannot be written; its record stays unfinished", err)
		q.update(func(sharepartition.Now) { q.core.LettersDelayed() })
		return true
	})
	if err == nil {
		q.update(func(now sharepartition.Now) {
			q.storing.letter = trouble{}
			q.core.LettersDone(now, written)
		})
	}
}

// sendSome writes the first letters. It returns the offset below which all are written, also with an error.
func (q *queue) sendSome(s *settings, letters []sharepartition.Letter) (next int64, err error) {
	next = letters[0].First
	if !q.allowsLetters(s.letterWriter, s.letterTopic) {
		return next, errLettersForbidden
	}
	topic, maxBytes, err := q.m.letterTopic(q.life, s)
	if err != nil {
		return next, err
	}
	drafts, err := q.draft(s, letters, maxBytes)
	for limit := min(maxBytes, letterBatchBytes); err == nil && len(drafts) > 0; {
		var n int
		n, err = q.sendBatch(topic, drafts, limit, maxBytes)
		code := kerrors.CodeOf(err)
		tooLarge := code == kerrors.MessageTooLarge || code == kerrors.RecordListTooLarge
		switch {
		case err == nil:
			next, drafts = drafts[n-1].offset+1, drafts[n:]
		case tooLarge && n > 1: // the topic has a codec of its own, or small segments
			limit, err = limit/2, nil
		case tooLarge && drafts[0].copied: // or it would hold up all later letters
			q.omit(&drafts[0], omittedTooLarge)
			err = nil
		}
	}
	return next, err
}

// sendBatch writes as many drafts as fit into limitBytes, at least one, and returns their number.
func (q *queue) sendBatch(topic *image.Topic, drafts []draft, limitBytes, maxBytes int) (int, error) {
	b, nowMs := record.NewBuilder(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch}), q.m.now().WallMs
	for i := range drafts {
		d := &drafts[i]
		headers := slices.Concat(d.original.Headers, q.letterHeaders(d))
		size := b.SizeBytes() + sizeOf(record.Record{Key: d.original.Key, Value: d.original.Value, Headers: headers})
		if i > 0 && size > limitBytes {
			break
		}
		if size > maxBytes { // the original may have fitted because it was compressed
			b.Reset(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch, Codec: record.Zstd})
		}
		b.Append(nowMs, d.original.Key, d.original.Value, headers...)
	}
	batch, err := b.Build()
	switch {
	case err != nil:
		return b.Count(), err
	case len(batch) > maxBytes:
		return b.Count(), kerrors.New(kerrors.MessageTooLarge, "it has %d bytes, and the topic's max.message.bytes is %d", len(batch), maxBytes)
	}
	return b.Count(), q.m.produce(q.life, topic, q.key.Partition%int32(len(topic.Partitions)), batch)
}

func (q *queue) letterHeaders(d *draft) []record.Header {
	header := func(name, value string) record.Header {
		return record.Header{Key: types.DeadLetterPrefix + name, Value: []byte(value)}
	}
	headers := []record.Header{
		header("topic", q.topic), header("partition", strconv.Itoa(int(q.key.Partition))), header("offset", strconv.FormatInt(d.offset, 10)),
		header("group", q.key.Group), header("delivery.count", strconv.Itoa(int(d.deliveries))), header("message", causes[d.reason]),
	}
	if d.omitted != "" {
		headers = append(headers, record.Header{Key: types.DeadLetterOmitted, Value: []byte(d.omitted)})
	}
	return headers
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
