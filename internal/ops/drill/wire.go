package drill

import (
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// cable holds the network connections of a member. cut closes them all without a
// LeaveGroup request, so the broker sees the same as after kill -9.
//
// It is a hook of the client, so it works with whatever dials and logs in.
type cable struct {
	mu    sync.Mutex
	conns map[net.Conn]struct{}
	dead  bool
}

func newCable() *cable { return &cable{conns: map[net.Conn]struct{}{}} }

// OnBrokerConnect implements kgo.HookBrokerConnect. The client calls it before it sends a
// request of the member.
func (c *cable) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	if err != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dead {
		pull(conn)
		return
	}
	c.conns[conn] = struct{}{}
}

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect.
func (c *cable) OnBrokerDisconnect(_ kgo.BrokerMetadata, conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.conns, conn)
}

// cut closes all connections, and from now on each new one.
func (c *cable) cut() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dead = true
	for conn := range c.conns {
		pull(conn)
	}
	clear(c.conns)
}

// pull closes a connection without the farewell of TLS, which a killed process does not send.
func pull(conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	conn.Close()
}
