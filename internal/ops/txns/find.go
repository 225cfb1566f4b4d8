package txns

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/attempt"
)

const stateTopic = "__transaction_state"

// Verdict tells who will end an open transaction.
type Verdict string

// Verdicts.
const (
	Running Verdict = "OPEN"    // its producer, or the coordinator after the timeout
	Ending  Verdict = "ENDING"  // the coordinator, which is writing the markers
	Hanging Verdict = "HANGING" // nobody
	Unknown Verdict = "UNKNOWN" // a broker could not be asked
)

// Open is a transaction that is open in one partition.
type Open struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	FirstOffset   int64  `json:"first_offset"`
	ProducerID    int64  `json:"producer_id"`
	ProducerEpoch int16  `json:"producer_epoch"`
	// ID is "" if no coordinator has named the producer.
	ID      string  `json:"transactional_id,omitempty"`
	Verdict Verdict `json:"verdict"`
	// SinceMs is when the transaction began, in Unix milliseconds. If the coordinator does
	// not tell, it is the timestamp of the producer's last record.
	SinceMs int64 `json:"since_ms"`

	coordinatorEpoch int32
	known            kadm.DescribedTransaction
}

// Scan finds the open transactions of some topics, or of all. If it returns an error, the
// result may be incomplete.
func Scan(ctx context.Context, cl *kgo.Client, topics ...string) ([]Open, error) {
	if len(topics) == 0 {
		all, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx)
		if err != nil {
			return nil, attempt.Failed(err, "list topics")
		}
		topics = all.Names()
	}
	logs, err := logbounds.Read(ctx, cl, topics...)
	// A partition may know thousands of producers, so ask only where something is open.
	var unstable kadm.TopicsSet
	logs.LastStable.Each(func(stable kadm.ListedOffset) {
		if end, _ := logs.HighWatermark.Lookup(stable.Topic, stable.Partition); stable.Err == nil && stable.Offset < end.Offset {
			unstable.Add(stable.Topic, stable.Partition)
		}
	})
	open, failed := Find(ctx, cl, unstable)
	return open, cmp.Or(attempt.Failed(cmp.Or(err, logs.Err()), "read the last stable offsets"), failed)
}

// Find returns the open transactions of partitions, sorted by partition and first offset.
// If it returns an error, the result may be incomplete.
func Find(ctx context.Context, cl *kgo.Client, partitions kadm.TopicsSet) ([]Open, error) {
	adm := kadm.NewClient(cl)
	open, leadersErr := askLeaders(ctx, adm, partitions)
	if len(open) == 0 {
		return open, leadersErr
	}
	known, coordinatorsErr := askCoordinators(ctx, adm, open)
	var suspect kadm.TopicsSet
	for i := range open {
		o := &open[i]
		if d, ok := known[o.ProducerID]; ok || coordinatorsErr == nil {
			o.judge(d)
		}
		if o.Verdict == Hanging {
			suspect.Add(o.Topic, o.Partition)
		}
	}
	still, againErr := askLeaders(ctx, adm, suspect)
	out := open[:0]
	for _, o := range open {
		if o.Verdict == Hanging && !slices.ContainsFunc(still, o.same) {
			if againErr == nil {
				continue // it has ended meanwhile
			}
			o.Verdict = Unknown
		}
		out = append(out, o)
	}
	return out, cmp.Or(leadersErr, coordinatorsErr, againErr)
}

func (o *Open) same(p Open) bool {
	return o.Topic == p.Topic && o.Partition == p.Partition && o.FirstOffset == p.FirstOffset && o.ProducerID == p.ProducerID
}

// judge compares o with what the coordinator knows about its producer, which may be
// nothing.
func (o *Open) judge(d kadm.DescribedTransaction) {
	o.ID, o.known = d.TxnID, d
	switch d.State {
	case "", "Empty", "CompleteCommit", "CompleteAbort", "Dead":
		o.Verdict = Hanging
	case "Ongoing":
		o.Verdict = Hanging
		if d.Topics.Lookup(o.Topic, o.Partition) {
			o.Verdict, o.SinceMs = Running, d.StartTimestamp
		}
	default:
		o.Verdict, o.SinceMs = Ending, d.StartTimestamp
	}
}

func askLeaders(ctx context.Context, adm *kadm.Client, partitions kadm.TopicsSet) ([]Open, error) {
	open := []Open{}
	if len(partitions) == 0 { // kadm would ask for all
		return open, nil
	}
	described, err := adm.DescribeProducers(ctx, partitions)
	err = attempt.Failed(err, "describe producers")
	described.EachPartition(func(p kadm.DescribedProducersPartition) {
		err = cmp.Or(err, attempt.Failed(p.Err, "describe the producers of %s/%d", p.Topic, p.Partition))
	})
	described.EachProducer(func(p kadm.DescribedProducer) {
		if p.CurrentTxnStartOffset >= 0 {
			open = append(open, Open{
				Topic: p.Topic, Partition: p.Partition, FirstOffset: p.CurrentTxnStartOffset, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch,
				Verdict: Unknown, SinceMs: p.LastTimestamp, coordinatorEpoch: p.CoordinatorEpoch,
			})
		}
	})
	slices.SortFunc(open, func(a, b Open) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.FirstOffset, b.FirstOffset))
	})
	return open, err
}

// askCoordinators returns what is known about the producers, by producer id. Unless it
// returns an error, no coordinator knows the others.
func askCoordinators(ctx context.Context, adm *kadm.Client, open []Open) (map[int64]kadm.DescribedTransaction, error) {
	producers := make([]int64, len(open))
	for i := range open {
		producers[i] = open[i].ProducerID
	}
	slices.Sort(producers)
	producers = slices.Compact(producers)
	known := map[int64]kadm.DescribedTransaction{}
	listed, err := adm.ListTransactions(ctx, producers, nil)
	if len(listed) > 0 {
		described, failed := adm.DescribeTransactions(ctx, listed.TransactionalIDs()...)
		err = cmp.Or(err, failed)
		for _, d := range described {
			if err = cmp.Or(err, d.Err); d.Err == nil {
				known[d.ProducerID] = d
			}
		}
	}
	if err == nil && len(known) < len(producers) {
		err = allCoordinated(ctx, adm)
	}
	return known, attempt.Failed(err, "ask the transaction coordinators")
}

// allCoordinated returns an error if a partition of the transaction log has no leader.
// ListTransactions leaves out its transactions without saying so.
func allCoordinated(ctx context.Context, adm *kadm.Client) error {
	m, err := adm.Metadata(ctx, stateTopic)
	topic := m.Topics[stateTopic]
	if errors.Is(topic.Err, kerr.UnknownTopicOrPartition) {
		return nil
	}
	for _, p := range topic.Partitions {
		if p.Leader < 0 {
			return kerr.LeaderNotAvailable
		}
	}
	return cmp.Or(err, topic.Err)
}

// Describe returns what the coordinator knows about a transactional id.
func Describe(ctx context.Context, cl *kgo.Client, id string) (kadm.DescribedTransaction, error) {
	described, err := kadm.NewClient(cl).DescribeTransactions(ctx, id)
	d, missing := described.On(id, nil)
	return d, attempt.Failed(cmp.Or(err, missing, d.Err), "describe transactional id %s", id)
}
