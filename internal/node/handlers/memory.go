package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/memoryreport"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// tellShortage adds who uses the node's memory, if that is short and the request asks for it.
func (b *Broker) tellShortage(req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	if !apis.HasTag(&req.UnknownTags, memoryreport.Tag) {
		return
	}
	if shortage, isShort := b.d.Memory.Shortage(); isShort {
		resp.UnknownTags.Set(memoryreport.Tag, memoryreport.Encode(shortage))
	}
}
