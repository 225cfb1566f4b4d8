package socket

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// RoundTrip returns the shortest that the kernel has seen on a TCP connection, from its handshake on, or 0.
func RoundTrip(nc net.Conn) (estimate time.Duration) {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return 0
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { // a closed connection has no estimate
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			estimate = time.Duration(min(info.Min_rtt, info.Rtt)) * time.Microsecond
		}
	})
	return estimate
}
