package survey

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/client/logread"
)

// ErrNoRecord means that there is no record at or after an offset.
var ErrNoRecord = errors.New("there is no record to read there")

// Record reads the first record at or after an offset. In a compacted log there may be
// none at the offset itself.
func Record(ctx context.Context, cl logread.Client, topic string, partition int32, offset int64) (*kgo.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, dateTimeout)
	defer cancel()
	logs, err := logbounds.Read(ctx, cl, topic)
	if err != nil {
		return nil, err
	}
	end, err := logs.Find(logs.HighWatermark, topic, partition)
	if err != nil {
		return nil, err
	}
	spans := logread.Spans{}
	spans.Put(topic, partition, logread.Span{First: offset, End: end.Offset})
	log := logread.New(cl, spans, kgo.ReadUncommitted())
	log.Bytes = dateBytes
	for len(log.Left) > 0 {
		records, err := log.Next(ctx)
		if len(records) > 0 {
			return records[0], nil
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, ErrNoRecord
}
