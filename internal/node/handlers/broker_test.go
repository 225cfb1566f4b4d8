package handlers

import (
	"context"
	"reflect"
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/replica/fetchsession"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

var knownID, unknownID = types.UUID{1}, types.UUID{9}

// testBroker returns broker 1, without logs, controller or coordinator. Its metadata has the
// topic "t", whose three partitions are led by itself, by a fenced broker, and by a broker
// that lacks the client's listener.
func testBroker(t *testing.T) *Broker {
	t.Helper()
	reachable := []recordschema.NodeEndpoint{{Name: inVersion(0).Conn.Listener(), Host: "host", Port: 9092}}
	records := []recordschema.MetadataRecord{
		&recordschema.RegisterBrokerRecord{BrokerID: 1, EndPoints: reachable},
		&recordschema.RegisterBrokerRecord{BrokerID: 2, EndPoints: reachable, Fenced: true},
		&recordschema.RegisterBrokerRecord{BrokerID: 3},
		&recordschema.TopicRecord{Name: "t", TopicID: knownID},
	}
	for p := range int32(3) {
		all := []int32{1, 2, 3}
		records = append(records, &recordschema.PartitionRecord{TopicID: knownID, PartitionID: p, Replicas: all, ISR: all, Leader: p + 1, Directories: make([]types.UUID, 3)})
	}
	d := image.NewDelta(image.Empty())
	for _, r := range records {
		if err := d.Replay(r, 0); err != nil {
			t.Fatal(err)
		}
	}
	im, cfg := d.Apply(0, 1), &config.ServerConfig{Sections: config.Defaults()}
	cfg.NodeID = 1
	replicas := replica.New(replica.Options{NodeID: 1, Config: cfg.Replica})
	t.Cleanup(replicas.Close)
	return NewBroker(BrokerDeps{
		NodeID: 1, Config: cfg, Replicas: replicas, Quotas: &Quotas{},
		Image:      func() *image.Image { return im },
		AwaitImage: func(context.Context, func(*image.Image) bool) error { return nil },
		NowMs:      func() int64 { return 0 },
		Sessions:   fetchsession.NewCache(fetchsession.Options{MaxSessions: 1, Random: func() uint32 { return 7 }}),
	})
}

// inVersion returns a request for handlers that return their answer.
func inVersion(v int16) *network.Request {
	return &network.Request{Header: wire.RequestHeader{Version: v}, Conn: &network.Conn{}, Identity: &principal.Identity{Principal: principal.Anonymous}}
}

// wantCodes compares the error codes of the topics, partitions or resources of a response.
func wantCodes[T any](t *testing.T, entries []T, want ...kerrors.Code) {
	t.Helper()
	var got []kerrors.Code
	for _, e := range entries {
		got = append(got, kerrors.Code(reflect.ValueOf(e).FieldByName("ErrorCode").Int()))
	}
	if !slices.Equal(got, want) {
		t.Fatalf("answered %v, want %v", got, want)
	}
}
