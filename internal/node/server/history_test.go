package server

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/loader"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestSnapshotOfAnotherHistoryDeletesNoTopic(t *testing.T) {
	broker, topic := &recordschema.RegisterBrokerRecord{BrokerID: 4}, &recordschema.TopicRecord{Name: "t", TopicID: types.UUID{1}}
	snapshot := func(base *image.Image, records ...recordschema.MetadataRecord) (*image.Delta, *image.Image) {
		d := image.NewSnapshotDelta(base)
		for _, r := range records {
			if err := d.Replay(r, 0); err != nil {
				t.Fatal(err)
			}
		}
		return d, d.Apply(0, 1)
	}
	for name, tc := range map[string]struct {
		has  recordschema.MetadataRecord
		want int
	}{
		"the topic was deleted":       {broker, 2},
		"the broker was unregistered": {topic, 2},
		"both are unknown":            {&recordschema.RegisterBrokerRecord{BrokerID: 1}, 0},
	} {
		published, died := 0, false
		p := &ownHistory{Publisher: publisher{run: func(*image.Delta, *image.Image) { published++ }}, nodeID: 4, die: func(error) { died = true }}
		_, old := snapshot(image.Empty(), broker, topic)
		d, im := snapshot(old, tc.has)
		p.OnMetadata(d, im, loader.Manifest{Kind: loader.Snapshot})
		p.OnMetadata(image.NewDelta(im), im, loader.Manifest{})
		if published != tc.want || died != (tc.want == 0) {
			t.Errorf("%s: %d images were passed on; the node ends: %v", name, published, died)
		}
	}
}
