package image

import (
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// The highest schema id of each context of the registry is stored beside the salt key, as a setting of the broker
// that cannot exist. The name of the setting is this prefix and the name of the context.
const highestSchemaIDPrefix = "schema.registry.highest.id"

// HighestSchemaIDs returns the highest id that the schema registry has given, by context.
func (c Configs) HighestSchemaIDs() map[string]int32 {
	highest := map[string]int32{}
	for name, value := range c.Get(ResourceBroker, saltKeyBroker) {
		context, isID := strings.CutPrefix(name, highestSchemaIDPrefix)
		if id, err := strconv.ParseInt(value, 10, 32); isID && err == nil {
			highest[context] = int32(id)
		}
	}
	return highest
}

// HighestSchemaIDRecord returns the record that stores the highest id of a context.
func HighestSchemaIDRecord(context string, id int32) *recordschema.ConfigRecord {
	return &recordschema.ConfigRecord{
		ResourceType: int8(ResourceBroker), ResourceName: saltKeyBroker,
		Name: highestSchemaIDPrefix + context, Value: new(strconv.Itoa(int(id))),
	}
}
