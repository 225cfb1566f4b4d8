package network

import (
	"errors"
	"math"
	"net"
	"os"
	"syscall"

	"github.com/tidemark-io/tidemark/internal/security/descriptors"
)

// clientDescriptors returns the lowest descriptor number that a client connection may
// not have. limit is the process's limit (ulimit -n).
func clientDescriptors(limit uint64) uint64 { return descriptors.FirstKept(limit) }

// descriptors returns the lowest descriptor number that a client of l may not have.
func (l *Listener) descriptors(limit uint64) uint64 {
	switch {
	case !l.Protected:
		return clientDescriptors(limit)
	case l.Shared:
		return limit - (limit-clientDescriptors(limit))/2
	}
	return math.MaxUint64
}

// spareDescriptors is descriptors for brokers and tools, which get half of what the clients of l leave.
func (l *Listener) spareDescriptors(limit uint64) uint64 {
	return limit - (limit-min(l.descriptors(limit), limit))/2
}

// lobbySize returns how many connections may be without a place. They get a quarter of the kept descriptors at most.
func lobbySize(limit uint64) int {
	kept := limit - clientDescriptors(limit)
	return int(max(1, min(kept/4, maxLobby)))
}

// DescriptorLimit returns ulimit -n.
func DescriptorLimit() uint64 { return descriptors.Limit() }

// takesKept reports whether nc uses one of the descriptors kept for files.
func takesKept(nc net.Conn, firstKept uint64) bool { return descriptors.Reaches(nc, firstKept) }

// descriptorsShort reports whether a new client would be turned away. The system hands out the lowest free number.
func (s *Server) descriptorsShort() bool {
	probe, err := os.Open(os.DevNull)
	if err != nil {
		return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
	}
	defer probe.Close()
	return uint64(probe.Fd()) >= clientDescriptors(s.opts.descriptors)
}
