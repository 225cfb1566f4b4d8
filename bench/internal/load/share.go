package load

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/bench/internal/queuework"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// FillQueue writes at least so many records to partition 0, in batches of equal size.
func FillQueue(addr, topic string, records, batch, recordBytes int) error {
	const conns, atOnce = 8, 25
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
	for range batch {
		b.Append(time.Now().UnixMilli(), nil, make([]byte, recordBytes))
	}
	built, err := b.Build()
	if err != nil {
		return err
	}
	frame := ProduceFrame(topic, 0, built)
	n := min(atOnce, max(1, records/batch/conns))
	frames, turns := bytes.Repeat(frame, n), make(chan struct{}, records/batch/n+1)
	for left := records; left > 0; left -= n * batch {
		turns <- struct{}{}
	}
	close(turns)
	var g errgroup.Group
	for range conns {
		g.Go(func() error {
			c, err := Dial(addr)
			if err != nil {
				return err
			}
			defer c.Close()
			for range turns {
				if err := c.produceFrames(frames, n); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}

func (c *Conn) produceFrames(frames []byte, n int) error {
	err := c.Write(frames)
	for ; n > 0 && err == nil; n-- {
		var b []byte
		if b, err = c.Read(); err == nil {
			err = checkProduced(b)
		}
	}
	return err
}

// Queue is a share group on partition 0 of a topic.
type Queue struct {
	addr, group string
	topicID     [16]byte
	recordBytes int
}

// NewQueue lets a new share group begin at offset 0. addr is that of the partition's leader.
func NewQueue(addr, group, topic string, recordBytes int) (*Queue, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), ioTimeout)
	defer cancel()
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: topic, Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1),
	}}}
	for { // the internal topics may be new
		resp, err := req.RequestWith(ctx, cl)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err == nil {
			if err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err == nil {
				return &Queue{addr, group, resp.Topics[0].TopicID, recordBytes}, nil
			}
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("start of the share group: %w", err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// Work lets workers fetch and accept. They send no heartbeats, which no broker needs for that.
func (q *Queue) Work(p queuework.Plan) (queuework.Result, error) {
	run := time.Now().UnixNano()
	// Room for one batch and not for two. Apache Kafka reads the header of every batch that fits into a fetch,
	// however few records it hands out, so the clients' default of 50 MiB would measure only that.
	maxBytes := int32(2*p.Batch*q.recordBytes + 64)
	return queuework.Run(p, func(i int) (queuework.Worker, error) {
		c, err := Dial(q.addr)
		return &shareWorker{Conn: c, req: kmsg.ShareFetchRequest{
			Version: 1, GroupID: &q.group, MemberID: new(fmt.Sprintf("%x-%d", run, i)), MaxWaitMillis: 500, MinBytes: 1, MaxBytes: maxBytes,
			MaxRecords: int32(p.Batch), BatchSize: int32(p.Batch),
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: q.topicID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
		}}, err
	})
}

// shareWorker sends its accepts with its next ShareFetch, as client libraries do.
type shareWorker struct {
	*Conn
	req kmsg.ShareFetchRequest
}

var acceptAll = []int8{1}

// Next implements queuework.Worker.
func (w *shareWorker) Next(into []int64) ([]int64, error) {
	var resp kmsg.ShareFetchResponse
	if err := w.Do(&w.req, &resp); err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	w.req.ShareSessionEpoch++
	acks := &w.req.Topics[0].Partitions[0].AcknowledgementBatches
	*acks = (*acks)[:0]
	for _, t := range resp.Topics {
		p := &t.Partitions[0]
		if err := kerr.ErrorForCode(p.AcknowledgeErrorCode); err != nil {
			return nil, fmt.Errorf("accept: %w", err)
		}
		if p.ErrorCode != 0 { // the broker may just have started
			time.Sleep(20 * time.Millisecond)
		}
		for _, a := range p.AcquiredRecords {
			*acks = append(*acks, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: acceptAll})
			for at := a.FirstOffset; at <= a.LastOffset; at++ {
				into = append(into, at)
			}
		}
	}
	return into, nil
}
