package load

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// SaturateOptions configure Saturate.
type SaturateOptions struct {
	Addr       string
	Login      rig.Login // the zero value means plaintext
	Topic      string
	Partitions int
	Conns      int
	// InFlight is the number of requests in flight on each connection.
	InFlight int
	Batch    Batch
	// PerRequest is the number of partitions that each request has a batch for. 0 means one.
	PerRequest int
	// For is how long to write. Limit ends the run earlier, after that many bytes; 0
	// means no limit.
	For   time.Duration
	Limit int64
	// AtLeast lets the run go on after For, until so many bytes are sent.
	AtLeast int64
	// Lag is shared with Follow, or is nil.
	Lag *Lag
}

// Written is the result of Saturate. Bytes is the size of the acknowledged batches as
// sent, PlainBytes their size before compression.
type Written struct {
	Requests   int64
	Bytes      int64
	PlainBytes int64
	Records    int64
	Took       time.Duration
}

// Saturate keeps InFlight Produce requests in flight on every connection. Each has one
// batch for each of PerRequest partitions, and the partitions take turns. The first error ends the run.
func Saturate(o SaturateOptions) (Written, error) {
	var acked atomic.Int64
	var first atomic.Pointer[error]
	o.PerRequest = min(max(o.PerRequest, 1), o.Partitions)
	limit := int64(1) << 62
	if o.Limit > 0 {
		limit = o.Limit / int64(len(o.Batch.Bytes)*o.PerRequest)
	}
	var issued atomic.Int64
	begin := time.Now()
	deadline := begin.Add(o.For)
	more := func() bool {
		n := issued.Add(1)
		owed := (n-1)*int64(len(o.Batch.Bytes)*o.PerRequest) < o.AtLeast
		return first.Load() == nil && n <= limit && (owed || time.Now().Before(deadline))
	}
	var wg sync.WaitGroup
	for i := range o.Conns {
		wg.Go(func() {
			if err := saturateConn(&o, i, more, &acked); err != nil {
				first.CompareAndSwap(nil, &err)
			}
		})
	}
	wg.Wait()
	n := acked.Load() * int64(o.PerRequest)
	w := Written{
		Requests: acked.Load(), Took: time.Since(begin), Bytes: n * int64(len(o.Batch.Bytes)),
		PlainBytes: n * int64(o.Batch.PlainBytes), Records: n * int64(o.Batch.Records),
	}
	if err := first.Load(); err != nil {
		return w, *err
	}
	return w, nil
}

func saturateConn(o *SaturateOptions, index int, more func() bool, acked *atomic.Int64) error {
	c, err := DialAs(o.Addr, o.Login)
	if err != nil {
		return err
	}
	defer c.Close()
	frames := o.framesOf(index)
	// The reader has taken one slot out of the channel while it waits for that response.
	slots := make(chan struct{}, o.InFlight-1)
	failed := make(chan error, 1)
	go func() { failed <- acknowledge(c, slots, func() { acked.Add(1) }) }()
	for i := 0; more(); i++ {
		o.Lag.send(int64(len(o.Batch.Bytes) * o.PerRequest))
		select {
		case slots <- struct{}{}:
		case err := <-failed:
			return err
		}
		if err := c.Write(frames[i%len(frames)]); err != nil {
			return err
		}
	}
	close(slots)
	return <-failed
}

// framesOf returns the requests that one connection sends in turn. The partitions are split into
// groups of PerRequest, and connections share a group only if there are fewer groups than they.
func (o *SaturateOptions) framesOf(conn int) [][]byte {
	var frames [][]byte
	groups := (o.Partitions + o.PerRequest - 1) / o.PerRequest
	for g := conn % groups; g < groups; g += o.Conns {
		partitions := make([]int32, o.PerRequest)
		for i := range partitions {
			partitions[i] = int32((g*o.PerRequest + i) % o.Partitions)
		}
		frames = append(frames, Frame(produceRequest(o.Topic, partitions, o.Batch.Bytes)))
	}
	return frames
}

// acknowledge reads one response for every slot.
func acknowledge(c *Conn, slots <-chan struct{}, acked func()) error {
	for range slots {
		b, err := c.Read()
		if err != nil {
			return err
		}
		if err := checkProduced(b); err != nil {
			return err
		}
		acked()
	}
	return nil
}
