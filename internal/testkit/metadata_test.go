package testkit

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAwaitMetadataWaitsForTheSlowestNode(t *testing.T) {
	// Each node applies one more record whenever it is asked.
	node := func(applied *atomic.Int64) *Server {
		admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, "\ntidemark_metadata_applied_offset %d\n", applied.Add(1))
		}))
		t.Cleanup(admin.Close)
		return &Server{T: t, Admin: admin.URL}
	}
	var slow, fast atomic.Int64
	fast.Store(9)
	stopped := &Server{T: t, Admin: fmt.Sprint("127.0.0.1:", FreePort(t))}
	Nodes{node(&slow), stopped, node(&fast)}.AwaitMetadata()
	if slow.Load() != 10 {
		t.Errorf("the wait ended with the slow node at offset %d, want 10", slow.Load())
	}
}

func TestCreateTopicWaitsForABrokerThatLags(t *testing.T) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(3))
	must(t, err)
	t.Cleanup(fake.Close)
	cl := ClientOf(t, fake.ListenAddrs()[0], kgo.DisableClientMetrics())
	var staleAnswers atomic.Int32
	staleAnswers.Store(20)
	fake.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		req := r.(*kmsg.MetadataRequest)
		if fake.CurrentNode() != 2 || len(req.Topics) == 0 || staleAnswers.Add(-1) < 0 {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		for id, addr := range fake.ListenAddrs() {
			broker := kmsg.MetadataResponseBroker{NodeID: int32(id), Host: "127.0.0.1"}
			fmt.Sscanf(addr, "127.0.0.1:%d", &broker.Port)
			resp.Brokers = append(resp.Brokers, broker)
		}
		resp.Topics = []kmsg.MetadataResponseTopic{{Topic: req.Topics[0].Topic, ErrorCode: kerr.UnknownTopicOrPartition.Code}}
		return resp, nil, true
	})
	CreateTopic(t, cl, "orders", 1)
	if lacksTopic(context.Background(), cl.Broker(2), "orders") {
		t.Error("CreateTopic returned before broker 2 knew the topic")
	}
}
