package throwaway

import (
	"errors"
	"fmt"
	"syscall"
)

// port is a free TCP port that the system gives to nobody else until it is released.
//
// Its socket is bound and never listens. While it has SO_REUSEADDR, a node can begin to listen on the same port of
// loopback. While no node listens, a connection is refused, which is how the other nodes and the clients see that a
// process has ended. The socket is bound to all addresses, because BSD systems do not let two sockets have exactly the
// same one.
type port struct {
	socket int
	// addr is host:port on loopback.
	addr string
}

func reservePort() (*port, error) {
	syscall.ForkLock.RLock()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(socket)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, fmt.Errorf("reserve a port: %w", err)
	}
	number, err := bindToFreePort(socket)
	if err != nil {
		return nil, fmt.Errorf("reserve a port: %w", errors.Join(err, syscall.Close(socket)))
	}
	return &port{socket: socket, addr: fmt.Sprint("127.0.0.1:", number)}, nil
}

func bindToFreePort(socket int) (number int, err error) {
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{}); err != nil {
		return 0, err
	}
	bound, err := syscall.Getsockname(socket)
	if err != nil {
		return 0, err
	}
	return bound.(*syscall.SockaddrInet4).Port, nil
}

// share lets a listener bind the port. Until keep, that may be one of another program too.
func (p *port) share() error { return p.setReuse(1) }

func (p *port) keep() error { return p.setReuse(0) }

func (p *port) setReuse(value int) error {
	if p == nil {
		return nil
	}
	return syscall.SetsockoptInt(p.socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, value)
}

func (p *port) release() error { return syscall.Close(p.socket) }
