package survey

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/logread"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
)

// place stands for the first record at or after an offset.
type place struct {
	topic     string
	partition int32
	offset    int64
	// stable is true below the last stable offset, where aborted records are left out.
	stable bool
}

// placeOf returns the place at an offset, and up to where to look for its record.
func placeOf(p Place) (at place, end int64) {
	if p.Offset < p.Stable {
		return place{p.Topic, p.Partition, p.Offset, true}, p.Stable
	}
	return place{p.Topic, p.Partition, p.Offset, false}, p.End
}

// Bounds for reading timestamps.
const (
	maxPlaces   = 512    // per survey; other places have no age
	maxKnown    = 20_000 // how many timestamps are remembered
	dateTimeout = 3 * time.Second
	dateBytes   = 64 << 10 // a fetch returns at least one batch, even if it is larger
)

// dates reads the timestamps of records and remembers them. A timestamp never changes, so
// a table that is refreshed reads each one only once.
type dates struct {
	cl *kgo.Client

	mu    sync.Mutex
	known map[place]int64 // Unix ms
	blank map[place]int64 // the offset up to which a place has no record
}

func newDates(cl *kgo.Client) *dates {
	return &dates{cl: cl, known: map[place]int64{}, blank: map[place]int64{}}
}

// onlyMarkers reports whether the log was read from a place to the last stable offset, and
// had no record.
func (d *dates) onlyMarkers(at Place) bool {
	p, end := placeOf(at)
	d.mu.Lock()
	defer d.mu.Unlock()
	return p.stable && d.blank[p] == end
}

func (d *dates) at(at Place) boundary.Offset {
	p, _ := placeOf(at)
	d.mu.Lock()
	defer d.mu.Unlock()
	if ms, ok := d.known[p]; ok {
		return boundary.At(ms)
	}
	return boundary.Offset{}
}

// read looks up the places that are not known yet. Timestamps that cannot be read in time
// stay absent.
func (d *dates) read(ctx context.Context, want []Place) {
	missing := map[place]int64{}
	d.mu.Lock()
	if len(d.known)+len(d.blank) > maxKnown {
		clear(d.known)
		clear(d.blank)
	}
	for _, at := range want {
		p, end := placeOf(at)
		if _, ok := d.known[p]; !ok && d.blank[p] != end {
			missing[p] = end
		}
	}
	d.mu.Unlock()
	// The order of a map is random, so every place gets its turn in some survey.
	maps.DeleteFunc(missing, func(place, int64) bool { return len(missing) > maxPlaces })
	ctx, cancel := context.WithTimeout(ctx, dateTimeout)
	defer cancel()
	for len(missing) > 0 && ctx.Err() == nil {
		d.fetch(ctx, missing, kgo.ReadUncommitted())
		d.fetch(ctx, missing, kgo.ReadCommitted())
	}
}

// fetch takes one place of each partition out of missing, and reads its first record.
func (d *dates) fetch(ctx context.Context, missing map[place]int64, isolation kgo.IsolationLevel) {
	places, ends, spans := map[partition]place{}, map[place]int64{}, logread.Spans{}
	for p, end := range missing {
		key := partition{topic: p.topic, number: p.partition}
		if _, taken := places[key]; !taken && p.stable == (isolation == kgo.ReadCommitted()) {
			places[key], ends[p] = p, end
			spans.Put(p.topic, p.partition, logread.Span{First: p.offset, End: end})
			delete(missing, p)
		}
	}
	log := logread.New(d.cl, spans, isolation)
	log.Bytes = dateBytes
	found := map[place]int64{}
	for len(log.Left) > 0 {
		records, err := log.Next(ctx)
		for _, r := range records {
			key := partition{topic: r.Topic, number: r.Partition}
			if p, ok := places[key]; ok {
				found[p] = r.Timestamp.UnixMilli()
				delete(places, key)
				log.Left.Drop(r.Topic, r.Partition)
			}
		}
		var one *logread.PartitionError
		if errors.As(err, &one) {
			delete(places, partition{topic: one.Topic, number: one.Partition})
		} else if err != nil {
			break
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.Copy(d.known, found)
	for _, p := range places {
		if _, unread := log.Left[p.topic][p.partition]; !unread {
			d.blank[p] = ends[p]
		}
	}
}
