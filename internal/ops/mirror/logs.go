package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/logread"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/mirror/compare"
)

// fetchBytes is how much of a partition one fetch asks for.
const fetchBytes = 4 << 20

var errLogShrank = errors.New("the log was truncated while it was being read")

// logReader reads the batches of a partition for package compare. Below the last stable offset it asks with
// read_committed, because the answer then has all batches and also tells which are aborted.
type logReader struct {
	ctx     context.Context //nolint:containedctx // compare.Log has no I/O in its signatures
	from    *cluster.Reader
	at      cluster.TopicPartition
	timeout time.Duration
	// where begins the text of each error, and passed is told of the offsets that each fetch has brought.
	where  string
	passed func(offsets int64)

	next, stable, end int64
	reader            *logread.Reader
	batches           []compare.Batch
	start             int64
	err               error // comes after the batches
}

// Next implements compare.Log.
func (l *logReader) Next() (compare.Batch, error) {
	for moved := time.Now(); len(l.batches) == 0 && l.err == nil; {
		if l.next >= l.end {
			return compare.Batch{}, io.EOF
		}
		before := l.next
		l.fetch()
		l.passed(min(l.next, l.end) - before)
		if l.next > before {
			moved = time.Now()
		} else if l.err == nil && time.Since(moved) > 2*l.timeout {
			l.err = errLogShrank
		}
	}
	if len(l.batches) == 0 {
		return compare.Batch{}, fmt.Errorf("%s%w", l.where, l.err)
	}
	b := l.batches[0]
	l.batches = l.batches[1:]
	return b, nil
}

// Start implements compare.Log.
func (l *logReader) Start() int64 { return l.start }

func (l *logReader) fetch() {
	span := logread.Span{First: l.next, End: l.end}
	isolation := kgo.ReadUncommitted()
	if l.next < l.stable {
		span.End = min(l.stable, l.end)
		isolation = kgo.ReadCommitted()
	}
	if l.reader == nil {
		l.reader = logread.New(l.from, logread.Spans{l.at.Topic: {l.at.Partition: span}}, isolation)
		l.reader.Bytes = fetchBytes
		l.reader.Patience = l.timeout
		l.reader.Raw = l.take
	}
	_, l.err = l.reader.Next(l.ctx)
	l.start = max(l.start, l.reader.Removed[l.at.Topic][l.at.Partition].End)
	if left, more := l.reader.Left[l.at.Topic][l.at.Partition]; more {
		l.next = left.First
	} else if l.err == nil {
		l.next = max(l.next, span.End)
		l.reader = nil
	}
}

func (l *logReader) take(answer *kmsg.FetchResponseTopicPartition, first int64) (int64, error) {
	batches, next, err := compare.Split(answer, first)
	for _, b := range batches {
		if b.BaseOffset() < l.end {
			l.batches = append(l.batches, b)
			l.next = b.NextOffset()
		}
	}
	if next >= l.end {
		return next, nil
	}
	return next, err
}
