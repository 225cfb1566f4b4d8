package handlers

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestInternalTopicsDoNotHideTheOnlyCopiesOfUsers(t *testing.T) {
	d := image.NewDelta(image.Empty())
	for i, name := range []string{"__consumer_offsets", "orders"} {
		id, only := types.UUID{byte(i + 1)}, []int32{1}
		for _, r := range []recordschema.MetadataRecord{
			&recordschema.TopicRecord{Name: name, TopicID: id},
			&recordschema.PartitionRecord{TopicID: id, Replicas: only, ISR: only, Leader: 1, Directories: make([]types.UUID, 1)},
		} {
			if err := d.Replay(r, 0); err != nil {
				t.Fatal(err)
			}
		}
	}
	if got, want := OnlyOn(d.Apply(0, 1), []int32{1}), []string{"orders-0", "__consumer_offsets-0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
