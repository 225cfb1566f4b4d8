package replay

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/logread"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

const (
	// markBytes is how much of a partition one fetch reads. One record is enough.
	markBytes = 64 << 10
	// markPatience is how long a partition may be without a leader that answers.
	markPatience = 3 * time.Second
)

// Marks has a mark for some partitions.
type Marks map[cluster.TopicPartition]boundary.Mark

// ReadMarks returns the mark of the first record of each span. A span without records has
// none. It uses the spans up.
func ReadMarks(ctx context.Context, r *cluster.Reader, spans logread.Spans) cover.Reading[Marks] {
	marks := Marks{}
	var gaps cover.Gaps
	log := logread.New(r, spans, kgo.ReadUncommitted())
	log.Bytes, log.Patience = markBytes, markPatience
	for len(log.Left) > 0 {
		records, err := log.Next(ctx)
		for _, record := range records {
			at := cluster.TopicPartition{Topic: record.Topic, Partition: record.Partition}
			if _, have := marks[at]; !have {
				marks[at] = markOf(record)
				log.Left.Drop(at.Topic, at.Partition)
			}
		}
		if one, ok := errors.AsType[*logread.PartitionError](err); ok {
			gaps = append(gaps, cluster.GapOf(fmt.Sprintf("a record of %s/%d", one.Topic, one.Partition), one.Err))
		} else if err != nil && len(log.Left) > 0 {
			return cover.Of(marks, append(gaps, cluster.GapOf("records of "+slices.Min(slices.Collect(maps.Keys(log.Left))), err))...)
		}
	}
	return cover.Of(marks, gaps...)
}

func markOf(r *kgo.Record) boundary.Mark {
	return boundary.Mark{Offset: r.Offset, TimeMs: r.Timestamp.UnixMilli(), ProducerID: r.ProducerID, SizeBytes: len(r.Key) + len(r.Value)}
}

// marksBefore returns a record shortly before the end of each span. Markers and compaction
// leave offsets without a record, so it goes back in growing steps.
func marksBefore(ctx context.Context, r *cluster.Reader, topic string, spans map[int32]logread.Span) cover.Reading[Marks] {
	found := Marks{}
	for back := int64(1); len(spans) > 0; back *= 4 {
		ask := logread.Spans{}
		for partition, span := range spans {
			ask.Put(topic, partition, logread.Span{First: max(span.First, span.End-back), End: span.End})
		}
		marks, gaps := cover.Seen(ReadMarks(ctx, r, ask))
		if maps.Copy(found, marks); len(gaps) > 0 {
			return cover.Of(found, gaps...)
		}
		maps.DeleteFunc(spans, func(partition int32, span logread.Span) bool {
			_, have := found[cluster.TopicPartition{Topic: topic, Partition: partition}]
			return have || span.End-back <= span.First
		})
	}
	return cover.Of(found)
}
