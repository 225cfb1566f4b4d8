package controller

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// ProducerIDBlockSize is the number of producer ids that a broker gets at a time
// (KIP-730).
const ProducerIDBlockSize = 1000

// AllocateProducerIDs assigns the next block of producer ids to a broker (KIP-730), unless the request has
// SchemaIDsTag.
func (c *Core) AllocateProducerIDs(req *kmsg.AllocateProducerIDsRequest) Result[*kmsg.AllocateProducerIDsResponse] {
	resp := kmsg.NewPtrAllocateProducerIDsResponse()
	resp.Version = req.Version
	result := Result[*kmsg.AllocateProducerIDsResponse]{Response: resp}
	if err := c.checkBrokerEpoch(req.BrokerID, req.BrokerEpoch); err != nil {
		resp.ErrorCode = errCode(err)
		result.Refused = err.Message
		return result
	}
	if encoded, found := apis.FindTag(&req.UnknownTags, SchemaIDsTag); found {
		resp.UnknownTags.Set(SchemaIDsTag, nil)
		records, err := c.schemaIDRecords(encoded)
		if err != nil {
			resp.ErrorCode = errCode(err)
			result.Refused = err.Message
		}
		result.Records = records
		return result
	}
	first := max(c.now().ProducerIDs.Next, 0)
	if first > math.MaxInt64-ProducerIDBlockSize {
		resp.ErrorCode = int16(kerrors.UnknownServerError)
		result.Refused = "all producer ids are used up"
		return result
	}
	resp.ProducerIDStart, resp.ProducerIDLen = first, ProducerIDBlockSize
	result.Records = []recordschema.MetadataRecord{&recordschema.ProducerIdsRecord{
		BrokerID: req.BrokerID, BrokerEpoch: req.BrokerEpoch, NextProducerID: first + ProducerIDBlockSize,
	}}
	return result
}
