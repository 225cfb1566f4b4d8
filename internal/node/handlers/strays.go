package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// tellStrays adds the logs that lie aside to each directory, if the request asks for them.
func (b *Broker) tellStrays(req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	req.UnknownTags.Each(func(key uint32, _ []byte) {
		if key != types.StraysTag {
			return
		}
		all := b.d.Replicas.Strays()
		for i := range resp.Dirs {
			if strays, ok := all[resp.Dirs[i].Dir]; ok {
				resp.Dirs[i].UnknownTags.Set(types.StraysTag, strays.Append(nil))
			}
		}
	})
}
