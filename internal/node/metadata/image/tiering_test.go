package image

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestOnlyARecordRemovesATieringID(t *testing.T) {
	type records = []recordschema.MetadataRecord
	id := "old"
	setting := func(name string, value *string) recordschema.MetadataRecord {
		return &recordschema.ConfigRecord{ResourceType: int8(ResourceTopic), ResourceName: "clicks", Name: name, Value: value}
	}
	replayed := func(d *Delta, all records) *Delta {
		for _, rec := range all {
			if err := d.Replay(rec, 0); err != nil {
				t.Fatal(err)
			}
		}
		d.Apply(0, 0)
		return d
	}
	created := records{&recordschema.TopicRecord{Name: "clicks", TopicID: types.UUID{1}}, setting(tiering.IDSetting, &id)}
	turnedOff := records{setting(tiering.IDSetting, nil)}
	deleted := records{&recordschema.RemoveTopicRecord{TopicID: types.UUID{1}}}
	tiered := replayed(NewDelta(Empty()), created).Image()
	for _, c := range []struct {
		what  string
		delta *Delta
		want  []string
	}{
		{"turned off", replayed(NewDelta(tiered), turnedOff), []string{id}},
		{"deleted", replayed(NewDelta(tiered), deleted), []string{id}},
		{"deleted after the snapshot of a start", replayed(NewSnapshotDelta(Empty()), slices.Concat(created, deleted)), []string{id}},
		{"deleted when it is off", replayed(NewDelta(tiered), slices.Concat(turnedOff, deleted)), []string{id}},
		{"another setting removed", replayed(NewDelta(tiered), records{setting("retention.ms", nil)}), nil},
		{"missing from a snapshot", replayed(NewSnapshotDelta(tiered), nil), nil},
	} {
		if got := c.delta.RemovedTieringIDs(); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.what, got, c.want)
		}
	}
}
