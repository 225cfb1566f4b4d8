package evidence

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/types"
)

func number(s string) Offset {
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		return boundary.At(n)
	}
	return Offset{}
}

// describe reads leaders and replicas. Clusters older than Kafka 4.0 do not report which
// replicas are eligible as leaders. For them, describe uses the older request that all
// clusters support.
func (e *Evidence) describe(ctx context.Context, cl *kgo.Client, topics []string) error {
	err := e.describePages(ctx, cl, topics)
	if err != nil {
		e.Manifest.miss("eligible leader replicas", err)
		e.Partitions = nil
		err = e.describeOld(ctx, kadm.NewClient(cl), topics)
	}
	slices.SortFunc(e.Partitions, order)
	return err
}

// maxPages bounds the pages of one description. A page has 2,000 partitions.
const maxPages = 10_000

func (e *Evidence) describePages(ctx context.Context, cl *kgo.Client, topics []string) error {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for _, name := range topics {
		t := kmsg.NewDescribeTopicPartitionsRequestTopic()
		t.Topic = name
		req.Topics = append(req.Topics, t)
	}
	for range maxPages {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for i := range resp.Topics {
			t := &resp.Topics[i]
			name := ""
			if t.Topic != nil {
				name = *t.Topic
			}
			if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
				e.Manifest.miss("topic "+name, err)
				continue
			}
			for j := range t.Partitions {
				p := &t.Partitions[j]
				e.Partitions = append(e.Partitions, Partition{
					Topic: name, TopicID: types.UUID(t.TopicID), Partition: p.Partition, Leader: p.LeaderID, LeaderEpoch: p.LeaderEpoch,
					Replicas: noNil(p.Replicas), ISR: noNil(p.ISR), ELR: noNil(p.EligibleLeaderReplicas), LastKnownELR: noNil(p.LastKnownELR), Offline: noNil(p.OfflineReplicas),
				})
			}
		}
		if resp.NextCursor == nil {
			return nil
		}
		next := kmsg.NewDescribeTopicPartitionsRequestCursor()
		next.Topic, next.Partition = resp.NextCursor.Topic, resp.NextCursor.Partition
		req.Cursor = &next
	}
	return fmt.Errorf("the answer has more than %d pages", maxPages)
}

func noNil(ids []int32) []int32 {
	if ids == nil {
		return []int32{}
	}
	return ids
}

func (e *Evidence) describeOld(ctx context.Context, adm *kadm.Client, topics []string) error {
	found, err := adm.ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return err
	}
	for _, t := range found.Sorted() {
		if t.Err != nil {
			e.Manifest.miss("topic "+t.Topic, t.Err)
			continue
		}
		for _, p := range t.Partitions.Sorted() {
			e.Partitions = append(e.Partitions, Partition{
				Topic: t.Topic, TopicID: types.UUID(t.ID), Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
				Replicas: noNil(p.Replicas), ISR: noNil(p.ISR), Offline: noNil(p.OfflineReplicas),
			})
		}
	}
	return nil
}

// readLogs reads the bounds of the logs, and the log end of every replica.
func (e *Evidence) readLogs(ctx context.Context, cl *kgo.Client) {
	var topics []string
	for _, p := range e.Partitions {
		if p.Leader >= 0 && !slices.Contains(topics, p.Topic) {
			topics = append(topics, p.Topic)
		}
	}
	logs, err := logbounds.Read(ctx, cl, topics...)
	if err != nil {
		e.Manifest.miss("bounds of the logs", err)
	}
	for i := range e.Partitions {
		p := &e.Partitions[i]
		if p.Leader < 0 {
			e.Manifest.Missing = append(e.Manifest.Missing, Missing{fmt.Sprintf("log of %s/%d", p.Topic, p.Partition), "it has no leader"})
			continue
		}
		for _, b := range []struct {
			name   string
			listed kadm.ListedOffsets
			into   *Offset
		}{{"log start", logs.LogStart, &p.LogStart}, {"last stable offset", logs.LastStable, &p.LastStable}, {"high watermark", logs.HighWatermark, &p.HighWatermark}} {
			at, failed := logs.Find(b.listed, p.Topic, p.Partition)
			switch {
			case failed == nil:
				*b.into = boundary.At(at.Offset)
				// After an election since describe, the offset belongs to the newer epoch.
				p.LeaderEpoch = max(p.LeaderEpoch, at.LeaderEpoch)
			case err == nil: // else it is listed above, once
				e.Manifest.miss(fmt.Sprintf("%s of %s/%d", b.name, p.Topic, p.Partition), failed)
			}
		}
	}
	e.readEnds(ctx, cl)
}

// endsTimeout bounds how long a broker may take to tell its log ends. One that is down
// but still named by the cluster must not use up the time of the others.
const endsTimeout = 3 * time.Second

// maxAtOnce bounds how many brokers are asked at the same time.
const maxAtOnce = 16

