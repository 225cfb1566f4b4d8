package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// tellStrays adds the logs that lie aside to each directory, the records that followers keep against their
// leaders, the replicas that have no log or a gap, and faults of the bucket, if the request asks for them.
func (b *Broker) tellStrays(req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	b.tellLosses(req, resp)
	if apis.HasTag(&req.UnknownTags, strayreport.KeptTag) {
		if kept := b.d.Replicas.Kept(); len(kept) > 0 {
			resp.UnknownTags.Set(strayreport.KeptTag, strayreport.EncodeKept(kept))
		}
	}
	if apis.HasTag(&req.UnknownTags, strayreport.UnservedTag) {
		if unserved := b.d.Replicas.Unserved(); len(unserved) > 0 {
			resp.UnknownTags.Set(strayreport.UnservedTag, strayreport.EncodeUnserved(unserved))
		}
	}
	if apis.HasTag(&req.UnknownTags, strayreport.BucketTag) {
		if fault, found := b.d.Replicas.BucketFault(); found {
			resp.UnknownTags.Set(strayreport.BucketTag, fault.Encode())
		}
	}
	if apis.HasTag(&req.UnknownTags, strayreport.PackTag) {
		if fault, found := b.d.Replicas.PackFault(); found {
			resp.UnknownTags.Set(strayreport.PackTag, fault.Encode())
		}
	}
	if !apis.HasTag(&req.UnknownTags, strayreport.Tag) {
		return
	}
	all := b.d.Replicas.Strays()
	for i := range resp.Dirs {
		if strays, ok := all[resp.Dirs[i].Dir]; ok {
			resp.Dirs[i].UnknownTags.Set(strayreport.Tag, strays.Append(nil))
		}
	}
}
