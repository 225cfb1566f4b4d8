package network

import (
	"syscall"
)

// tlsHandshakeRecord is the first byte of TLS. As the first byte of a frame, it would announce 369 MB.
const tlsHandshakeRecord = 0x16

// tolerateUnencrypted takes the TLS off the connection of an Open listener if the client does not speak it.
func (c *Conn) tolerateUnencrypted() error {
	sock, ok := c.sock.(syscall.Conn)
	if !ok || !c.login.open || c.wrap == nil {
		return nil
	}
	raw, err := sock.SyscallConn()
	if err != nil {
		return err
	}
	var first [1]byte
	err = raw.Read(func(fd uintptr) bool {
		for {
			if _, _, err := syscall.Recvfrom(int(fd), first[:], syscall.MSG_PEEK); err != syscall.EINTR {
				return err != syscall.EAGAIN // the next read meets any other error again
			}
		}
	})
	if err != nil || first[0] == tlsHandshakeRecord {
		return err
	}
	id := *c.Identity()
	id.Encrypted, c.login.unencrypted = false, true
	c.identity.Store(&id)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nc, c.wrap, c.raw = c.wrap.Conn, nil, raw
	c.reader.conn, c.reader.raw = c.nc, raw
	c.send.init(c)
	return nil
}
