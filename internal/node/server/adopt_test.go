package server

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

func TestAdoptNamesEveryObstacle(t *testing.T) {
	state := image.NewState(image.Empty())
	obstacles := func(records ...recordschema.MetadataRecord) string {
		for _, r := range records {
			if err := state.Replay(r); err != nil {
				t.Fatal(err)
			}
		}
		if err := servable(state.Current()); err != nil {
			return err.Error()
		}
		return ""
	}
	level := func(name string, level int16) recordschema.MetadataRecord {
		return &recordschema.FeatureLevelRecord{Name: name, FeatureLevel: level}
	}
	tiered := func(value string) recordschema.MetadataRecord {
		return &recordschema.ConfigRecord{ResourceType: int8(image.ResourceTopic), ResourceName: "archive", Name: "remote.storage.enable", Value: &value}
	}
	got := obstacles(level("metadata.version", 27), level("streams.version", 2), tiered("TRUE"))
	for _, want := range []string{"upgrade --feature metadata.version=30", "downgrade --feature streams.version=1", "a Kafka plug-in, which Tidemark cannot read: archive", "tidemark mirror"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in:\n%s", want, got)
		}
	}
	if got := obstacles(level("metadata.version", 30), level("streams.version", 1), tiered("false")); got != "" {
		t.Errorf("when all is mended: %s", got)
	}
}
