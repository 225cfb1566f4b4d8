package link

import (
	"context"
	"io"
	"net"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	// probePause keeps the probe's own load small beside that of a measure.
	probePause   = 10 * time.Millisecond
	probeTimeout = 10 * time.Second
)

// Echo sends back what each connection of l sends. It returns when l is closed.
func Echo(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer c.Close()
			_, _ = io.Copy(c, struct{ io.Reader }{c}) // the wrapper keeps Copy from using splice
		}()
	}
}

// RoundTrips sends single bytes to an Echo behind port until ctx ends, but at least one. It returns their times.
func RoundTrips(ctx context.Context, port int) (*latency.Histogram, error) {
	c, err := net.Dial("tcp", Addr(port))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if _, err := roundTrip(c); err != nil { // the link is still connecting
		return nil, err
	}
	times := &latency.Histogram{}
	for {
		took, err := roundTrip(c)
		if err != nil {
			return nil, err
		}
		times.Add(took)
		if wait.Sleep(ctx, probePause) != nil {
			return times, nil
		}
	}
}

func roundTrip(c net.Conn) (time.Duration, error) {
	if err := c.SetDeadline(time.Now().Add(probeTimeout)); err != nil {
		return 0, err
	}
	var b [1]byte
	began := time.Now()
	if _, err := c.Write(b[:]); err != nil {
		return 0, err
	}
	_, err := io.ReadFull(c, b[:])
	return time.Since(began), err
}
