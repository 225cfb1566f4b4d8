package survey

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Place stands for the first record at or after an offset. Stable and End are the last
// stable offset and the high watermark of its log.
type Place struct {
	Topic               string
	Partition           int32
	Offset, Stable, End int64
}

// Ages reads when records were written, and remembers it. It may be used concurrently.
type Ages struct{ dates *dates }

// NewAges returns a reader that uses cl.
func NewAges(cl *kgo.Client) *Ages { return &Ages{newDates(cl)} }

// Read reads the timestamps of the records at the places, as far as it can within a few
// seconds. It returns those that are known afterwards.
func (a *Ages) Read(ctx context.Context, places []Place) map[Place]time.Time {
	a.dates.read(ctx, places)
	out := make(map[Place]time.Time, len(places))
	for _, p := range places {
		if ms, ok := a.dates.at(p).Get(); ok {
			out[p] = time.UnixMilli(ms)
		}
	}
	return out
}

// OnlyMarkers reports whether Read found nothing but transaction markers and aborted records
// from a place to the last stable offset.
func (a *Ages) OnlyMarkers(p Place) bool { return a.dates.onlyMarkers(p) }
