package network

import (
	"net"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A connection is young until its first answer to a request other than those that open
// a connection (see opens). When the server stops or is killed, it resets young
// connections and closes the others normally.
//
// The reason is how clients read a normal close before the first answer: as a wrong
// security setting. franz-go then gives up its records, and librdkafka tells the user
// to "verify that security.protocol is correctly configured". After a reset, both try
// again. If the client itself did something wrong, even a young connection is closed
// normally. A connection that is turned away at a limit (admit) is reset.
//
// The listener's socket has the setting (SO_LINGER with time 0), and accepted sockets
// inherit it. So it applies from the first moment, and the kernel applies it even if
// the server is killed.

// resetWhenClosed is the Control function of a listener. Connections it accepts are
// reset when they are closed, until grownLocked changes that.
func resetWhenClosed(_, _ string, raw syscall.RawConn) error {
	var err error
	if e := raw.Control(func(fd uintptr) {
		err = syscall.SetsockoptLinger(int(fd), syscall.SOL_SOCKET, syscall.SO_LINGER, &syscall.Linger{Onoff: 1, Linger: 0})
	}); e != nil {
		return e
	}
	return err
}

// opens reports whether a request with this key belongs to opening a connection.
func opens(apiKey int16) bool {
	switch kmsg.Key(apiKey) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate:
		return true
	}
	return false
}

// grownLocked ends the connection's youth: from now on, closing it sends FIN and not a
// reset. The caller holds mu, so that a goroutine that closes the connection next finds
// this done. It costs one system call per connection.
func (c *Conn) grownLocked() {
	if !c.young {
		return
	}
	c.young = false
	if tcp, ok := c.sock.(*net.TCPConn); ok {
		_ = tcp.SetLinger(-1) // it fails only on a socket that is gone
	}
}
