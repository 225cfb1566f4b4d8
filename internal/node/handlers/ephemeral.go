package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// tellEphemeral adds the directories that end with this broker's container, if the request asks for them.
func (b *Broker) tellEphemeral(req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	if !apis.HasTag(&req.UnknownTags, strayreport.EphemeralTag) || len(b.d.Config.Ephemeral) == 0 {
		return
	}
	var dirs []strayreport.Ephemeral
	for _, d := range b.d.Config.Ephemeral {
		dirs = append(dirs, strayreport.Ephemeral(d))
	}
	resp.UnknownTags.Set(strayreport.EphemeralTag, strayreport.EncodeEphemeral(dirs))
}
