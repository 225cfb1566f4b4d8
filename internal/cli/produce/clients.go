package produce

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/cli/app/clientfile"
)

const (
	// defaultBatchBytes fits the default max.message.bytes of every version of Kafka.
	defaultBatchBytes = 1_000_000
	leastBatchBytes   = 512 // that franz-go allows
	maxRequestBytes   = 1 << 30
	// framingBytes is more than a batch and a record, or a header, add to their contents.
	framingBytes = 128
)

// clients write the records of one topic in their order.
//
// franz-go has one limit both for the batches that it gathers and for a single record. The
// first must stay within the topic's limit, and the second is for the broker to judge. So a
// record that is too large for a batch goes alone, through a client of its own.
type clients struct {
	batches, single *kgo.Client
	batchBytes      int
}

func connect(ctx context.Context, a *app.App, topic string, o options, c *counter) (*clients, error) {
	tuning, err := a.Tuning(clientfile.Producer)
	if err != nil {
		return nil, err
	}
	limit, missing, err := inspect(ctx, a, topic)
	if err != nil {
		return nil, err
	}
	c.creates = o.create && missing
	cl := &clients{batchBytes: max(leastBatchBytes, min(limit, defaultBatchBytes))}
	opts := slices.Concat(tuning, o.clientOptions(topic, c, a.Timeout))
	if cl.batches, err = a.Client(ctx, append(opts, kgo.MaxBufferedBytes(64<<20), kgo.ProducerBatchMaxBytes(int32(cl.batchBytes)))...); err != nil {
		return nil, err
	}
	// It connects only if it is needed.
	cl.single, err = kgo.NewClient(slices.Concat(cl.batches.Opts(), []kgo.Opt{
		kgo.MaxBufferedBytes(0), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(maxRequestBytes), kgo.BrokerMaxWriteBytes(maxRequestBytes),
	})...)
	if err != nil {
		cl.batches.Close()
		return nil, app.Failed("%w", err)
	}
	return cl, nil
}

// inspect returns max.message.bytes of a topic, or a default if it cannot be seen, and
// whether the topic does not exist yet.
func inspect(parent context.Context, a *app.App, topic string) (limit int, missing bool, err error) {
	adm, err := a.Admin(parent)
	if err != nil {
		return 0, false, err
	}
	defer adm.Close()
	ctx, cancel := a.Request(parent)
	defer cancel()
	if topics, err := adm.ListTopics(ctx, topic); err == nil && errors.Is(topics[topic].Err, kerr.UnknownTopicOrPartition) {
		return defaultBatchBytes, true, nil
	}
	described, _ := adm.DescribeTopicConfigs(ctx, topic) // to write needs no right to see settings
	for _, resource := range described {
		for _, setting := range resource.Configs {
			if n, err := strconv.Atoi(setting.MaybeValue()); err == nil && setting.Key == "max.message.bytes" {
				return n, false, nil
			}
		}
	}
	return defaultBatchBytes, false, nil
}

// produce blocks while the buffer is full, and while a large record is under way.
func (cl *clients) produce(ctx context.Context, r *kgo.Record, done func(*kgo.Record, error)) {
	size := framingBytes + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += framingBytes + len(h.Key) + len(h.Value)
	}
	if size <= cl.batchBytes {
		cl.batches.Produce(ctx, r, done)
		return
	}
	err := cl.batches.Flush(ctx)
	if err == nil {
		err = cl.single.ProduceSync(ctx, r).FirstErr()
	}
	done(r, err)
}

// waiting counts the records that have no answer yet.
func (cl *clients) waiting() int64 {
	return cl.batches.BufferedProduceRecords() + cl.single.BufferedProduceRecords()
}

func (cl *clients) flush(ctx context.Context) error { return cl.batches.Flush(ctx) }

func (cl *clients) close() {
	cl.batches.Close()
	cl.single.Close()
}
