package handlers

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// ImageOffsetTag in a Metadata request asks for the offset of the metadata that the response is built from. A broker that is
// cut off from the controllers compares it with its own.
const ImageOffsetTag apis.Number = 10_039

var errDeposed = errors.New("this broker is fenced and cut off from the controllers, so its metadata is stale")

// wouldMisroute reports whether the response would lead a client back to a broker that has been replaced. The connection is
// closed instead. Clients then ask another broker, whereas after an error in the response some keep asking this one.
func (b *Broker) wouldMisroute(r *network.Request) bool {
	key := kmsg.Key(r.Header.Key)
	return (key == kmsg.Metadata || key == kmsg.FindCoordinator) && b.d.Deposed != nil && b.d.Deposed()
}
