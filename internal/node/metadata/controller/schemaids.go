package controller

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// SchemaIDsTag turns an AllocateProducerIDs request into one that stores the highest ids of the schema registry, so
// that none is given again if the topic _schemas loses records. Its value is a JSON object with an id for each context.
// The response has the same tag without a value, and no producer ids. An older controller answers without the tag.
const SchemaIDsTag = 10_000

const (
	// maxSchemaContexts and maxSchemaContextBytes limit what is stored. The registry's own limits are lower, but it may
	// have started on the topic of another registry.
	maxSchemaContexts     = 5000
	maxSchemaContextBytes = 2000
)

// SchemaIDsRequest returns the request that stores the highest ids, by context.
func SchemaIDsRequest(brokerID int32, brokerEpoch int64, highest map[string]int32) *kmsg.AllocateProducerIDsRequest {
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID = brokerID
	req.BrokerEpoch = brokerEpoch
	encoded, _ := json.Marshal(highest) // a map of strings to numbers always has a JSON form
	req.UnknownTags.Set(SchemaIDsTag, encoded)
	return req
}

// schemaIDRecords returns the records that raise the stored ids. An id never falls, so the order of requests does not
// matter.
func (c *Core) schemaIDRecords(encoded []byte) ([]recordschema.MetadataRecord, *kerrors.Error) {
	var asked map[string]int32
	if err := json.Unmarshal(encoded, &asked); err != nil {
		return nil, kerrors.New(kerrors.InvalidRequest, "the schema ids cannot be read: %v", err)
	}
	stored := c.now().Configs.HighestSchemaIDs()
	var records []recordschema.MetadataRecord
	for _, context := range slices.Sorted(maps.Keys(asked)) {
		if asked[context] <= stored[context] {
			continue
		}
		stored[context] = asked[context]
		if len(stored) > maxSchemaContexts || len(context) > maxSchemaContextBytes {
			return nil, kerrors.New(kerrors.InvalidRequest, "the metadata log keeps the schema ids of at most %d "+
				"contexts, with names of at most %d bytes", maxSchemaContexts, maxSchemaContextBytes)
		}
		records = append(records, image.HighestSchemaIDRecord(context, asked[context]))
	}
	return records, nil
}
