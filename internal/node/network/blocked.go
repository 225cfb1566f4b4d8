package network

import (
	"errors"
	"slices"
	"time"
)

var errBlocked = errors.New("its request is blocked on a disk, and the partition has moved")

// CloseBlocked closes the connections whose Handler is still running for a request with one of keys that had arrived before a
// time. A Handler that hangs in a system call cannot answer, and holds up all later requests of its connection.
func (s *Server) CloseBlocked(before time.Time, keys ...int16) {
	for _, c := range s.Conns() {
		c.mu.Lock()
		r := c.current
		isBlocked := r != nil && r.ReceivedAt.Before(before) && slices.Contains(keys, r.Header.Key)
		c.mu.Unlock()
		if isBlocked {
			c.die(ReasonHandler, errBlocked)
		}
	}
}
