package effect

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"time"
)

// place is an offset of a partition.
type place struct {
	topic     string
	topicID   string // "" if unknown
	partition int32
	offset    int64
}

// same reports whether two places are one, as far as their topic ids tell.
func (p place) same(other place) bool {
	if p.topicID == "" || other.topicID == "" {
		p.topicID = other.topicID
	}
	return p == other
}

// maxCopies bounds the offsets in memory. If one is lost, "tidemark lines --effects"
// reports a record without an effect, which is harmless.
const maxCopies = 1000

// copyPause is how long an offset is left to the transaction that tries to write it.
const copyPause = 10 * time.Second

// copies are offsets of events that were applied from another offset, because a producer
// sent them twice. The inbox has one row per event, so it knows only one of the offsets.
// The other is written to tidemark_closed. Otherwise "tidemark lines --effects" would
// report a record without an effect.
//
// The transaction of a duplicate is normally rolled back and cannot write the offset.
// Instead, every later transaction that applies an event writes one such offset. When one
// of them finds the row in the table, an earlier transaction was committed and the offset
// is forgotten.
//
// Two transactions must not write the same offsets at the same time. In PostgreSQL one
// would wait for the end of the other, and with several offsets each they could deadlock.
// So each writes only one, and copyPause keeps others from taking it.
type copies struct {
	mu   sync.Mutex
	open map[place]time.Time // by offset: when the next transaction may write it
}

func (c *copies) add(p place) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = map[place]time.Time{}
	}
	if _, known := c.open[p]; !known && len(c.open) < maxCopies {
		c.open[p] = time.Time{}
	}
}

// take returns an offset that may be written now.
func (c *copies) take() (place, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for p, from := range c.open {
		if !now.Before(from) {
			c.open[p] = now.Add(copyPause)
			return p, true
		}
	}
	return place{}, false
}

func (c *copies) forget(p place) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.open, p)
}

// writeOne writes one offset, if there is any.
func (c *copies) writeOne(ctx context.Context, tx *sql.Tx, scope string) error {
	p, ok := c.take()
	if !ok {
		return nil
	}
	n, err := affected(tx.ExecContext(ctx, `INSERT INTO tidemark_closed (scope, topic, topic_id, part, first_off, last_off)
		VALUES ($1, $2, $3, $4, $5, $5) ON CONFLICT DO NOTHING`, scope, p.topic, p.topicID, p.partition, p.offset))
	if err != nil {
		return fmt.Errorf("duplicate at %s/%d offset %d: %w", p.topic, p.partition, p.offset, err)
	}
	if n == 0 { // an earlier transaction was committed
		c.forget(p)
	}
	return nil
}
