package loader

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// output is what one or more rounds of the worker publish.
type output struct {
	delta  *image.Delta
	im     *image.Image // nil if there is nothing to publish
	m      Manifest
	noisy  bool
	joined []*addition
	// newest is the image that joined publishers receive first, if hasBegun says that one was ever built.
	newest   *image.Image
	hasBegun bool
	since    time.Time // when it was queued for the second stage
}

// extend adds the output that follows o.
func (o *output) extend(next *output) {
	o.joined = append(o.joined, next.joined...)
	o.newest, o.hasBegun = next.newest, next.hasBegun
	if next.im == nil {
		return
	}
	m := next.m
	if o.im == nil {
		o.delta = next.delta
	} else {
		o.delta.Extend(next.delta)
		if m.Kind != Snapshot { // a snapshot covers the batches before it
			m.Kind, m.Batches, m.Bytes = o.m.Kind, m.Batches+o.m.Batches, m.Bytes+o.m.Bytes
		}
	}
	o.im, o.m, o.noisy = next.im, m, o.noisy || next.noisy
}

// publishTo calls the publishers in order.
func (o *output) publishTo(publishers []Publisher) {
	if o.im == nil {
		return
	}
	for _, p := range publishers {
		if o.noisy {
			p.OnMetadata(o.delta, o.im, o.m)
		} else if q, ok := p.(QuietPublisher); ok {
			q.OnQuiet(o.im, o.m)
		}
	}
}

// publishWhole gives a publisher the whole image, as a delta from the empty one.
func publishWhole(p Publisher, im *image.Image) {
	delta := image.NewSnapshotDelta(image.Empty())
	var err error
	image.WriteRecords(im, func(rec recordschema.MetadataRecord) bool {
		err = delta.Replay(rec, im.Offset)
		return err == nil
	})
	if err == nil { // replaying the records of an image cannot fail; see the tests of package image
		p.OnMetadata(delta, delta.Apply(im.Offset, im.Epoch), Manifest{Kind: Snapshot, Offset: im.Offset, Epoch: im.Epoch})
	}
}
