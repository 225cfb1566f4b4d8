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
