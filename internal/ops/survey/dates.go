package survey

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/client/logread"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/text/moment"
)

// Place stands for the first record at or after an offset. Stable and End are the last
// stable offset and the high watermark of its log.
type Place struct {
	Topic               string
	Partition           int32
	Offset, Stable, End int64
	Log                 line.Log
	// Remote is true if only the bucket has the offset.
	Remote bool
}

// place is a Place without the ends, which move.
type place struct {
	cluster.TopicPartition
	log    line.Log
	offset int64
	// stable is true below the last stable offset, where aborted records are left out.
	stable bool
}

// placeOf returns the place at an offset, and up to where to look for its record.
func placeOf(p Place) (at place, end int64) {
	at = place{cluster.TopicPartition{Topic: p.Topic, Partition: p.Partition}, p.Log, p.Offset, p.Offset < p.Stable}
	if at.stable {
		return at, p.Stable
	}
	return at, p.End
}

// Bounds for reading timestamps.
const (
	maxPlaces   = 20_000  // per survey; other places have no age
	maxKnown    = 100_000 // how many timestamps are remembered
	dateTimeout = 3 * time.Second
	dateBytes   = 64 << 10 // a fetch returns at least one batch, even if it is larger
)

// date is what is known about a place.
type date struct {
	ms boundary.Offset // the timestamp of its record, in Unix milliseconds
	// first is the offset of that record. blank is true if there is none: first is then the end up to which the log was read.
	first int64
	blank bool
	// undated is true if its record has no timestamp.
	undated bool
	// notAfter is true if ms is only a time that the timestamp does not exceed: it comes from the index of a bucket, or
	// from the first record that compaction has left.
	notAfter bool
}

// dateOf dates an offset by the first record at or after it. Offsets that were passed over have been compacted away,
// unless they are few enough to be markers, or there are aborted records.
func dateOf(offset int64, first *kgo.Record, aborted bool) date {
	ms := first.Timestamp.UnixMilli()
	if !moment.Dated(ms) {
		return date{undated: true, first: first.Offset}
	}
	return date{ms: boundary.At(ms), first: first.Offset, notAfter: first.Offset-offset > fewOffsets && !aborted}
}

// failed reports whether the place could not be read.
func (d date) failed() bool { return !d.ms.Present() && !d.blank && !d.undated }

// dates reads the timestamps of records and remembers them. A timestamp never changes while
// the topic and its leader are the same, so a table that is refreshed reads each one only once.
type dates struct {
	from    *cluster.Reader
	most    int
	timeout time.Duration

	mu    sync.Mutex
	known map[place]date
}

// lookup returns the date of a place, unless that must be read again: its log has grown since it was blank, or the
// date is only a bound from the bucket and the record can be read now. The caller holds mu.
func (d *dates) lookup(at Place) (date, bool) {
	p, end := placeOf(at)
	known, ok := d.known[p]
	indexed := known.notAfter && known.first == 0
	return known, ok && (!known.blank || known.first == end) && (!indexed || at.usesIndex(end))
}

// usesIndex reports whether the place is dated by the index of the bucket.
func (p Place) usesIndex(end int64) bool { return p.Remote && end-p.Offset > fewOffsets }

// round has at most one place of each partition, because a fetch can name it only once.
type round struct {
	stable bool
	spans  logread.Spans
	places map[cluster.TopicPartition]place
}

// read returns the dates of places, and looks up the first of those that are not known yet.
// Timestamps that cannot be read in time stay absent.
func (d *dates) read(ctx context.Context, want []Place) map[Place]date {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	var work errgroup.Group
	work.SetLimit(maxAtOnce)
	rounds, remote := d.plan(want)
	work.Go(func() error {
		d.bound(ctx, remote)
		return nil
	})
	for _, r := range rounds {
		work.Go(func() error {
			d.fetch(ctx, r)
			return nil
		})
	}
	_ = work.Wait() // what has failed has no date
	d.mu.Lock()
	defer d.mu.Unlock()
	found := make(map[Place]date, len(want))
	for _, at := range want {
		if known, ok := d.lookup(at); ok {
			found[at] = known
		}
	}
	return found
}

