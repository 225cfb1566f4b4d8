package peer

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	probeTimeout = 10 * time.Second
	// lastMeetPause ends the pauses of Meet, which double from a second on.
	lastMeetPause = 64 * time.Second
	// The kernel closes the sockets of a process one by one, so its listener may outlive the
	// connection that broke. A probe is repeated after these pauses, which double.
	firstProbePause = 5 * time.Millisecond
	lastProbePause  = 320 * time.Millisecond
)

// Prober finds out within milliseconds that the process of another node has ended. Without
// it, the cluster waits for a session timeout.
//
// A broken connection proves nothing, and neither does silence: the network may be back in a
// moment. The only evidence is that the node's machine refuses a connection to an address at
// which it has accepted one before. (An address that never worked from here may just be one
// for other networks, such as localhost.)
type Prober struct {
	dial func(ctx context.Context, network, addr string) (net.Conn, error)

	mu      sync.Mutex
	reached map[int32]string // by node id
}

// NewProber returns a prober that has reached nobody yet.
func NewProber() *Prober {
	return &Prober{dial: (&net.Dialer{Timeout: probeTimeout}).DialContext, reached: map[int32]string{}}
}

// Meet connects to a node that is running, so that Gone can judge it later. It tries for two
// minutes, because the name of a new node may take a while to resolve.
func (p *Prober) Meet(ctx context.Context, nodeID int32, addr string) {
	for pause := time.Second; !p.knows(nodeID, addr) && p.connect(ctx, addr) != nil; pause *= 2 {
		if pause > lastMeetPause || wait.Sleep(ctx, pause) != nil {
			return
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reached[nodeID] = addr
}

// Gone reports whether the node has stopped listening at addr.
func (p *Prober) Gone(ctx context.Context, nodeID int32, addr string) bool {
	for pause := firstProbePause; p.knows(nodeID, addr); pause *= 2 {
		err := p.connect(ctx, addr)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return true
		}
		if err != nil && !errors.Is(err, syscall.ECONNRESET) || pause > lastProbePause || wait.Sleep(ctx, pause) != nil {
			return false
		}
	}
	return false
}

func (p *Prober) knows(nodeID int32, addr string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return addr != "" && p.reached[nodeID] == addr
}

func (p *Prober) connect(ctx context.Context, addr string) error {
	c, err := p.dial(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return c.Close()
}
