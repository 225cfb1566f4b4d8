package compare

import (
	"errors"
	"io"
	"iter"
	"math"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Log reads one side of a partition.
type Log interface {
	// Next returns the next batch, or io.EOF.
	Next() (Batch, error)
	// Start returns the offset below which retention has removed records before Next came to them.
	Start() int64
}

// Side is one of the two logs.
type Side struct {
	// Open returns a reader of the batches that have offsets from first up to end.
	Open func(first, end int64) Log
	// End is where the comparison ends on this side. What the other side has beyond is a difference.
	End int64
	// Stable returns the present last stable offset. Only Keys calls it.
	Stable func() (int64, error)
}

// Options say what to compare.
type Options struct {
	Source, Copy Side
	// First is the higher of the two log starts. Verified is the offset below which an earlier comparison has found
	// no difference, or 0.
	First, Verified int64
	// Stable is the lower of the two last stable offsets. Above it, nobody knows yet which records are aborted.
	Stable int64
	// Compacted is true if either side is. OneKeepsAll is true if the other is not. A record that the copy lacks is
	// then a difference: either nothing here has removed it, or the source's readers count on getting every record.
	Compacted, OneKeepsAll bool
	// MaxKeys bounds the keys that are held at once. With more, the logs are read several times.
	MaxKeys int
}

// Partition compares two logs. The result has what was found before an error too.
func Partition(o Options) (Result, error) {
	// The last record that was verified is read again. If the source has been cut below it and has grown again, it
	// differs.
	c := comparison{Options: o, Result: Result{First: max(o.First, o.Verified-1), Differences: []Difference{}}}
	err := c.records()
	if err == nil && len(c.Differences) > 0 && c.Result.First > o.First {
		// The difference may begin in what was verified, and the list tells people which records to save.
		o.Verified = 0
		return Partition(o)
	}
	// Where the tail has a hole, a tombstone may be gone whose key lies below the tail.
	end := min(o.Source.End, o.Copy.End)
	holes := o.Verified > o.First && c.newOffsets < end-o.Verified
	if err == nil && o.Compacted && (c.thinned || holes) {
		err = c.keys()
	}
	return c.Result, err
}

// comparison is a call of Partition.
type comparison struct {
	Options
	Result
	// newOffsets counts the offsets from Verified on at which both sides have a record or a marker.
	newOffsets int64
	// thinned is true once one side lacks a record that compaction may have removed.
	thinned bool
}

// records compares the logs by offset.
func (c *comparison) records() error {
	source := newCursor(c.Source, c.Result.First, false)
	defer source.close()
	copied := newCursor(c.Copy, c.Result.First, true)
	defer copied.close()
	for {
		err := errors.Join(source.load(), copied.load())
		c.Removed = max(source.log.Start(), copied.log.Start())
		if err != nil || source.done && copied.done {
			return c.damaged(err)
		}
		if source.whole() && copied.whole() && mirroring.IdenticalBatch(source.batch.Batch, copied.batch.Batch) {
			c.sameBatch(source.batch, copied.batch)
			source.batch = Batch{}
			copied.batch = Batch{}
			continue
		}
		if err := c.step(source, copied); err != nil {
			return c.damaged(err)
		}
	}
}

// damaged turns damage in the copy into a difference. Other errors only keep the comparison from knowing more.
func (c *comparison) damaged(err error) error {
	if ours, found := errors.AsType[*copyDamage](err); found {
		c.differs(Damaged, ours.Offset, ours.Offset, 0)
		return nil
	}
	return err
}

// copyDamage is a DamageError in the copy.
type copyDamage struct{ *DamageError }

func (c *comparison) sameBatch(source, copied Batch) {
	records := int64(source.Count())
	if source.BaseOffset() >= c.Verified {
		c.newOffsets += records
	}
	switch {
	case source.IsControl(), records == 0:
	case source.Aborted != copied.Aborted && source.BaseOffset() < c.Stable:
		c.differs(Visibility, source.BaseOffset(), source.LastOffset(), records)
	default:
		c.same(records)
	}
}

// step passes the lowest offset that either side has left. It decodes a batch only when that may have this offset, so
// after a difference the two sides come back to whole batches.
func (c *comparison) step(source, copied *cursor) error {
	at := min(source.offset(), copied.offset())
	if opens := source.opensAt(at); opens || copied.opensAt(at) {
		if opens {
			return source.advance()
		}
		return copied.advance()
	}
	switch {
	case source.offset() > at:
		c.alone(Extra, copied, c.Source.End)
		return copied.advance()
	case copied.offset() > at:
		c.alone(Missing, source, c.Copy.End)
		return source.advance()
	}
	a := source.batch
	b := copied.batch
	if at >= c.Verified {
		c.newOffsets++
	}
	switch {
	case a.IsControl() != b.IsControl() || !mirroring.SameRecord(source.record, copied.record):
		c.differs(Changed, at, at, source.visible())
	case a.Aborted != b.Aborted && at < c.Stable:
		c.differs(Visibility, at, at, 1)
	case !a.IsControl():
		c.same(1)
	}
	return errors.Join(source.advance(), copied.advance())
}

// alone judges a record that only one side has. otherEnd is the end of the other side.
func (c *comparison) alone(kind Kind, side *cursor, otherEnd int64) {
	switch at := side.offset(); {
	case at < c.Removed:
	case c.Compacted && at < otherEnd && (kind == Extra || !c.OneKeepsAll):
		c.thinned = true
	default:
		c.differs(kind, at, at, side.visible())
	}
}

// cursor is the place that the comparison has reached in one log: before a whole batch, or at a record of one.
type cursor struct {
	log        Log
	first, end int64
	isCopy     bool
	done       bool
	batch      Batch // zero if the next one must be loaded
	// record is the present one, and pull returns the others of its batch. pull is nil before a whole batch.
	record record.Record
	pull   func() (record.Record, error, bool)
	stop   func()
}

func newCursor(s Side, first int64, isCopy bool) *cursor {
	return &cursor{log: s.Open(first, s.End), first: first, end: s.End, isCopy: isCopy}
}

func (c *cursor) load() error {
	if c.batch.Batch != nil || c.done {
		return nil
	}
	b, err := c.log.Next()
	if errors.Is(err, io.EOF) {
		c.done = true
		return nil
	}
	c.batch = b
	return c.blame(err)
}

func (c *cursor) blame(err error) error {
	if damage, found := errors.AsType[*DamageError](err); found && c.isCopy && !errors.Is(err, record.ErrTooLarge) {
		return &copyDamage{damage}
	}
	return err
}

func (c *cursor) whole() bool { return !c.done && c.pull == nil }

func (c *cursor) opensAt(offset int64) bool { return c.whole() && c.offset() == offset }

// offset returns the lowest offset that the log may have left.
func (c *cursor) offset() int64 {
	switch {
	case c.done:
		return math.MaxInt64
	case c.pull == nil:
		return c.batch.BaseOffset()
	}
	return c.record.Offset
}

// visible returns 1 if read_committed gets the present record, or may get it, and otherwise 0.
func (c *cursor) visible() int64 {
	if c.batch.IsControl() || c.batch.Aborted {
		return 0
	}
	return 1
}

// advance goes to the next record of the batch, or past its end.
func (c *cursor) advance() error {
	if c.pull == nil {
		c.pull, c.stop = iter.Pull2(c.batch.Records(record.DefaultDecompressLimitBytes))
	}
	for {
		r, err, more := c.pull()
		switch {
		case err != nil:
			return c.blame(&DamageError{Offset: c.batch.BaseOffset(), Err: err})
		case !more, r.Offset >= c.end:
			c.close()
			c.batch = Batch{}
			return nil
		case r.Offset >= c.first:
			c.record = r
			return nil
		}
	}
}

func (c *cursor) close() {
	if c.pull != nil {
		c.stop()
		c.pull = nil
	}
}
