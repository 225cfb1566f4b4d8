package image

import (
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// RemovedTieringIDs returns each remote.log.id that a record has taken from its topic, also if a topic has it again. An
// id that a snapshot lacks is not among them, because the snapshot may be that of a backup, or of another history.
func (d *Delta) RemovedTieringIDs() []string { return d.tieringGone }

// tieringIDEndedBy returns the id that a record will take from its topic, or "". It must run before the replay.
func (d *Delta) tieringIDEndedBy(rec recordschema.MetadataRecord) string {
	cur := d.state.cur
	switch r := rec.(type) {
	case *recordschema.RemoveTopicRecord:
		if t, ok := cur.Topics.ByID(r.TopicID); ok {
			return cur.Configs.Get(ResourceTopic, t.Name)[tiering.IDSetting]
		}
	case *recordschema.ConfigRecord:
		if ResourceType(r.ResourceType) == ResourceTopic && r.Name == tiering.IDSetting && r.Value == nil {
			return cur.Configs.Get(ResourceTopic, r.ResourceName)[tiering.IDSetting]
		}
	}
	return ""
}
