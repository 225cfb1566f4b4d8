package handlers

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// willingController agrees to create every topic.
type willingController struct{ Forwarder }

func (willingController) Send(context.Context, kmsg.Request) (kmsg.Response, error) {
	return kmsg.NewPtrCreateTopicsResponse(), nil
}

// slowBroker takes five seconds to show __consumer_offsets.
func slowBroker(t *testing.T) *Broker {
	t.Helper()
	id, state := types.UUID{1}, image.NewDelta(image.Empty())
	for _, r := range []recordschema.MetadataRecord{
		&recordschema.TopicRecord{Name: types.ConsumerOffsetsTopic, TopicID: id},
		&recordschema.PartitionRecord{TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: []types.UUID{{2}}},
	} {
		if err := state.Replay(r, 0); err != nil {
			t.Fatal(err)
		}
	}
	var shown atomic.Pointer[image.Image]
	shown.Store(image.Empty())
	return NewBroker(BrokerDeps{
		Config: &config.ServerConfig{Sections: config.Defaults()}, Controller: willingController{},
		Logger: slog.New(slog.DiscardHandler), Image: shown.Load,
		AwaitImage: func(ctx context.Context, _ func(*image.Image) bool) error {
			select {
			case <-time.After(5 * time.Second):
				shown.Store(state.Apply(0, 1))
			case <-ctx.Done():
			}
			return ctx.Err()
		},
	})
}

func TestCreateTopicsWaitsForASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := slowBroker(t)
		resp := &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: types.ConsumerOffsetsTopic}}}
		b.settle(t.Context(), b.d.Image(), kmsg.NewPtrCreateTopicsRequest(), resp)
		if _, ok := b.d.Image().Topics.ByName(types.ConsumerOffsetsTopic); !ok {
			t.Error("answered before the topic shows")
		}
	})
}

func TestFirstGroupWaitsForASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, leader, err := slowBroker(t).ensureShard(t.Context(), types.ConsumerOffsetsTopic, "g"); leader != 1 || err != nil {
			t.Errorf("the coordinator is %d: %v", leader, err)
		}
	})
}
