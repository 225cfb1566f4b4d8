package source

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/client/logread"
)

// Row is an entry of a source. It means that the records from Offset to Last are closed
// or, if Effect is set, that all records below Effect are.
type Row struct {
	Topic     string
	Partition int32
	Offset    int64
	Last      int64
	Effect    *int64
	// Outcome is the result of the record; see closed.
	Outcome string
}

// closed reports whether a record with this outcome is closed. A source without outcomes
// lists only finished records.
func closed(outcome string) bool {
	switch strings.ToLower(outcome) {
	case "", "done", "applied", "duplicate", "quarantined":
		return true
	}
	return false
}

// request is what a loader is asked for.
type request struct {
	group string
	want  []kadm.Offset // the group's commits
	// from contains the known watermarks. Rows below them are not needed.
	from watermarks
}

// loader calls add for every row of a source that matches the request.
type loader func(ctx context.Context, r request, add func(Row) error) error

// Effects combines one or more places in which effects are stored.
type Effects struct {
	cl    *kgo.Client
	loads []loader
	// memory is nil if a user may change the source: a file, or a table that is read by
	// the user's query.
	memory *memory
}

// EffectsOptions of OpenEffects.
type EffectsOptions struct {
	// Client is used to read the log.
	Client *kgo.Client
	// Query is the SQL query for databases. It must return the columns topic, partition
	// and offset, or topic, partition and effect. $1 is the group. By default the inbox
	// of package consumer/effect is read, with the group as scope.
	Query string
}

// OpenEffects creates a source from specs of the form "file:PATH", "topic:NAME", "sqlite:PATH"
// or "postgres://...". A path without a scheme is a file.
func OpenEffects(specs []string, o EffectsOptions) (*Effects, error) {
	s := &Effects{cl: o.Client, memory: &memory{groups: map[string]watermarks{}}}
	database := func(driver, dsn string) loader {
		if o.Query == "" {
			return (&inbox{driver: driver, dsn: dsn, newest: map[string]int64{}}).load
		}
		s.memory = nil
		return fromSQL(driver, dsn, o.Query)
	}
	file := func(path string) loader {
		s.memory = nil
		return fromFile(path)
	}
	for _, spec := range specs {
		at, err := Locate(spec)
		if err != nil {
			return nil, err
		}
		switch at.Kind {
		case File:
			s.loads = append(s.loads, file(at.Name))
		case Topic:
			s.loads = append(s.loads, fromTopic(at.Name, o.Client))
		case Database:
			s.loads = append(s.loads, database(at.Driver, at.Name))
		}
	}
	return s, nil
}

// partitionState is the content of the source for one partition.
type partitionState struct {
	set  runs
	mark int64 // everything below is closed, -1 if the source has no Effect row
	low  int64 // lowest offset in the source, -1 if there is none
}

func (p *partitionState) add(r Row) error {
	if r.Effect != nil {
		p.mark = max(p.mark, *r.Effect)
		return nil
	}
	if r.Offset < 0 {
		return fmt.Errorf("offset %d is negative", r.Offset)
	}
	if p.low < 0 || r.Offset < p.low {
		p.low = r.Offset
	}
	return p.set.add(r.Offset, max(r.Offset, r.Last))
}

// next returns the first offset at or above from that no row closes.
func (p *partitionState) next(from int64) int64 { return p.set.after(max(from, p.mark)) }

// Watermarks returns the first record without an effect for each partition in want.
// Partitions that do not occur in the source are left out. If the watermark could not be
// found, the entry has an error.
//
// The search starts at the committed offset or at the lowest offset in the source,
// whichever is lower. Earlier records are assumed to have been processed before the
// source existed.
func (s *Effects) Watermarks(ctx context.Context, group string, want []kadm.Offset) (kadm.ListedOffsets, error) {
	if s.memory == nil {
		return s.search(ctx, request{group: group, want: want})
	}
	from := s.memory.of(group)
	found, err := s.search(ctx, request{group, want, from})
	if from != nil && (err != nil || ahead(want, found)) {
		found, err = s.search(ctx, request{group: group, want: want}) // check the whole source before reporting a problem
	}
	s.memory.keep(group, found)
	return found, err
}

// ahead reports whether a committed record has no effect.
func ahead(want []kadm.Offset, found kadm.ListedOffsets) bool {
	return slices.ContainsFunc(want, func(o kadm.Offset) bool {
		at, ok := found.Lookup(o.Topic, o.Partition)
		return ok && at.Err == nil && o.At > at.Offset
	})
}

