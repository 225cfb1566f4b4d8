package network

import (
	"math"
	"net"
	"syscall"
)

// Every connection needs a descriptor, and so does every file that a log opens to
// fsync, to roll a segment or to write a checkpoint. Clients may therefore use only
// part of the process's descriptors. If they took all, appends would fail or wait for
// their fsync until clients leave.

// maxKeptDescriptors limits how many descriptors are kept for files when ulimit -n is
// high.
const maxKeptDescriptors = 256

// clientDescriptors returns the lowest descriptor number that a client connection may
// not have. limit is the process's limit (ulimit -n).
func clientDescriptors(limit uint64) uint64 { return limit - min(limit/4, maxKeptDescriptors) }

// descriptors returns the lowest descriptor number that a connection of l may not have.
func (l *Listener) descriptors(limit uint64) uint64 {
	switch {
	case !l.Protected:
		return clientDescriptors(limit)
	case l.Shared:
		return limit - (limit-clientDescriptors(limit))/2
	}
	return math.MaxUint64
}

// DescriptorLimit returns ulimit -n, which Go has raised to its hard limit at start.
func DescriptorLimit() uint64 {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 1 << 62
	}
	return l.Cur
}

// takesKept reports whether nc uses one of the descriptors kept for files. The system
// hands out the lowest free number, so all lower ones are in use.
func takesKept(nc net.Conn, firstKept uint64) bool {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	kept := false
	err = raw.Control(func(fd uintptr) { kept = uint64(fd) >= firstKept })
	return err == nil && kept
}
