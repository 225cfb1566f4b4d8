package stream

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/wire"
)

// maxChunks bounds the chunks of a partition. A follower that is further behind gets the records directly.
const maxChunks = 64

// Chunk is a partition's records in a pack that has been uploaded.
type Chunk struct {
	From, To int64
	// Pack is the pack's place in the order of its broker's uploads.
	Pack    uint64
	Pointer wire.PackPointer
}

// Offers is what a leader may send of one partition to the followers that read packs. A value never changes.
type Offers struct {
	// End is the first offset that waits for its pack. Records below it that are in no chunk go directly.
	End    int64
	chunks []Chunk // in order
}

// Direct returns the offers with the records below end, which no pack has.
func (o *Offers) Direct(end int64) *Offers { return &Offers{End: end, chunks: o.chunks} }

// With returns the offers with the next chunk. It drops those below the high watermark, which every follower in the
// ISR has.
func (o *Offers) With(c Chunk, highWatermark int64) *Offers {
	kept := o.chunks[max(len(o.chunks)+1-maxChunks, 0):]
	for len(kept) > 0 && kept[0].To <= highWatermark {
		kept = kept[1:]
	}
	return &Offers{End: c.To, chunks: append(slices.Clip(kept), c)}
}

// Route returns the chunk that continues a follower's log at from. If there is none, the follower gets the records
// below directEnd from the leader, which brings it to the next chunk.
func (o *Offers) Route(from int64) (c *Chunk, directEnd int64) {
	for i := range o.chunks {
		if c := &o.chunks[i]; c.From == from {
			return c, from
		} else if c.From > from {
			return nil, c.From
		}
	}
	return nil, o.End
}
