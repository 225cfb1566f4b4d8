package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

const (
	abandonedTopic      = "abandoned"
	abandonedPartitions = 10
	// clientsOfAWeek is what a job leaves that starts under a new name every five minutes.
	clientsOfAWeek = 7 * 24 * 12
	clientsAtOnce  = 24
)

// abandonedClient has left a group with commits, a transactional id, and a batch of an idempotent producer.
type abandonedClient struct {
	name                 string
	partition            partitionID
	producer, transactor producerIdentity
	record               write
}

// beginAbandoned has a new cluster remember what a used one does.
func (c *cluster) beginAbandoned() {
	testkit.AwaitBrokers(c.t, c.cl, len(c.nodes))
	c.createTopic(abandonedTopic, abandonedPartitions)
	if *used {
		c.abandon(clientsOfAWeek)
	} else {
		c.abandon(clientsAtOnce)
	}
}

func (c *cluster) abandon(count int) {
	c.t.Helper()
	var topic kadm.TopicDetail
	c.await("the id of "+abandonedTopic, func(ctx context.Context) error {
		listed, err := c.admin.ListTopics(ctx, abandonedTopic)
		topic = listed[abandonedTopic]
		return errors.Join(err, topic.Err)
	})
	first := len(c.abandoned)
	for i := first; i < first+count; i++ {
		name := fmt.Sprint("abandoned-", i)
		c.abandoned = append(c.abandoned, &abandonedClient{
			name:       name,
			partition:  partitionID{topic.ID, int32(i % abandonedPartitions)},
			producer:   producerIdentity{id: -1},
			transactor: producerIdentity{transactionalID: &name},
			record:     write{key: name, timeMs: time.Now().UnixMilli()},
		})
	}
	c.awaitEach("new clients to be served", c.abandoned[first:], (*abandonedClient).work)
}

// checkAbandoned requires that the cluster has forgotten nothing of them, since nothing is old enough to expire.
func (c *cluster) checkAbandoned() {
	c.t.Helper()
	c.awaitEach("what abandoned clients have left", c.abandoned, (*abandonedClient).check)
}

// awaitEach repeats try for each client until it has succeeded once.
func (c *cluster) awaitEach(what string, all []*abandonedClient, try func(*abandonedClient, context.Context, *plainClient) error) {
	c.t.Helper()
	var senders []*plainClient
	for range clientsAtOnce {
		senders = append(senders, newPlainClient(c.cl))
	}
	for clients := range slices.Chunk(all, clientsAtOnce) {
		failures := slices.Repeat([]error{errors.New("not tried")}, len(clients))
		c.await(what, func(ctx context.Context) error {
			var tries sync.WaitGroup
			for i, client := range clients {
				if failures[i] != nil {
					tries.Go(func() { failures[i] = try(client, ctx, senders[i]) })
				}
			}
			tries.Wait()
			return errors.Join(failures...)
		})
	}
}

func (a *abandonedClient) work(ctx context.Context, c *plainClient) (err error) {
	if a.producer.id < 0 {
		if err := c.initProducer(ctx, &a.producer); err != nil {
			return err
		}
	}
	if a.record.offset, err = a.send(ctx, c); err != nil {
		return err
	}
	if err := c.initProducer(ctx, &a.transactor); err != nil {
		return err
	}
	var all []int32
	for index := range int32(abandonedPartitions) {
		all = append(all, index)
	}
	return c.commitEach(ctx, a.name, a.partition.topic, all, a.record.offset)
}

func (a *abandonedClient) send(ctx context.Context, c *plainClient) (offset int64, err error) {
	return c.produce(ctx, a.producer, 0, a.partition, []*write{&a.record})
}

func (a *abandonedClient) check(ctx context.Context, c *plainClient) error {
	offset, err := a.send(ctx, c)
	if err != nil || offset != a.record.offset {
		return errors.Join(err, fmt.Errorf("a retry of %s gets offset %d, want %d", a.name, offset, a.record.offset))
	}
	commits, err := c.committed(ctx, a.name)
	if err != nil || len(commits) != abandonedPartitions || commits[a.partition] != offset {
		return c.outcome(errors.Join(err, fmt.Errorf("%s has the commits %v, want %d in each partition", a.name, commits, offset)))
	}
	resp, err := c.toCoordinator(ctx, transactionKey(a.name), &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{a.name}})
	if err != nil {
		return err
	}
	state := resp.(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
	if state.ErrorCode != 0 || state.ProducerID != a.transactor.id {
		return c.outcome(fmt.Errorf("the transactional id is %+v, want producer %d", state, a.transactor.id))
	}
	return nil
}
