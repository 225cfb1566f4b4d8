package lifecycle

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Peers sends requests to other brokers. It is safe for concurrent use.
//
// Responses come in the order of the requests, so each API has connections of its own. A
// request that waits for a transaction to end must not hold up the markers that end it.
type Peers struct {
	opts    ChannelOptions
	address func(broker int32) (string, error)

	mu       sync.Mutex
	channels map[peerAPI]*Channel // nil after Close
}

type peerAPI struct {
	broker int32
	key    int16
}

// NewPeers returns Peers that connect when they have something to send.
func NewPeers(o ChannelOptions, address func(broker int32) (string, error)) *Peers {
	return &Peers{opts: o, address: address, channels: map[peerAPI]*Channel{}}
}

// Try makes one attempt to get a broker's response.
func (p *Peers) Try(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	addr, err := p.address(broker)
	if err != nil {
		return nil, err
	}
	c := p.channel(peerAPI{broker, req.Key()})
	if c == nil {
		return nil, ErrClosed
	}
	c.SetAddress(addr)
	// The connection's own limit must come first, so that a dead connection is replaced.
	ctx, cancel := context.WithTimeout(ctx, 2*p.opts.timeout())
	defer cancel()
	return c.Try(ctx, req)
}

func (p *Peers) channel(to peerAPI) *Channel {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.channels != nil && p.channels[to] == nil {
		p.channels[to] = NewChannel(p.opts)
	}
	return p.channels[to]
}

// Close fails the waiting requests and closes the connections.
func (p *Peers) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.channels {
		c.Close()
	}
	p.channels = nil
}
