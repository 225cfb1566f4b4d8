package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var withQueues = flag.Bool("queues", false, "add a queue to the load of every test of faults, as -soak does")

const (
	queuePartitions = 2
	queueLock       = 5 * time.Second
)

// queueSettings are those of every cluster. They allow short locks, and keep the internal topics small.
var queueSettings = []string{
	"group.share.min.record.lock.duration.ms=1000", "share.coordinator.state.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
}

// queue is a share group with dead letters on the compacted topic of the same name, a transactional producer
// that aborts now and then, and four workers. No offset may have two holders, no confirmed accept may be
// delivered again, and every record must end as accepted, given up or expired.
type queue struct {
	*cluster
	name, letters string
	id            types.UUID
	// finish lets the producer commit once more and end. stop ends all clients. Both wait.
	finish, stop func()
	// resting is held to keep the workers away.
	resting sync.RWMutex

	mu        sync.Mutex
	committed map[place]bool // true if compaction may remove the record
	held      map[place]*holding
	accepted  map[place]bool // whatever the answer was
	confirmed map[place]confirmation
	trimmed   int64 // the log start of partition 0
}

type place struct {
	partition int32
	offset    int64
}

// newQueue creates the topics, each partition on the given brokers, and starts the clients.
func (c *cluster) newQueue(name string, placement [][]int32) *queue {
	q := &queue{
		cluster: c, name: name, letters: "dlq." + name,
		committed: map[place]bool{}, held: map[place]*holding{}, accepted: map[place]bool{}, confirmed: map[place]confirmation{},
	}
	c.createPlaced(name, placement, "cleanup.policy=compact,delete", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
	c.createPlaced(q.letters, placement[:1], "errors.deadletterqueue.group.enable=true")
	q.id = c.beginShareGroup(name, queuePartitions, "share.isolation.level", "read_committed", "errors.deadletterqueue.topic.name", q.letters,
		"share.record.lock.duration.ms", fmt.Sprint(queueLock.Milliseconds()))
	ctx, cancel := context.WithCancel(c.t.Context())
	var clients sync.WaitGroup
	for i := range 2 * queuePartitions {
		w := &queueWorker{queue: q, cl: c.client(), member: fmt.Sprint("worker-", i), partition: int32(i % queuePartitions)}
		clients.Go(func() { w.run(ctx) })
	}
	last, ended := make(chan struct{}), make(chan struct{})
	clients.Go(func() { defer close(ended); q.produce(ctx, last) })
	q.finish = func() {
		close(last)
		c.await("the last transaction", func(ctx context.Context) error {
			select {
			case <-ended:
			case <-ctx.Done():
			}
			return ctx.Err()
		})
	}
	q.stop = func() { cancel(); clients.Wait() }
	c.t.Cleanup(q.stop)
	q.awaitAccepts()
	return q
}

// beginShareGroup starts a group at offset 0 of the topic with its name, and returns the topic's id. settings are
// names and values. All nodes have them when it returns.
func (c *cluster) beginShareGroup(name string, partitions int32, settings ...string) (id types.UUID) {
	change := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name}
	for i := 0; i < len(settings); i += 2 {
		change.Configs = append(change.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: settings[i], Value: &settings[i+1]})
	}
	for _, n := range c.nodes {
		c.await("the settings of "+name, func(ctx context.Context) error { // a broker answers when it has applied them
			req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{change}}
			resp, err := req.RequestWith(ctx, c.cl.SeedBrokers()[n.id-1])
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
		})
	}
	reset := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: name}
	for p := range partitions {
		reset.Partitions = append(reset.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p})
	}
	cl := c.client()
	defer cl.Close()
	c.await("the queues of "+name, func(ctx context.Context) error {
		resp, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{reset}}).RequestWith(ctx, cl)
		if err != nil || resp.ErrorCode != 0 {
			return errors.Join(err, errors.New("the reset has failed"))
		}
		id = resp.Topics[0].TopicID
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	return id
}

// awaitAccepts waits until each partition has confirmed the accept of a record that is committed after the call.
func (q *queue) awaitAccepts() {
	q.t.Helper()
	ends := q.committedEnds()
	for p := range int32(queuePartitions) {
		q.await("a confirmed accept in "+q.name, func(context.Context) error {
			q.mu.Lock()
			defer q.mu.Unlock()
			for at := range q.confirmed {
				if at.partition == p && at.offset >= ends[p] {
					return nil
				}
			}
			return fmt.Errorf("partition %d has none from offset %d on", p, ends[p])
		})
	}
}

func (q *queue) committedEnds() (ends [queuePartitions]int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for at := range q.committed {
		ends[at.partition] = max(ends[at.partition], at.offset+1)
	}
	return ends
}

