package handlers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// TestDeleteTopicEnable: with delete.topic.enable=false no topic is deleted, and each
// version gets an error code that it knows.
func TestDeleteTopicEnable(t *testing.T) {
	c := NewController(ControllerDeps{Config: &config.ServerConfig{}})
	api, _ := apis.ByKey(int16(kmsg.DeleteTopics))
	for v := api.Min; v <= api.Max; v++ {
		req := asked(api.Key)
		req.SetVersion(v)
		want := kerrors.TopicDeletionDisabled
		if v < 3 {
			want = kerrors.InvalidRequest
		}
		// There is no controller behind the handler, so a request that got through would panic.
		resp := c.dispatcher.open[api.Key].handle(c, t.Context(), &network.Request{Header: wire.RequestHeader{Version: v}}, req).(*kmsg.DeleteTopicsResponse)
		for _, topic := range resp.Topics {
			if topic.ErrorCode != int16(want) {
				t.Errorf("v%d: %v, want %v", v, kerrors.Code(topic.ErrorCode), want)
			}
		}
		if len(resp.Topics) == 0 {
			t.Errorf("v%d: no topic is answered", v)
		}
	}
}
