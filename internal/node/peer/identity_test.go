package peer

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/peer/peertest"
)

func ourCluster() string { return "ours" }

// nodeOf returns a node whose answers have its id.
func nodeOf(t *testing.T, clusterID string, id int32) *peertest.Node {
	n := peertest.New(t)
	n.ClusterID, n.NodeID = clusterID, id
	n.SetAnswer(func(kmsg.Request) kmsg.Response { return allocated(int64(id)) })
	return n
}

func olderBroker(n *peertest.Node) *peertest.Node {
	n.IsOlder = true
	n.Versions[int16(kmsg.Produce)], n.Versions[int16(kmsg.ApiVersions)] = 13, namedVersion
	return n
}

// hostName leads each new connection to the node that it points to.
type hostName struct{ atomic.Pointer[peertest.Node] }

func nameOf(n *peertest.Node) (*hostName, ChannelOptions) {
	name := &hostName{}
	name.Store(n)
	connect := func(ctx context.Context, addr string) (net.Conn, error) { return name.Load().Connect(ctx, addr) }
	return name, ChannelOptions{Dialer: &Dialer{ClusterID: ourCluster, Connect: connect}, Timeout: testTimeout}
}

// whoAnswers returns -1 after an error.
func whoAnswers(resp kmsg.Response, err error) int64 {
	if err != nil {
		return -1
	}
	return resp.(*kmsg.AllocateProducerIDsResponse).ProducerIDStart
}

func TestTheWrongNodeGetsNoRequestAndTheAddressIsDialledAnew(t *testing.T) {
	for _, tc := range []struct {
		want, clusterID string
		id              int32
		isOlder         bool
	}{
		{"it is node 3, and node 2 is expected", "ours", 3, false},
		{"does not belong to cluster ours", "theirs", 2, false},
		{"is not node 2 of cluster ours", "ours", 3, true},
		{"is not node 2 of cluster ours", "theirs", 2, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			wrong, right := nodeOf(t, tc.clusterID, tc.id), nodeOf(t, "ours", 2)
			if tc.isOlder {
				wrong, right = olderBroker(wrong), olderBroker(right)
			}
			name, o := nameOf(wrong)
			p := NewPeers(o, func(int32) (string, error) { return "a:1", nil })
			defer p.Close()
			for range doubtfulTimes {
				if _, err := p.Try(t.Context(), 2, allocateRequest(1)); err == nil || !strings.Contains(err.Error(), tc.want) {
					t.Fatalf("got %v, want %q", err, tc.want)
				}
			}
			if o.Dialer.Trouble() == nil || len(wrong.Requests()) > 0 {
				t.Errorf("the trouble is %v, and the wrong node has got %v", o.Dialer.Trouble(), wrong.Requests())
			}
			name.Store(right)
			for range 2 {
				if id := whoAnswers(p.Try(t.Context(), 2, allocateRequest(1))); id != 2 {
					t.Errorf("node %d answers", id)
				}
				time.Sleep(time.Hour)
			}
			if o.Dialer.Trouble() != nil || len(right.Dialled()) != 1 {
				t.Errorf("the right node was dialled %d times, and the trouble is %v", len(right.Dialled()), o.Dialer.Trouble())
			}
		})
	}
}

func TestAnotherClusterGetsNoPassword(t *testing.T) {
	node, _ := withLogin(t, time.Hour)
	node.ClusterID = "theirs"
	d := &Dialer{ClusterID: ourCluster, Connect: node.Connect, Login: plainLogin(t, "right")}
	_, err := d.Dial(t.Context(), Target{NodeID: AnyNode, Address: "a:1"}, "test")
	if !errors.Is(err, ErrOtherCluster) || len(node.Requests()) > 0 {
		t.Errorf("%v, after the requests %v", err, node.Requests())
	}
}

// The controllers of older releases must be usable, and must not be able to keep a connection that is not for them.
func TestANodeThatDoesNotSayWhoItIsIsDialledAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		name, o := nameOf(nodeOf(t, "", 3))
		c := NewChannel(o)
		defer c.Close()
		c.SetTarget(Target{NodeID: 2, Address: "a:1"})
		if id := whoAnswers(c.Try(t.Context(), allocateRequest(1))); id != 3 {
			t.Fatalf("node %d answers", id)
		}
		name.Store(nodeOf(t, "", 2))
		time.Sleep(doubtedLifetime)
		if id := whoAnswers(c.Try(t.Context(), allocateRequest(1))); id != 2 {
			t.Errorf("node %d answers", id)
		}
	})
}

func TestDiallingAnewEndsNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := nodeOf(t, "", 2)
		slow.SetAnswer(func(kmsg.Request) kmsg.Response {
			time.Sleep(2 * doubtedLifetime)
			return allocated(2)
		})
		_, o := nameOf(slow)
		c := NewChannel(o)
		defer c.Close()
		c.SetTarget(Target{NodeID: 2, Address: "a:1"})
		first := make(chan int64)
		go func() { first <- whoAnswers(c.Try(t.Context(), allocateRequest(1))) }()
		time.Sleep(doubtedLifetime + time.Second)
		if second := whoAnswers(c.Try(t.Context(), allocateRequest(1))); <-first != 2 || second != 2 {
			t.Error("a request has failed")
		}
	})
}

// A broker has fetched metadata from node 3 at the address of node 2, and so expects the active controller there.
func TestAConnectionToAnyNodeFollowsItsAddressOnceAnotherNodeIsMetThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		name, o := nameOf(nodeOf(t, "ours", 3))
		fetches, heartbeats := NewChannel(o), NewChannel(o)
		defer fetches.Close()
		defer heartbeats.Close()
		fetches.SetAddress("a:1")
		heartbeats.SetTarget(Target{NodeID: 3, Address: "a:1"})
		for range 2 {
			if id := whoAnswers(fetches.Try(t.Context(), allocateRequest(1))); id != 3 {
				t.Fatalf("node %d answers", id)
			}
			name.Store(nodeOf(t, "ours", 2))
			time.Sleep(time.Hour)
		}
		if id := whoAnswers(heartbeats.Try(t.Context(), allocateRequest(1))); id != -1 {
			t.Fatalf("node %d takes a heartbeat for node 3", id)
		}
		if id := whoAnswers(fetches.Try(t.Context(), allocateRequest(1))); id != 2 {
			t.Errorf("node %d answers", id)
		}
	})
}