// fallBehind keeps the workers away until retention has taken records of partition 0 that they have not seen,
// and compaction some of partition 1.
func (q *queue) fallBehind() {
	q.resting.Lock()
	defer q.resting.Unlock()
	seen := q.committedEnds()
	var ends [queuePartitions]int64
	q.await("more records", func(context.Context) error {
		if ends = q.committedEnds(); ends[0] < seen[0]+20 || ends[1] < seen[1]+20 {
			return fmt.Errorf("the ends went from %v to %v", seen, ends)
		}
		return nil
	})
	q.trimmed = ends[0] - 1 // within a batch and a transaction
	var below kadm.Offsets
	below.AddOffset(q.name, 0, q.trimmed, -1)
	q.await("DeleteRecords", func(ctx context.Context) error {
		deleted, err := q.admin.DeleteRecords(ctx, below)
		return errors.Join(err, deleted.Error())
	})
	replaced := place{1, ends[1]}
	for q.mu.Lock(); !q.committed[replaced]; replaced.offset-- {
	}
	q.mu.Unlock()
	q.await("the cleaner", func(ctx context.Context) error {
		cl := q.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{q.name: {1: kgo.NewOffset().At(replaced.offset)}}))
		defer cl.Close()
		if got := cl.PollRecords(ctx, 1).Records(); len(got) == 0 || got[0].Offset == replaced.offset {
			time.Sleep(200 * time.Millisecond) // each attempt costs a login
			return fmt.Errorf("%+v is still there", replaced)
		}
		return nil
	})
}

// ask returns what a broker knows about a partition's queue, and its leader epoch.
func (q *queue) ask(ctx context.Context, of kmsg.Requestor, partition int32) (report *sharereport.Report, epoch int32, err error) {
	asked := kmsg.ListOffsetsRequestTopicPartition{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: -1}
	asked.UnknownTags.Set(sharereport.Tag, []byte(q.name))
	req := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: q.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}}
	resp, err := req.RequestWith(ctx, of)
	if err != nil {
		return nil, 0, err
	}
	p := resp.Topics[0].Partitions[0]
	err = errors.Join(kerr.ErrorForCode(p.ErrorCode), errors.New("the answer has no report"))
	p.UnknownTags.Each(func(tag uint32, b []byte) {
		if tag == sharereport.Tag {
			report, err = sharereport.Parse(b)
		}
	})
	return report, p.LeaderEpoch, err
}

// check waits until the queues have passed all records, and looks for one that they have passed in silence.
func (q *queue) check() {
	q.t.Helper()
	q.finish()
	var notes [queuePartitions]sharereport.Notes
	for p, end := range q.committedEnds() {
		q.await("the end of "+q.name, func(ctx context.Context) error {
			r, _, err := q.ask(ctx, q.cl, int32(p))
			if err != nil || r.Start < end || r.Notes == nil {
				return errors.Join(err, fmt.Errorf("partition %d should pass offset %d: %+v", p, end, r))
			}
			notes[p] = *r.Notes
			return nil
		})
	}
	q.stop()
	lettered, givenUp := q.readLetters(), notes[0].GivenUp+notes[1].GivenUp
	var expired, compacted int64
	for at, replaceable := range q.committed {
		switch {
		case q.accepted[at] || lettered[at]:
		case at.partition == 0 && at.offset < q.trimmed:
			expired++
		case replaceable:
			compacted++
		default:
			q.violation("%+v of %s is neither accepted, given up nor expired", at, q.name)
		}
	}
	if expired > notes[0].Expired || notes[1].Expired > 0 || givenUp == 0 || givenUp > int64(len(lettered)) {
		q.violation("%d records have expired and %d have letters, and the notes say %+v", expired, len(lettered), notes)
	}
	q.t.Logf("checked: %s, queue of %d records, %d confirmed, %d given up, %d expired, %d compacted away",
		q.t.Name(), len(q.committed), len(q.confirmed), givenUp, expired, compacted)
}

func (q *queue) readLetters() map[place]bool {
	lettered, end := map[place]bool{}, int64(0)
	q.await("the end of "+q.letters, func(ctx context.Context) error {
		ends, err := q.admin.ListEndOffsets(ctx, q.letters)
		end = ends[q.letters][0].Offset
		return errors.Join(err, ends.Error())
	})
	cl := q.client(kgo.ConsumeTopics(q.letters))
	defer cl.Close()
	for read := int64(0); read < end; {
		q.await("dead letters", func(ctx context.Context) error {
			for r := range cl.PollFetches(ctx).RecordsAll() {
				number := map[string]int64{}
				for _, h := range r.Headers {
					number[h.Key], _ = strconv.ParseInt(string(h.Value), 10, 64) // some are words
				}
				lettered[place{int32(number[types.DeadLetterPrefix+"partition"]), number[types.DeadLetterPrefix+"offset"]}], read = true, r.Offset+1
			}
			return ctx.Err()
		})
	}
	return lettered
}
