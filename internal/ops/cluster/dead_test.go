package cluster_test

import (
	"context"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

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
