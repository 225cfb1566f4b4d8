package image

import (
	"strconv"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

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
