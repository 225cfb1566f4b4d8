package load

import (
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// PacedOptions configure Paced: single messages at a fixed rate, spread over partitions.
type PacedOptions struct {
	Addr        string
	Login       rig.Login // the zero value means plaintext
	Topic       string
	Partitions  int // 0 to Partitions-1, in turn
	RecordBytes int
	PerSecond   int
	For         time.Duration
	InFlight    int
	// Until is asked before each message, and may end the load before For has passed.
	Until func() bool
}

// Paced sends each message in a request of its own when it is due. It returns how long
// the acknowledgements took from that time on.
func Paced(o PacedOptions) (*latency.Histogram, error) {
	c, err := DialAs(o.Addr, o.Login)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer exactTimer()()
	batch, err := Build(Shape{RecordBytes: o.RecordBytes, BatchBytes: 1, Codec: record.None}, 1)
	if err != nil {
		return nil, err
	}
	frames := make([][]byte, o.Partitions)
	for i := range frames {
		frames[i] = ProduceFrame(o.Topic, int32(i), batch.Bytes)
	}
	total := int(o.For.Seconds() * float64(o.PerSecond))
	gap := time.Second / time.Duration(o.PerSecond)
	begin := time.Now().Add(10 * time.Millisecond)
	slots, failed := make(chan struct{}, o.InFlight-1), make(chan error, 1)
	h := &latency.Histogram{}
	var acked atomic.Int64
	go func() {
		for range slots {
			b, err := c.Read()
			if err == nil {
				err = checkProduced(b)
			}
			if err != nil {
				failed <- err
				return
			}
			i := acked.Add(1) - 1
			h.Add(time.Since(begin.Add(time.Duration(i) * gap)))
		}
		failed <- nil
	}()
	for i := 0; i < total && (o.Until == nil || !o.Until()); i++ {
		pause(time.Until(begin.Add(time.Duration(i) * gap)))
		select {
		case slots <- struct{}{}:
		case err := <-failed:
			return nil, err
		}
		if err := c.Write(frames[i%len(frames)]); err != nil {
			return nil, err
		}
	}
	close(slots)
	return h, <-failed
}
