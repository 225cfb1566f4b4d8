package load

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// DrainOptions configure Drain.
type DrainOptions struct {
	Addr       string
	Topic      string
	Partitions int
	Conns      int
	// PartitionBytes is the limit for each partition, MaxBytes that for a request.
	// Kafka's consumer uses 1 MiB and 50 MiB.
	PartitionBytes, MaxBytes int32
	// For is how long to read. At the end of its partitions, a connection starts again. 0
	// means to read everything once.
	For time.Duration
	// Once ends a connection at the end of its partitions, also before For has passed.
	Once bool
	// Ends are the log end offsets of the partitions.
	Ends []int64
	// Login is for the connections; the zero value means plaintext.
	Login rig.Login
}

// Read is the result of Drain.
type Read struct {
	Bytes    int64
	Requests int64
	Took     time.Duration
}

// Drain fetches partitions from the beginning, with full responses. Each connection has
// its share of the partitions and one request in flight.
func Drain(o DrainOptions) (Read, error) {
	var total, requests atomic.Int64
	errs := make(chan error, o.Conns)
	begin := time.Now()
	var wg sync.WaitGroup
	for i := range o.Conns {
		wg.Go(func() {
			n, err := drainConn(&o, i, begin.Add(o.For), &requests)
			total.Add(n)
			errs <- err
		})
	}
	wg.Wait()
	took := time.Since(begin)
	close(errs)
	for err := range errs {
		if err != nil {
			return Read{}, err
		}
	}
	return Read{Bytes: total.Load(), Requests: requests.Load(), Took: took}, nil
}

func drainConn(o *DrainOptions, index int, deadline time.Time, requests *atomic.Int64) (int64, error) {
	c, err := DialAs(o.Addr, o.Login)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	total, next := int64(0), map[int32]int64{}
	for {
		if len(next) == 0 {
			for p := index; p < o.Partitions; p += o.Conns {
				if o.Ends[p] > 0 {
					next[int32(p)] = 0
				}
			}
		}
		n, err := fetchOnce(c, o, next)
		total += n
		requests.Add(1)
		if err != nil || n == 0 {
			return total, err
		}
		if o.For > 0 && time.Now().After(deadline) || (o.Once || o.For == 0) && len(next) == 0 {
			return total, nil
		}
	}
}

// fetchOnce fetches every partition in next and raises their offsets. It removes a
// partition that is at its end.
func fetchOnce(c *Conn, o *DrainOptions, next map[int32]int64) (int64, error) {
	resp := kmsg.NewPtrFetchResponse()
	req := fetchRequest(o.Topic, next, o.MaxBytes, o.PartitionBytes, 500)
	if err := c.Do(req, resp); err != nil {
		return 0, err
	}
	total := int64(0)
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			if p.ErrorCode != 0 {
				return total, fmt.Errorf("fetch %s-%d: error %d", o.Topic, p.Partition, p.ErrorCode)
			}
			after, size := nextOffset(p.RecordBatches, next[p.Partition])
			total += int64(size)
			next[p.Partition] = after
			if after >= o.Ends[p.Partition] {
				delete(next, p.Partition)
			}
		}
	}
	return total, nil
}
