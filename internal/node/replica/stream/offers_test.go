package stream

import (
	"testing"

	"pgregory.net/rapid"
)

// Wherever a follower is, its route ends at the end of the offers, and takes every chunk that lies wholly ahead of it.
func TestARouteTakesEveryChunkAndEndsWithTheOffers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o, highWatermark := &Offers{End: 1}, int64(0)
		var chunks []Chunk
		for pack := range rapid.Uint64Range(0, 3*maxChunks).Draw(t, "packs") {
			c := Chunk{From: o.End, To: o.End + rapid.Int64Range(1, 5).Draw(t, "offsets"), Pack: pack}
			before, end := o, o.End
			if rapid.IntRange(0, 3).Draw(t, "outcome") == 0 {
				o = o.Direct(c.To)
			} else {
				highWatermark = min(highWatermark+rapid.Int64Range(0, 2).Draw(t, "committed"), c.From)
				o, chunks = o.With(c, highWatermark), append(chunks, c)
			}
			if c, directEnd := before.Route(end); c != nil || directEnd != end || len(o.chunks) > maxChunks {
				t.Fatalf("earlier offers have changed, or %d chunks are kept", len(o.chunks))
			}
		}
		start := rapid.Int64Range(highWatermark, o.End).Draw(t, "follower")
		taken := map[Chunk]bool{}
		for at := start; at != o.End; {
			c, next := o.Route(at)
			if c != nil && c.From == at {
				taken[*c], next = true, c.To
			}
			if next <= at || next > o.End {
				t.Fatalf("the route leads from %d to %d, and the offers end at %d", at, next, o.End)
			}
			at = next
		}
		for _, c := range chunks[max(len(chunks)-maxChunks, 0):] {
			if taken[c] != (c.From >= start) {
				t.Fatalf("a follower at %d takes %+v: %v", start, c, taken[c])
			}
		}
	})
}
