package handlers

import (
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// dial serves h on loopback and connects to it.
func dial(t *testing.T, h network.Handler) *testkit.RawConn {
	t.Helper()
	s, err := network.NewServer(network.Options{
		Listeners: []network.Listener{{Name: "TEST", Addr: "127.0.0.1:0"}}, Logger: slog.New(slog.DiscardHandler),
	}, h)
	if err == nil {
		err = s.Listen()
	}
	if err != nil {
		t.Fatal(err)
	}
	s.Serve()
	t.Cleanup(func() { s.Close() })
	return testkit.Dial(t, s.Addr("TEST").String())
}

// TestClientWithoutTheRight: a request is refused before its handler sees it. There is no
// quorum behind this controller, so a handler that ran would panic.
func TestClientWithoutTheRight(t *testing.T) {
	conn := dial(t, NewController(ControllerDeps{Authorizer: enforcing(t)}))
	if got := testkit.Do(conn, kmsg.NewPtrDescribeQuorumRequest(), kmsg.NewPtrDescribeQuorumResponse()).ErrorCode; got != int16(kerrors.ClusterAuthorizationFailed) {
		t.Errorf("DescribeQuorum answers %v", kerrors.Code(got))
	}
	if got := testkit.Do(conn, kmsg.NewPtrBrokerHeartbeatRequest(), kmsg.NewPtrBrokerHeartbeatResponse()).ErrorCode; got != int16(kerrors.ClusterAuthorizationFailed) {
		t.Errorf("BrokerHeartbeat answers %v", kerrors.Code(got))
	}
}

// TestUnknownVersions: ApiVersions answers any version (KIP-511), and other APIs close the
// connection.
func TestUnknownVersions(t *testing.T) {
	conn := dial(t, NewController(ControllerDeps{
		Image: image.Empty, KRaftVersion: func() int16 { return 0 },
	}))
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = 99
	resp := kmsg.NewPtrApiVersionsResponse() // of version 0
	testkit.Read(conn, conn.Send(req), resp)
	if resp.ErrorCode != int16(kerrors.UnsupportedVersion) || len(resp.ApiKeys) != 1 || resp.ApiKeys[0].ApiKey != 18 || resp.ApiKeys[0].MaxVersion != 5 {
		t.Errorf("ApiVersions v99 answers %+v", resp)
	}
	old := kmsg.NewPtrDescribeClusterRequest()
	old.Version = 99
	conn.Send(old)
	conn.WantClosed(time.Minute)
}
