package frameworks

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// feed writes the numbers from 0 on: a backlog at once, then 100 a second. stop returns how many
// they were.
func (c *cluster) feed(backlog int, write func(number string)) (stop func() int) {
	next := 0
	more := func(n int) {
		for range n {
			write(strconv.Itoa(next))
			next++
		}
	}
	more(backlog)
	ctx, cancel := context.WithCancel(c.t.Context())
	var feeding sync.WaitGroup
	feeding.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			more(20)
		}
	})
	c.t.Cleanup(feeding.Wait)
	return func() int {
		cancel()
		feeding.Wait()
		return next
	}
}

// feedTopic feeds the topic "numbers". The producer never gives a record up.
func (c *cluster) feedTopic(backlog int) (stop func() int) {
	c.CreateTopic("numbers", 3)
	cl := c.client(kgo.DefaultProduceTopic("numbers"), kgo.UnknownTopicRetries(-1))
	ctx := c.t.Context()
	return c.feed(backlog, func(number string) {
		cl.Produce(ctx, kgo.KeyStringRecord(number, number), func(_ *kgo.Record, err error) {
			if err != nil && ctx.Err() == nil {
				c.t.Errorf("write number %s: %v", number, err)
			}
		})
	})
}

// tally says how often each number has come out.
type tally map[string]int

// hasAll returns an error unless the tally has the numbers below n, and nothing else.
func (seen tally) hasAll(n int) error {
	for i := range n {
		if seen[strconv.Itoa(i)] == 0 {
			return fmt.Errorf("%d of %d numbers are there, the first that is missing is %d", len(seen), n, i)
		}
	}
	if len(seen) > n {
		return fmt.Errorf("%d different numbers came out, and only %d went in", len(seen), n)
	}
	return nil
}

// output reads a topic with read_committed, and fails the test when a number comes twice.
type output struct {
	*cluster
	topic           string
	cl              *kgo.Client
	seen            tally
	next            map[int32]int64
	commits, aborts int // markers
}

// output creates a topic and reads it.
func (c *cluster) output(topic string) *output {
	c.CreateTopic(topic, 3)
	return c.read(topic)
}

func (c *cluster) read(topic string) *output {
	return &output{cluster: c, topic: topic, seen: tally{}, next: map[int32]int64{}, cl: c.client(
		kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(time.Second))}
}

func (o *output) poll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	fetches := o.cl.PollFetches(ctx)
	if err := fetches.Err(); err != nil && ctx.Err() == nil {
		o.t.Logf("read %s: %v", o.topic, err)
	}
	for r := range fetches.RecordsAll() {
		o.next[r.Partition] = r.Offset + 1
		switch {
		case !r.Attrs.IsControl():
			if o.seen[string(r.Value)]++; o.seen[string(r.Value)] > 1 {
				o.t.Fatalf("%s-%d has number %s again at offset %d, from producer %d in epoch %d",
					o.topic, r.Partition, r.Value, r.Offset, r.ProducerID, r.ProducerEpoch)
			}
		case r.Key[3] == 1:
			o.commits++
		default:
			o.aborts++
		}
	}
}

func (o *output) readTo(ends kadm.ListedOffsets) {
	o.t.Helper()
	o.await("the end of "+o.topic, func(ctx context.Context) error {
		for p, end := range ends[o.topic] {
			if o.next[p] < end.Offset {
				o.poll(ctx)
				return fmt.Errorf("partition %d is read up to %d of %d", p, o.next[p], end.Offset)
			}
		}
		return nil
	})
}

// awaitProgress waits until a record is committed that was written after the call.
func (o *output) awaitProgress() {
	o.t.Helper()
	var ends kadm.ListedOffsets
	o.await("the offsets of "+o.topic, func(ctx context.Context) (err error) {
		if ends, err = o.admin.ListEndOffsets(ctx, o.topic); err != nil {
			return err
		}
		return ends.Error()
	})
	o.readTo(ends)
	before := len(o.seen)
	o.await("progress in "+o.topic, func(ctx context.Context) error {
		if o.poll(ctx); len(o.seen) == before {
			return fmt.Errorf("it stays at %d numbers", before)
		}
		return nil
	})
}

func (o *output) awaitAll(n int) {
	o.t.Helper()
	o.await("all numbers in "+o.topic, func(ctx context.Context) error {
		o.poll(ctx)
		return o.seen.hasAll(n)
	})
}

// check reads the whole topic again once the programs have stopped. So it also finds a duplicate
// at the very end, and records that were visible and have been lost since.
func (o *output) check(n int) (summary string) {
	o.t.Helper()
	again := o.read(o.topic)
	again.readTo(o.awaitNoOpenTransaction())
	if err := again.seen.hasAll(n); err != nil {
		o.t.Fatalf("%s: %v", o.topic, err)
	}
	if again.commits == 0 {
		o.t.Fatalf("%s was not written in transactions", o.topic)
	}
	return fmt.Sprintf("%s has each of %d numbers once (%d commit and %d abort markers)", o.topic, n, again.commits, again.aborts)
}
