package machine

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"
)

const backlog = 1024

// Cut holds back all packets from h to other, and returns the function that heals the link. TCP then delivers them.
func (h *Host) Cut(other *Host) (heal func()) {
	h.changeCuts(other, 1)
	return func() { h.changeCuts(other, -1) }
}

func (h *Host) changeCuts(other *Host, by int) {
	h.cutTo[other] += by
	h.lab.wakeReaders()
}

func (l *Lab) wakeReaders() {
	for _, c := range l.conns {
		c.wakeReader()
	}
}

type portCut struct {
	one, other *Host
	port       uint16
}

// CutPort is Cut in both directions, for the connections to one port of either host, as by a wrong rule of a firewall.
func (h *Host) CutPort(other *Host, port uint16) (heal func()) {
	l := h.lab
	cut := portCut{h, other, port}
	l.portCuts = append(l.portCuts, cut)
	l.wakeReaders()
	return func() {
		i := slices.Index(l.portCuts, cut)
		l.portCuts = slices.Delete(l.portCuts, i, i+1)
		l.wakeReaders()
	}
}

type service struct {
	host *Host
	port uint16
}

// BlockDials drops the attempts of h to connect to a port of other. The other direction still works.
func (h *Host) BlockDials(other *Host, port uint16) (heal func()) {
	h.blocked[service{other, port}]++
	return func() { h.blocked[service{other, port}]-- }
}

// reaches reports whether packets get from h to other, on a connection that was made to the port service.
func (h *Host) reaches(other *Host, service uint16) bool {
	cuts := h.lab.portCuts
	return h.cutTo[other] == 0 && !slices.Contains(cuts, portCut{h, other, service}) && !slices.Contains(cuts, portCut{other, h, service})
}

// StallConnections holds back the packets of about half of the connections with other hosts, as one broken link among
// several does. It returns the function that lets them through.
func (h *Host) StallConnections() (heal func()) {
	var stalled []*conn
	for _, c := range h.lab.conns {
		if c.owner.Host == h && c.peer.owner.Host != h && h.lab.Chance(50) {
			stalled = append(stalled, c, c.peer)
		}
	}
	change := func(by int) {
		for _, c := range stalled {
			c.stalls += by
			c.wakeReader()
		}
	}
	change(1)
	return func() { change(-1) }
}

// ResetConnections breaks about half of the connections with other hosts, as a firewall that forgets them does.
func (h *Host) ResetConnections() {
	for _, c := range h.lab.conns {
		if c.owner.Host == h && c.peer.owner.Host != h && h.lab.Chance(50) {
			for _, end := range []*conn{c, c.peer} {
				end.dropInFlight()
				end.arrive(nil, syscall.ECONNRESET, 0)
			}
		}
	}
}

// Mislead lets the new connections from h to the address of meant reach another host, as a name does that DNS has not
// updated yet. It returns the function that corrects the name. The connections stay as they are.
func (h *Host) Mislead(meant, reached *Host) (correct func()) {
	h.misled[meant] = reached
	return func() { delete(h.misled, meant) }
}

func (l *Lab) latency() time.Duration {
	if l.Random.IntN(500) == 0 {
		return l.UpTo(200 * time.Millisecond) // a lost packet is sent again
	}
	return 50*time.Microsecond + l.UpTo(l.Latency)
}

// Dial connects the calling process to an IP address and port.
func (l *Lab) Dial(ctx context.Context, address string) (net.Conn, error) {
	failure := func(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }
	p := l.Current()
	at, _ := netip.ParseAddrPort(address) // a name has no host here
	to := l.hosts[at.Addr()]
	if to == nil {
		return nil, failure(syscall.ENETUNREACH)
	}
	if other := p.Host.misled[to]; other != nil {
		to, at = other, netip.AddrPortFrom(other.IP, at.Port())
	}
	for wait := 2 * l.latency(); ; wait = time.Second {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, failure(ctx.Err())
		}
		p.stopIfDead()
		if !to.isOff && p.Host.blocked[service{to, at.Port()}] == 0 && p.Host.reaches(to, at.Port()) && to.reaches(p.Host, at.Port()) {
			break
		}
	}
	server := l.listeners[at]
	if server == nil || len(server.waiting) == backlog {
		return nil, failure(os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	p.Host.lastPort++
	near := l.newConn(p, netip.AddrPortFrom(p.Host.IP, p.Host.lastPort))
	far := l.newConn(server.owner, at)
	near.peer = far
	far.peer = near
	near.service = at.Port()
	far.service = at.Port()
	server.waiting <- far
	return near, nil
}

// Listen lets the calling process accept connections at an IP address and port.
func (l *Lab) Listen(address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	l.Current().stopIfDead()
	if l.listeners[at] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	l.listeners[at] = &listener{lab: l, owner: l.Current(), at: at, waiting: make(chan *conn, backlog), closed: make(chan struct{})}
	return l.listeners[at], nil
}

type listener struct {
	lab     *Lab
	owner   *Process
	at      netip.AddrPort
	waiting chan *conn
	closed  chan struct{}
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.waiting:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	if l.lab.listeners[l.at] != l {
		return nil
	}
	delete(l.lab.listeners, l.at)
	close(l.closed)
	for len(l.waiting) > 0 {
		(<-l.waiting).Close()
	}
	return nil
}