// plan divides the places that are not known into rounds, and those that the index of the bucket can date.
func (d *dates) plan(want []Place) (all []*round, remote []place) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.known) > maxKnown {
		clear(d.known)
	}
	rounds, taken, planned := map[bool][]*round{}, map[place]int{}, map[place]bool{}
	for _, at := range want {
		p, end := placeOf(at)
		if _, known := d.lookup(at); known || planned[p] || len(planned) == d.most {
			continue
		}
		if planned[p] = true; at.usesIndex(end) {
			remote = append(remote, p)
			continue
		}
		log := place{TopicPartition: p.TopicPartition, stable: p.stable}
		if taken[log] == len(rounds[p.stable]) {
			all = append(all, &round{p.stable, logread.Spans{}, map[cluster.TopicPartition]place{}})
			rounds[p.stable] = append(rounds[p.stable], all[len(all)-1])
		}
		r := rounds[p.stable][taken[log]]
		r.spans.Put(p.Topic, p.Partition, logread.Span{First: p.offset, End: end})
		r.places[p.TopicPartition] = p
		taken[log]++
	}
	return all, remote
}

// fewOffsets is how near to the end of its log a place in the bucket is read all the same, once. What is left may be
// nothing but transaction markers and aborted records. An index does not tell, and the group would seem to be stalled.
const fewOffsets = 20

// bound asks the leaders how old some records in the bucket are at least. A request has one place of each partition.
// A leader waits only a moment for an index, so each place has a second try.
func (d *dates) bound(ctx context.Context, places []place) {
	retried := map[place]bool{}
	for len(places) > 0 && ctx.Err() == nil {
		offsets := map[cluster.TopicPartition]int64{}
		var asked, later []place
		for _, p := range places {
			if _, taken := offsets[p.TopicPartition]; taken {
				later = append(later, p)
				continue
			}
			offsets[p.TopicPartition] = p.offset
			asked = append(asked, p)
		}
		times := d.from.NotAfter(ctx, offsets)
		d.mu.Lock()
		for _, p := range asked {
			if ms, told := times[p.TopicPartition]; told && moment.Dated(ms) {
				d.known[p] = date{ms: boundary.At(ms), notAfter: true}
			} else if !retried[p] {
				retried[p] = true
				later = append(later, p)
			}
		}
		d.mu.Unlock()
		places = later
	}
}

// fetch reads the first record of each span.
func (d *dates) fetch(ctx context.Context, r *round) {
	open := map[cluster.TopicPartition]logread.Span{}
	for topic, partitions := range r.spans {
		for number, span := range partitions {
			open[cluster.TopicPartition{Topic: topic, Partition: number}] = span
		}
	}
	isolation := kgo.ReadUncommitted()
	if r.stable {
		isolation = kgo.ReadCommitted()
	}
	log := logread.New(d.from, r.spans, isolation)
	log.Bytes = dateBytes
	found, aborted := map[place]date{}, map[cluster.TopicPartition]bool{}
	log.Aborted = func(r *kgo.Record) { aborted[cluster.TopicPartition{Topic: r.Topic, Partition: r.Partition}] = true }
	for len(log.Left) > 0 {
		records, err := log.Next(ctx)
		for _, record := range records {
			at := cluster.TopicPartition{Topic: record.Topic, Partition: record.Partition}
			if span, ok := open[at]; ok {
				found[r.places[at]] = dateOf(span.First, record, aborted[at])
				delete(open, at)
				log.Left.Drop(at.Topic, at.Partition)
			}
		}
		var one *logread.PartitionError
		if errors.As(err, &one) {
			delete(open, cluster.TopicPartition{Topic: one.Topic, Partition: one.Partition})
		} else if err != nil {
			break
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.Copy(d.known, found)
	for at, span := range open {
		if _, unread := log.Left[at.Topic][at.Partition]; !unread {
			d.known[r.places[at]] = date{blank: true, first: span.End}
		}
	}
}
