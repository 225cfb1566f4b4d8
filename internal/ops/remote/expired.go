package remote

import (
	"context"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
)

// defaultGrace is the default of remote.log.retention.grace.ms. The bucket does not tell what the brokers have.
const defaultGrace = 24 * time.Hour

// Expired has the records of a partition that retention has dropped, and that a restore can still bring back: the
// offsets from Start to End, which is not among them.
type Expired struct {
	Partition int32 `json:"partition"`
	Start     int64 `json:"start"`
	End       int64 `json:"end"`
	// DroppedAt is when the oldest of them were dropped, and KeptUntil when the default grace ends for those. Both are
	// zero if the store tells no time.
	DroppedAt time.Time `json:"dropped_at,omitzero"`
	KeptUntil time.Time `json:"kept_until_by_default,omitzero"`
}

// expired returns false unless a mark of retention lies above a slice that is still there. Slices without such a mark
// may be what DeleteRecords has left for a few minutes.
func (c *contents) expired(p *partition) (Expired, bool) {
	e := Expired{Partition: p.number, End: max(p.manifest.LogStart, c.droppedBelow)}
	ids := c.ids(func(id tier.SliceID) bool { return id.Base < e.End && c.has(id, tier.LogSuffix) })
	if len(ids) == 0 {
		return Expired{}, false
	}
	e.Start = max(ids[0].Base, c.deletedBelow)
	for _, mark := range c.marks { // the lowest offset comes first
		if mark.Deleted || mark.Offset <= e.Start {
			continue
		}
		if at := time.UnixMilli(mark.WrittenMs).UTC(); mark.WrittenMs > 0 && at.Year() < maxYear {
			e.DroppedAt = at
			e.KeptUntil = at.Add(defaultGrace)
		}
		return e, true
	}
	return Expired{}, false
}

// expiredOf lists the slices of a partition only if its log start has risen.
func (b *Bucket) expiredOf(ctx context.Context, p *partition) ([]Expired, error) {
	if p.manifest.LogStart == 0 {
		return nil, nil
	}
	c, err := b.contents(ctx, p.folder)
	if err != nil {
		return nil, err
	}
	if e, ok := c.expired(p); ok {
		return []Expired{e}, nil
	}
	return nil, nil
}
