package outbox

import (
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// TestSocketGivesUpWithinLease checks that a request in the kernel's send buffer is
// dropped before the lease runs out.
func TestSocketGivesUpWithinLease(t *testing.T) {
	b, _ := onFake(t)
	p := b.publisher()
	cl, err := p.client()
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	c, err := cl.OptValue(kgo.Dialer).(dialer)(t.Context(), "tcp", b.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if wrapped, ok := c.(*senderConn); ok {
		c = wrapped.Conn
	}
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	err = raw.Control(func(fd uintptr) {
		ms, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
		if want := int(p.o.Lease.Milliseconds() / 2); err != nil || ms != want {
			t.Errorf("TCP_USER_TIMEOUT is %d, %v, want %d", ms, err, want)
		}
		linger, err := unix.GetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER)
		if err != nil || linger.Onoff != 1 || linger.Linger != 0 {
			t.Errorf("SO_LINGER is %+v, %v, want 0 s", linger, err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
