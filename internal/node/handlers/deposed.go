package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// ImageOffsetTag in a Metadata request asks for the offset of the metadata that the response is built from. A broker that is
// cut off from the controllers compares it with its own.
const ImageOffsetTag apis.Number = 10_039

// sendAwayIfDeposed makes a request for metadata the last one of its connection. The response leaves this broker out, which
// is enough for most clients. Older librdkafka keeps asking the broker that it is connected to.
func (b *Broker) sendAwayIfDeposed(r *network.Request) {
	key := kmsg.Key(r.Header.Key)
	if (key == kmsg.Metadata || key == kmsg.FindCoordinator) && b.d.Deposed != nil && b.d.Deposed() {
		r.Conn.Drain()
	}
}