func (s *Effects) search(ctx context.Context, r request) (kadm.ListedOffsets, error) {
	known := map[string]map[int32]*partitionState{}
	for topic, partitions := range r.from {
		for partition, at := range partitions {
			if err := addRow(known, Row{Topic: topic, Partition: partition, Effect: &at}); err != nil {
				return nil, err
			}
		}
	}
	for _, load := range s.loads {
		if err := load(ctx, r, func(r Row) error { return addRow(known, r) }); err != nil {
			return nil, err
		}
	}
	want := slices.DeleteFunc(slices.Clone(r.want), func(o kadm.Offset) bool { return known[o.Topic][o.Partition] == nil })
	if len(want) == 0 {
		return nil, nil
	}
	logs, err := s.logs(ctx, want)
	if err != nil {
		return nil, err
	}
	w := walker{known: known, spans: logread.Spans{}, marks: marks{}}
	for _, o := range want {
		p := known[o.Topic][o.Partition]
		from := p.low
		if o.At >= 0 && (from < 0 || o.At < from) {
			from = o.At
		}
		if p.mark >= 0 { // the source says so, even if the commit is higher
			from = p.mark
		}
		at := p.next(max(from, 0))
		end, err := logs.Find(logs.LastStable, o.Topic, o.Partition)
		switch {
		case err != nil: // we cannot check whether a missing offset is a record
			w.marks.fail(o.Topic, o.Partition, err)
		case r.from[o.Topic][o.Partition] > end.Offset:
			return nil, errSetBack
		case at >= end.Offset:
			w.marks.put(o.Topic, o.Partition, at)
		default:
			w.spans.Put(o.Topic, o.Partition, logread.Span{First: at, End: end.Offset})
		}
	}
	w.run(ctx, s.cl)
	return kadm.ListedOffsets(w.marks), nil
}

// marks are the watermarks that were found, and the errors of the others.
type marks kadm.ListedOffsets

func (m marks) set(o kadm.ListedOffset) {
	if m[o.Topic] == nil {
		m[o.Topic] = map[int32]kadm.ListedOffset{}
	}
	m[o.Topic][o.Partition] = o
}

func (m marks) put(topic string, partition int32, at int64) {
	m.set(kadm.ListedOffset{Topic: topic, Partition: partition, Offset: at})
}

func (m marks) fail(topic string, partition int32, err error) {
	m.set(kadm.ListedOffset{Topic: topic, Partition: partition, Offset: -1, Err: err})
}

func addRow(known map[string]map[int32]*partitionState, r Row) error {
	if !closed(r.Outcome) {
		return nil
	}
	if known[r.Topic] == nil {
		known[r.Topic] = map[int32]*partitionState{}
	}
	p := known[r.Topic][r.Partition]
	if p == nil {
		p = &partitionState{mark: -1, low: -1}
		known[r.Topic][r.Partition] = p
	}
	if err := p.add(r); err != nil {
		return fmt.Errorf("%s/%d: %w", r.Topic, r.Partition, err)
	}
	return nil
}

func (s *Effects) logs(ctx context.Context, want []kadm.Offset) (*logbounds.Bounds, error) {
	var topics []string
	for _, o := range want {
		if !slices.Contains(topics, o.Topic) {
			topics = append(topics, o.Topic)
		}
	}
	return logbounds.Read(ctx, s.cl, topics...)
}

// Bounds of one search through the log.
const (
	walkTimeout = 15 * time.Second
	walkRecords = 2_000_000
)

var errWalk = errors.New("the log was not read to its first record without an effect within the bounds")

// walker reads the log of each partition from the first offset that the source does not
// cover. It stops at the first record without an effect or at the log end.
type walker struct {
	known map[string]map[int32]*partitionState
	spans logread.Spans
	marks marks
}

func (w *walker) run(ctx context.Context, cl *kgo.Client) {
	ctx, cancel := context.WithTimeout(ctx, walkTimeout)
	defer cancel()
	log := logread.New(cl, w.spans, kgo.ReadCommitted())
	for records := 0; len(log.Left) > 0; {
		before := map[string]map[int32]logread.Span{}
		for topic, partitions := range log.Left {
			before[topic] = maps.Clone(partitions)
		}
		got, err := log.Next(ctx)
		records += len(got)
		for _, r := range got {
			if _, open := before[r.Topic][r.Partition]; open && r.Offset >= w.known[r.Topic][r.Partition].next(r.Offset) {
				w.marks.put(r.Topic, r.Partition, r.Offset)
				delete(before[r.Topic], r.Partition)
				log.Left.Drop(r.Topic, r.Partition)
			}
		}
		var lost *logread.PartitionError
		switch {
		case errors.As(err, &lost):
			w.marks.fail(lost.Topic, lost.Partition, lost.Err)
			delete(before[lost.Topic], lost.Partition)
		case err != nil:
			w.stop(log.Left, fmt.Errorf("%w: %w", errWalk, err))
			return
		case records > walkRecords:
			w.stop(log.Left, errWalk)
			return
		}
		w.skip(before, log.Left)
	}
}

// skip moves each undecided partition past the offsets that the source covers. If that
// reaches the end, the watermark is found. open contains the undecided partitions.
func (w *walker) skip(open map[string]map[int32]logread.Span, left logread.Spans) {
	for topic, partitions := range open {
		for partition, span := range partitions {
			at := span.End
			if on, ok := left[topic][partition]; ok {
				at = on.First
			}
			at = w.known[topic][partition].next(at)
			left.Drop(topic, partition)
			if at >= span.End {
				w.marks.put(topic, partition, at)
				continue
			}
			left.Put(topic, partition, logread.Span{First: at, End: span.End})
		}
	}
}

// stop sets an error for every undecided partition.
func (w *walker) stop(left logread.Spans, err error) {
	for topic, partitions := range left {
		for partition := range partitions {
			w.marks.fail(topic, partition, err)
		}
	}
}
