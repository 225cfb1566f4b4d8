package survey

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// Answer tells what holds up one partition of a group.
type Answer struct {
	Line line.Line `json:"line"`
	// Blocking is the record that holds up the partition, nil if there is none.
	Blocking *Blocking `json:"blocking,omitempty"`
	// Moves tells for every word of the verdict what to do about it.
	Moves []string `json:"moves"`
}

// Blocking is the record that holds up a partition.
type Blocking struct {
	Offset int64 `json:"offset"`
	// What tells which offset this is; see line.Line.Blocking.
	What string `json:"what"`
	// Key is null if the record has no key or could not be read. In the second case Note
	// contains the reason.
	Key         *string `json:"key"`
	TimestampMs *int64  `json:"timestamp_ms"`
	AgeMs       *int64  `json:"age_ms"`
	Note        string  `json:"note,omitempty"`
}

// NoLineError means that a group has nothing to do with a partition.
type NoLineError struct {
	Group     string
	Topic     string
	Partition int32
	Have      []string // some partitions that the group has, as TOPIC/PARTITION
}

// Error implements error.
func (e *NoLineError) Error() string {
	if len(e.Have) == 0 {
		return fmt.Sprintf("group %s has no commits and no members", e.Group)
	}
	return fmt.Sprintf("group %s has no line for %s/%d; it has %s", e.Group, e.Topic, e.Partition, strings.Join(e.Have, ", "))
}

// Why reads a group and explains one of its partitions. The error is a *NoLineError if
// the group does not have it.
func (s *Surveyor) Why(ctx context.Context, group, topic string, partition int32, o line.Options) (Answer, error) {
	g, err := s.Read(ctx, group)
	if err != nil {
		return Answer{}, err
	}
	i, err := g.find(topic, partition)
	if err != nil {
		return Answer{}, err
	}
	g.Readings = g.Readings[i : i+1]
	l := s.Judge(ctx, &g, o)[0]
	answer := Answer{Line: l, Moves: l.Moves()}
	if at, what := l.Blocking(); at.Present() {
		offset, _ := at.Get()
		answer.Blocking = &Blocking{Offset: offset, What: what}
		s.readBlocking(ctx, answer.Blocking, &l, g.At.UnixMilli())
	}
	return answer, nil
}

// maxNamed bounds the partitions that a NoLineError names.
const maxNamed = 8

// find returns the index of the reading for a partition.
func (g *Group) find(topic string, partition int32) (int, error) {
	none := &NoLineError{Group: g.Name, Topic: topic, Partition: partition}
	for i, r := range g.Readings {
		if r.Topic == topic && r.Partition == partition {
			return i, nil
		}
		if len(none.Have) < maxNamed {
			none.Have = append(none.Have, fmt.Sprintf("%s/%d", r.Topic, r.Partition))
		}
	}
	return 0, none
}

// readBlocking reads the key and the timestamp of the record.
func (s *Surveyor) readBlocking(ctx context.Context, b *Blocking, l *line.Line, nowMs int64) {
	r, err := Record(ctx, s.cl, l.Topic, l.Partition, b.Offset)
	if err != nil {
		b.Note = "the record was not read: " + err.Error()
		if errors.Is(err, ErrNoRecord) {
			b.Note = "there is no record at this offset or after it"
		}
		return
	}
	ms := r.Timestamp.UnixMilli()
	age := nowMs - ms
	b.TimestampMs, b.AgeMs = &ms, &age
	if r.Offset != b.Offset {
		b.Note = fmt.Sprintf("the log has no record at %d; the next one is at %d", b.Offset, r.Offset)
		b.Offset = r.Offset
	}
	if r.Key != nil {
		key := strconv.QuoteToGraphic(string(r.Key[:min(len(r.Key), 200)]))
		b.Key = &key
	}
}
