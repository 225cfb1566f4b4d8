package load

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// reader fetches partitions of a topic as Kafka's consumer does by default: one request at a time,
// which waits for the first byte, and takes up to 1 MiB of each partition.
type reader struct {
	c     *Conn
	topic string
	next  map[int32]int64
}

// newReader begins at an offset for each partition. The caller closes its connection.
func newReader(addr, topic string, from []int64) (*reader, error) {
	c, err := Dial(addr)
	if err != nil {
		return nil, err
	}
	r := &reader{c: c, topic: topic, next: map[int32]int64{}}
	for partition, offset := range from {
		r.next[int32(partition)] = offset
	}
	return r, nil
}

// fetch raises the offsets in next, and returns the size of the whole batches that came.
func (r *reader) fetch() (bytes int64, err error) {
	resp := kmsg.NewPtrFetchResponse()
	if err := r.c.Do(fetchRequest(r.topic, r.next, 50<<20, 1<<20, 500), resp); err != nil {
		return 0, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return 0, fmt.Errorf("fetch %s-%d at offset %d: error %d", r.topic, p.Partition, r.next[p.Partition], p.ErrorCode)
			}
			after, size := nextOffset(p.RecordBatches, r.next[p.Partition])
			r.next[p.Partition] = after
			bytes += int64(size)
		}
	}
	return bytes, nil
}

// Follow reads a topic from offset 0 until ctx ends, as a group of so many members would. A single
// connection cannot keep up with several that produce. It fails if retention overtakes a member.
func Follow(ctx context.Context, addr, topic string, partitions, members int, lag *Lag) error {
	defer lag.stopped.Store(true)
	g, ctx := errgroup.WithContext(ctx)
	for member := range members {
		g.Go(func() error {
			r, err := newReader(addr, topic, make([]int64, partitions))
			if err != nil {
				return err
			}
			defer r.c.Close()
			maps.DeleteFunc(r.next, func(partition int32, _ int64) bool { return int(partition)%members != member })
			for ctx.Err() == nil {
				sizeBytes, err := r.fetch()
				if err != nil {
					return err
				}
				lag.bytes.Add(-sizeBytes)
			}
			return nil
		})
	}
	return g.Wait()
}

// ReplayOptions configure Replay.
type ReplayOptions struct {
	Addr           string
	Topic          string // with one partition
	BytesPerSecond float64
	// BeforePass is called whenever the reading begins at offset 0.
	BeforePass func() error
}

// Replay reads a partition from its start to its end, again and again, until ctx ends. It reads no
// faster than it is told, and returns how many bytes it got.
func Replay(ctx context.Context, o ReplayOptions) (bytes int64, err error) {
	ends, err := Ends(o.Addr, o.Topic, 1)
	if err != nil {
		return 0, err
	}
	r, err := newReader(o.Addr, o.Topic, ends)
	if err != nil {
		return 0, err
	}
	defer r.c.Close()
	for begin := time.Now(); ctx.Err() == nil; {
		if r.next[0] >= ends[0] {
			r.next[0] = 0
			if err := o.BeforePass(); err != nil {
				return bytes, err
			}
		}
		n, err := r.fetch()
		if err != nil {
			return bytes, err
		}
		bytes += n
		time.Sleep(time.Duration(float64(bytes)/o.BytesPerSecond*float64(time.Second)) - time.Since(begin))
	}
	return bytes, nil
}
