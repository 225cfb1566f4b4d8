package image

import (
	"strconv"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// SkippedSchemaIDs is by how much a restore raises the highest schema ids. That keeps clients that have cached a schema
// from meeting another one under its id.
const SkippedSchemaIDs = 100_000

// firstProducerIDSetting is stored beside the salt key, as a setting of the broker that cannot exist.
const firstProducerIDSetting = "restore.first.producer.id"

// FirstProducerID returns the lowest producer id that the cluster has given since its last restore, or 0 without a restore.
func (c Configs) FirstProducerID() int64 {
	value, _ := c.Value(ResourceBroker, saltKeyBroker, firstProducerIDSetting)
	id, _ := strconv.ParseInt(value, 10, 64) // 0 if there is none
	return id
}

// FirstProducerIDRecord returns the record that stores that id.
func FirstProducerIDRecord(id int64) *recordschema.ConfigRecord {
	return &recordschema.ConfigRecord{
		ResourceType: int8(ResourceBroker), ResourceName: saltKeyBroker, Name: firstProducerIDSetting, Value: new(strconv.FormatInt(id, 10)),
	}
}
