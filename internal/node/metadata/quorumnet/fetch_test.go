package quorumnet

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/peer"
	"github.com/tidemark-io/tidemark/internal/node/peer/peertest"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// controllerOf returns a controller that answers each Fetch with code.
func controllerOf(t *testing.T, clusterID string, code kerrors.Code) *peertest.Node {
	n := peertest.New(t)
	n.ClusterID = clusterID
	n.Versions[int16(kmsg.Fetch)] = 17
	n.SetAnswer(func(kmsg.Request) kmsg.Response {
		p := kmsg.NewFetchResponseTopicPartition()
		p.ErrorCode = int16(code)
		return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}}
	})
	return n
}

func TestABrokerOutlivesTheTimeInWhichItsControllersAddressLeadsElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reached *peertest.Node
		dialer := &peer.Dialer{
			ClusterID: func() string { return "ours" },
			Connect:   func(ctx context.Context, addr string) (net.Conn, error) { return reached.Connect(ctx, addr) },
		}
		c := New(Options{ClusterID: "ours", Config: config.QuorumConfig{RequestTimeoutMs: 2000}, Dialer: dialer, Logger: slog.New(slog.DiscardHandler)})
		defer c.Close()
		fetchFrom := func(n *peertest.Node) error {
			reached = n
			_, err := c.FetchLog(t.Context(), quorum.Voter{NodeID: -1, Endpoints: []types.Endpoint{{Host: "a", Port: 1}}}, quorum.FetchInput{})
			return err
		}
		leader, stranger := controllerOf(t, "ours", kerrors.None), controllerOf(t, "theirs", kerrors.None)
		if err := fetchFrom(stranger); kerrors.CodeOf(err) != kerrors.InconsistentClusterID {
			t.Errorf("a broker that has never met its cluster gets %v", err)
		}
		if err := fetchFrom(controllerOf(t, "ours", kerrors.NotLeaderOrFollower)); kerrors.CodeOf(err) != kerrors.NotLeaderOrFollower {
			t.Errorf("a follower answers %v", err)
		}
		if err := fetchFrom(leader); err != nil {
			t.Errorf("the broker stays with the follower: %v", err)
		}
		leader.SetDown(true)
		synctest.Wait()
		if err := fetchFrom(stranger); err == nil || kerrors.CodeOf(err) == kerrors.InconsistentClusterID {
			t.Errorf("a broker that has met its cluster gets %v", err)
		}
		leader.SetDown(false)
		if err := fetchFrom(leader); err != nil {
			t.Errorf("at the right address again: %v", err)
		}
	})
}
