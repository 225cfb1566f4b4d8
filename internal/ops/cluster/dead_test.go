package cluster_test

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// "support bundle" reads side by side. The client then draws the dead broker twice for some of the requests.
func TestReadingsSideBySidePassABrokerThatIsDown(t *testing.T) {
	fake := must(kfake.NewCluster(kfake.NumBrokers(2)))
	defer fake.Close()
	dead := fake.ListenAddrs()[0]
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == dead {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return (&net.Dialer{}).DialContext(ctx, network, addr)
	}
	noPause := func(int) time.Duration { return 0 }
	cl := must(kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.Dialer(dial), kgo.RetryBackoffFn(noPause)))
	defer cl.Close()
	r := cluster.New(cl, time.Minute)
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() {
			for range 25 {
				if _, err := r.Nodes(t.Context()); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	readers.Wait()
}

func TestAFencedBrokerThatNamesItselfIsNotAlive(t *testing.T) {
	for _, fenced := range []bool{true, false} {
		fake := must(kfake.NewCluster(kfake.NumBrokers(1)))
		t.Cleanup(fake.Close)
		addr := netip.MustParseAddrPort(fake.ListenAddrs()[0])
		fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
			fake.KeepControl()
			switch resp := req.ResponseKind().(type) {
			case *kmsg.MetadataResponse:
				resp.ControllerID = -1
				resp.Brokers = []kmsg.MetadataResponseBroker{{Host: addr.Addr().String(), Port: int32(addr.Port())}}
				return resp, nil, true
			case *kmsg.DescribeClusterResponse:
				if !fenced {
					resp.Brokers = make([]kmsg.DescribeClusterResponseBroker, 1)
				}
				return resp, nil, true
			}
			return nil, nil, false
		})
		nodes := must(cluster.New(connect(t, addr.String()), time.Minute).Nodes(t.Context()))
		if alive := len(nodes.Brokers) > 0; alive == fenced {
			t.Errorf("fenced is %v, and the live brokers are %v", fenced, nodes.Brokers)
		}
	}
}
