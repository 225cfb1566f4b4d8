package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/sharepartition"
	"github.com/tidemark-io/tidemark/internal/types"
)

// queue is a share group on the topic of the same name, and what its workers were told.
type queue struct {
	*operator
	name string
	id   types.UUID

	mu       sync.Mutex
	accepted map[[2]int64]bool // by partition and offset, whatever the answer was
	// confirmed has for each accept that was confirmed how many were confirmed before it.
	confirmed map[[2]int64]int
}

// workQueueThroughFaults lets workers share two partitions while those move and nodes die. No confirmed
// accept may be delivered again, and every record must end as accepted or as given up.
func workQueueThroughFaults(o *operator) *node {
	q := &queue{operator: o, name: fmt.Sprint("queue-", o.checks), accepted: map[[2]int64]bool{}, confirmed: map[[2]int64]int{}}
	o.placement[q.name] = [][]int32{o.anyReplicas(3), o.anyReplicas(3)}
	o.tell("work off %s on %v", q.name, o.placement[q.name])
	o.createPlaced(q.name, o.placement[q.name])
	q.begin()
	ctx, cancel := context.WithCancel(o.t.Context())
	var workers sync.WaitGroup
	defer func() { cancel(); workers.Wait() }()
	for i := range 4 {
		w := &queueWorker{queue: q, cl: o.client(), member: fmt.Sprint("worker-", i), partition: int32(i % 2)}
		workers.Go(func() { w.run(ctx) })
	}
	sent, stop := o.sendNumbers(q.name)
	defer stop()
	q.awaitConfirmed(20)
	o.placement[q.name][1] = o.anyReplicas(2)
	o.assign()
	o.strike(o.nodes[o.placement[q.name][0][0]-1])
	q.awaitConfirmed(int(sent.Load()) / 2)
	stop()
	q.awaitEnd(sent.Load())
	o.dropTopic(q.name)
	return o.anyNode()
}

// begin starts both queues at offset 0.
func (q *queue) begin() {
	cl := q.client()
	defer cl.Close()
	q.await("the queues of "+q.name, func(ctx context.Context) error {
		resp, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: q.name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: q.name, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: 0}, {Partition: 1}},
		}}}).RequestWith(ctx, cl)
		if err != nil || resp.ErrorCode != 0 {
			return errors.Join(err, errors.New("the reset has failed"))
		}
		q.id = resp.Topics[0].TopicID
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	if states := types.ShareGroupStateTopic; q.placement[states] == nil {
		q.await(states, func(ctx context.Context) error { return q.notePlacement(ctx, states, q.nodes[0]) })
	}
}

func (q *queue) awaitConfirmed(n int) {
	q.await(fmt.Sprint(n, " confirmed accepts"), func(context.Context) error {
		q.mu.Lock()
		defer q.mu.Unlock()
		if len(q.confirmed) < n {
			return fmt.Errorf("there are %d", len(q.confirmed))
		}
		return nil
	})
}

// awaitEnd waits until the queues have passed all records, and compares what they have given up with what
// the workers have not accepted.
func (q *queue) awaitEnd(records int64) {
	cl := q.client()
	defer cl.Close()
	req := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: q.name}}}
	for p := range int32(2) {
		asked := kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: -1}
		asked.UnknownTags.Set(types.QueueTag, []byte(q.name))
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, asked)
	}
	var givenUp int64
	q.await("the end of "+q.name, func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		passed := int64(0)
		givenUp = 0
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				p.UnknownTags.Each(func(_ uint32, b []byte) {
					if r, err := types.ParseQueueReport(b); err == nil && r.Notes != nil {
						passed, givenUp = passed+r.Start, givenUp+r.Notes.GivenUp
					}
				})
			}
		}
		if passed != records {
			return fmt.Errorf("%d of %d records are finished", passed, records)
		}
		return nil
	})
	q.mu.Lock()
	defer q.mu.Unlock()
	if givenUp == 0 || int64(len(q.accepted))+givenUp < records || int64(len(q.confirmed))+givenUp > records {
		q.violation("of %d records, %d were accepted, %d confirmed and %d given up", records, len(q.accepted), len(q.confirmed), givenUp)
	}
}

// queueWorker sends its requests itself, because a client library fetches ahead. Then nobody could tell whether
// a record was delivered before its accept was confirmed.
type queueWorker struct {
	*queue
	cl        *kgo.Client
	member    string
	partition int32
}

func (w *queueWorker) run(ctx context.Context) {
	defer w.cl.Close()
	for broker := 0; ctx.Err() == nil; broker++ {
		for epoch := int32(0); w.turn(ctx, w.cl.Broker(int(w.nodes[broker%len(w.nodes)].id)), &epoch); {
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// turn fetches and acknowledges once. Every 13th record fails always, and every 5th once.
func (w *queueWorker) turn(ctx context.Context, broker *kgo.Broker, epoch *int32) (ok bool) {
	w.mu.Lock()
	before := len(w.confirmed)
	w.mu.Unlock()
	got, err := (&kmsg.ShareFetchRequest{
		GroupID: &w.name, MemberID: &w.member, ShareSessionEpoch: *epoch, MaxWaitMillis: 200, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 5,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: w.id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: w.partition}}}},
	}).RequestWith(ctx, broker)
	if *epoch++; err != nil || got.ErrorCode != 0 || len(got.Topics) == 0 {
		return err == nil && got.ErrorCode == 0
	}
	acks, accepts := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: w.partition}, [][2]int64(nil)
	w.mu.Lock()
	for _, a := range got.Topics[0].Partitions[0].AcquiredRecords {
		for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
			at, answer := [2]int64{int64(w.partition), offset}, sharepartition.Release
			if place, confirmed := w.confirmed[at]; confirmed && place < before {
				w.violation("offset %d of %s-%d is delivered after its accept was confirmed", offset, w.name, w.partition)
			}
			if offset%13 != 0 && (offset%5 != 0 || a.DeliveryCount > 1) {
				answer, accepts, w.accepted[at] = sharepartition.Accept, append(accepts, at), true
			}
			acks.AcknowledgementBatches = append(acks.AcknowledgementBatches,
				kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{answer}})
		}
	}
	w.mu.Unlock()
	resp, err := (&kmsg.ShareAcknowledgeRequest{GroupID: &w.name, MemberID: &w.member, ShareSessionEpoch: *epoch, Topics: []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID: w.id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{acks},
	}}}).RequestWith(ctx, broker)
	if *epoch++; err != nil || resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, at := range accepts {
		if _, known := w.confirmed[at]; !known {
			w.confirmed[at] = len(w.confirmed)
		}
	}
	return got.Topics[0].Partitions[0].ErrorCode == 0
}
