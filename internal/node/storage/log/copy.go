package log

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
)

// Copy is another replica's version of all sealed segments, for a log that MayLackDeletions. It grows beside the log,
// which gives up nothing before Commit.
type Copy struct {
	l *Log
	// parts follow each other. All but the last are fsynced.
	parts []*Filling
}

// BeginCopy begins a copy of the offsets in [from, end). A segment begins at end. Call Discard in the end.
func BeginCopy(l *Log, from, end int64) *Copy {
	return &Copy{l: l, parts: []*Filling{l.Fill(Gap{Start: from, End: end}, from)}}
}

// Part returns the segment that takes the next records.
func (c *Copy) Part() *Filling { return c.parts[len(c.parts)-1] }

// SizeBytes returns how much has been copied.
func (c *Copy) SizeBytes() (sizeBytes int64) {
	for _, f := range c.parts {
		if f.seg != nil {
			sizeBytes += f.seg.Size()
		}
	}
	return sizeBytes
}

// EndPart fsyncs the last segment, and begins another unless the copy is complete.
func (c *Copy) EndPart() (complete bool, err error) {
	f := c.Part()
	complete = f.next >= f.gap.End
	if complete {
		c.forgetCleanings() // the other replica may have cleaned less; Sync saves that
	}
	filled, err := f.Sync()
	switch {
	case err != nil:
		return false, err
	case !filled:
		return false, errChanged
	case !complete:
		c.parts = append(c.parts, c.l.Fill(f.gap, f.next))
	}
	return complete, nil
}

// forgetCleanings takes back the cleaner's offset, also that of a round which is under way.
func (c *Copy) forgetCleanings() {
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	c.l.copies++
	c.l.distrustCleaned()
}

// Commit puts a complete copy in the place of all segments below its end. A crash leaves the old ones or the copy.
func (c *Copy) Commit() error {
	l, whole := c.l, c.Part().gap
	l.txnCheck.mu.Lock()
	defer l.txnCheck.mu.Unlock()
	return l.mend("replace the segments", func() error {
		if err := c.check(); err != nil {
			return err
		}
		l.copies++
		l.apply(ranges.AskAgain)
		isUseless := func(f *Filling) bool { return f.seg == nil || f.next <= l.LogStartOffset() }
		return l.swapIn(0, whole.End, slices.DeleteFunc(slices.Clone(c.parts), isUseless))
	})
}

// check returns an error unless the copy is all there, and still fits the log. The caller holds l.files and l.mu.
func (c *Copy) check() error {
	l, end := c.l, c.Part().gap.End
	isComplete := c.Part().next >= end
	isNeeded := slices.ContainsFunc(l.Missing(), func(g Gap) bool { return g.Start < end })
	fits := l.segs.Generation() == c.parts[0].generation && l.segs.View().Has(end)
	isCleanedSince := l.cleaned.Load() > 1 // a checkpoint may have that offset, and a start would apply it to the copy
	if !isComplete || !isNeeded || !fits || isCleanedSince {
		return errChanged
	}
	for _, f := range c.parts {
		if f.seg == nil {
			continue
		}
		if _, err := l.home.m.o.FS.Stat(f.seg.LogPath()); err != nil { // see Filling.failed
			return errChanged
		}
	}
	return nil
}

// Discard removes the segments that Commit has not taken.
func (c *Copy) Discard() {
	for _, f := range c.parts {
		f.Discard()
	}
}