// readEnds asks each broker for the log ends of its replicas. Brokers that do not answer
// are named; replicas that are offline have no end.
func (e *Evidence) readEnds(ctx context.Context, cl *kgo.Client) {
	var mu sync.Mutex
	var work errgroup.Group
	work.SetLimit(maxAtOnce)
	for _, n := range e.Cluster.Nodes {
		var mine []*Partition
		for i := range e.Partitions {
			if p := &e.Partitions[i]; slices.Contains(p.Replicas, n.ID) && !slices.Contains(p.Offline, n.ID) {
				mine = append(mine, p)
			}
		}
		if len(mine) == 0 {
			continue
		}
		work.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, endsTimeout)
			defer cancel()
			ends, err := LogEnds(ctx, cl, n.ID, mine)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				e.Manifest.miss(fmt.Sprintf("log ends on broker %d", n.ID), err)
			}
			for i, end := range ends {
				if at, ok := end.Get(); ok {
					mine[i].Ends = append(mine[i].Ends, ReplicaEnd{n.ID, at})
				}
			}
			return nil
		})
	}
	_ = work.Wait() // the errors are in the manifest
	for i := range e.Partitions {
		slices.SortFunc(e.Partitions[i].Ends, func(a, b ReplicaEnd) int { return cmp.Compare(a.Replica, b.Replica) })
	}
}

// debuggingReplica is the replica id with which Kafka lets any client ask a follower, and
// returns the end of its log instead of its high watermark.
const debuggingReplica = -2

// LogEnds asks one broker for the log ends of its replicas of some partitions, whether it
// leads them or not. An end is absent if the broker did not tell it.
func LogEnds(ctx context.Context, cl *kgo.Client, broker int32, partitions []*Partition) ([]Offset, error) {
	out := make([]Offset, len(partitions))
	at := map[string]map[int32]int{}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID, req.TimeoutMillis = debuggingReplica, int32(endsTimeout.Milliseconds())
	for i, p := range partitions {
		if at[p.Topic] == nil {
			at[p.Topic] = map[int32]int{}
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = p.Topic
			req.Topics = append(req.Topics, t)
		}
		at[p.Topic][p.Partition] = i
		rp := kmsg.NewListOffsetsRequestTopicPartition()
		rp.Partition, rp.Timestamp = p.Partition, -1
		t := &req.Topics[len(req.Topics)-1] // partitions are sorted by topic
		t.Partitions = append(t.Partitions, rp)
	}
	answer, err := cl.Broker(int(broker)).Request(ctx, req)
	if err != nil {
		return out, err
	}
	for _, t := range answer.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if i, ok := at[t.Topic][p.Partition]; ok && p.ErrorCode == 0 && p.Offset >= 0 {
				out[i] = boundary.At(p.Offset)
			}
		}
	}
	return out, nil
}

// maxEpochs bounds how many leader epochs of a partition are read.
const maxEpochs = 32

// readEpochs reads where the leader epochs end. One request returns one epoch of each
// partition, so it starts at the present epoch and goes back.
func (e *Evidence) readEpochs(ctx context.Context, adm *kadm.Client) {
	ask := kadm.OffsetForLeaderEpochRequest{}
	for _, p := range e.Partitions {
		if p.Leader >= 0 {
			ask.Add(p.Topic, p.Partition, p.LeaderEpoch)
		}
	}
	for range maxEpochs {
		if len(ask) == 0 {
			return
		}
		found, err := adm.OffsetForLeaderEpoch(ctx, ask)
		if err != nil {
			e.Manifest.miss("leader epochs", err)
		}
		next := kadm.OffsetForLeaderEpochRequest{}
		for topic, partitions := range found {
			for partition, got := range partitions {
				p := e.Find(topic, partition)
				if p == nil {
					continue
				}
				if got.Err != nil {
					e.Manifest.miss(fmt.Sprintf("leader epochs of %s/%d", topic, partition), got.Err)
				} else if older := p.addEpoch(got.LeaderEpoch, got.EndOffset); older >= 0 {
					next.Add(topic, partition, older)
				}
			}
		}
		ask = next
	}
}

// addEpoch adds an answer, and returns the next epoch to ask for, or -1.
//
// A broker that has no epoch as old as the one asked for answers with the start of its
// oldest one. So the list is complete when an answer reaches the log start. Two answers
// with the same end prove nothing: a leader may have written no record in its epoch.
func (p *Partition) addEpoch(epoch int32, end int64) int32 {
	if epoch < 0 || end < 0 {
		return -1
	}
	if start, _ := p.LogStart.Get(); len(p.Epochs) > 0 && end <= start {
		p.Epochs = append(p.Epochs, EpochEnd{-1, end})
		return -1
	}
	p.Epochs = append(p.Epochs, EpochEnd{epoch, end})
	return epoch - 1
}

// ReadPartitions returns leaders, replicas and min.insync.replicas of all partitions. It reads
// no log, so it needs only one broker.
func ReadPartitions(ctx context.Context, cl *kgo.Client) ([]Partition, error) {
	var e Evidence
	if err := e.describe(ctx, cl, nil); err != nil {
		return nil, err
	}
	e.readSettings(ctx, kadm.NewClient(cl))
	return e.Partitions, nil
}
