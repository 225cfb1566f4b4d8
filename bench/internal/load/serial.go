package load

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// OneAtATime sends a record of 100 B to one partition after the other, each as soon as the one before is acknowledged.
// It returns how long the acknowledgements took.
func OneAtATime(addr, topic string, partitions int, long time.Duration) (*latency.Histogram, error) {
	c, err := Dial(addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	batch, err := Build(Shape{RecordBytes: 100, BatchBytes: 1, Codec: record.None}, 1)
	if err != nil {
		return nil, err
	}
	frames := make([][]byte, partitions)
	for i := range frames {
		frames[i] = ProduceFrame(topic, int32(i), batch.Bytes)
	}
	waits := &latency.Histogram{}
	for i, begin := 0, time.Now(); time.Since(begin) < long; i++ {
		sent := time.Now()
		if err := c.Write(frames[i%partitions]); err != nil {
			return nil, err
		}
		response, err := c.Read()
		if err != nil {
			return nil, err
		}
		waits.Add(time.Since(sent))
		if err := checkProduced(response); err != nil {
			return nil, err
		}
	}
	return waits, nil
}
