//go:build !linux

package socket

import (
	"net"
	"time"
)

// RoundTrip is known only on Linux.
func RoundTrip(net.Conn) time.Duration { return 0 }
