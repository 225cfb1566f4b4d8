package link

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

func listen(t *testing.T) (l *net.TCPListener, port int) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l, l.Addr().(*net.TCPAddr).Port
}

// linkTo returns the port of a link to toPort.
func linkTo(t *testing.T, toPort int, delay time.Duration) int {
	l, port := listen(t)
	go func() { _ = Serve(l, toPort, delay, new(atomic.Int64)) }()
	return port
}

func linkToEcho(t *testing.T, delay time.Duration) int {
	l, port := listen(t)
	go Echo(l)
	return linkTo(t, port, delay)
}

func dial(t *testing.T, port int) *net.TCPConn {
	t.Helper()
	c, err := net.Dial("tcp", Addr(port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.(*net.TCPConn)
}

func TestLinkDeliversEveryByteInOrderAndThenTheEnd(t *testing.T) {
	sent := make([]byte, maxHeldBytes+readBytes+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	c := dial(t, linkToEcho(t, 20*time.Millisecond))
	go func() {
		_, _ = c.Write(sent) // an error shows as missing bytes
		_ = c.CloseWrite()
	}()
	got, err := io.ReadAll(c)
	if err != nil || !bytes.Equal(got, sent) {
		t.Errorf("got %d bytes of %d, or other ones: %v", len(got), len(sent), err)
	}
}

// TestLinkDelaysBothDirections has only a lower bound, which holds on a busy machine too.
func TestLinkDelaysBothDirections(t *testing.T) {
	const delay = 10 * time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	times, err := RoundTrips(ctx, linkToEcho(t, delay))
	if err != nil {
		t.Fatal(err)
	}
	if times.Max() < 2*delay {
		t.Errorf("a round trip took %v", times.Max())
	}
}

func TestLinkClosesWhenTheFarSideDoes(t *testing.T) {
	l, port := listen(t)
	c := dial(t, linkTo(t, port, time.Millisecond))
	far, err := l.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	_ = far.SetLinger(0) // a reset, as from a node that is killed
	far.Close()
	if _, err := c.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the near side reads %v", err)
	}
}
