package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// tellDifferences adds in what this broker differs from the majority, if the request asks for that.
func (b *Broker) tellDifferences(req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	if b.d.Differences == nil || !apis.HasTag(&req.UnknownTags, strayreport.DifferencesTag) {
		return
	}
	if all := b.d.Differences(); len(all) > 0 {
		resp.UnknownTags.Set(strayreport.DifferencesTag, strayreport.EncodeDifferences(all))
	}
}
