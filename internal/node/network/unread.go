package network

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// Two rules limit the memory of answers that clients do not read. While all of them
// together exceed the limit, a connection with unread answers starts no new request
// (mustWait). That does not stop many clients that send one request each. So shedUnread
// closes the connections that cost most until the others fit.

var errUnread = errors.New("the client does not take its answers, and the memory for answers is used up")

// unread is the cost of a connection's unread answers. The cost grows with time, since
// a client that reads holds much memory only briefly, and one on a slow line holds
// little for long.
type unread struct {
	c         *Conn
	sizeBytes int
	cost      float64 // bytes times seconds
}

// unreadLimitBytes lends unread answers what the node's budget has free, up to the limit of a node with much memory. It
// lends half, because a buffer may be twice as large as its answer.
func (s *Server) unreadLimitBytes() int64 {
	usage := s.opts.Memory.Usage()
	lentBytes := min((usage.MaxBytes-usage.UsedBytes)/2, DefaultResponseMemoryBytes-s.opts.ResponseMemoryBytes)
	return s.opts.ResponseMemoryBytes + max(lentBytes, 0)
}

// shedUnread closes connections until the unread answers of the others are within the
// limit. complete starts it and makes sure that only one runs at a time.
func (s *Server) shedUnread() {
	defer s.wg.Done()
	defer s.shedding.Store(false)
	limitBytes := s.unreadLimitBytes()
	if s.respBytes.Load() <= limitBytes {
		return
	}
	s.mu.Lock()
	all := make([]unread, 0, len(s.conns))
	for c := range s.conns {
		all = append(all, unread{c: c})
	}
	s.mu.Unlock()
	total, now := int64(0), time.Now()
	for i := range all {
		u := &all[i]
		u.c.mu.Lock()
		if !u.c.dead { // a dead connection drops its answers anyway
			u.sizeBytes, u.cost = u.c.respBytes, float64(u.c.respBytes)*now.Sub(u.c.unreadSince).Seconds()
		}
		u.c.mu.Unlock()
		total += int64(u.sizeBytes)
	}
	slices.SortFunc(all, func(a, b unread) int { return cmp.Compare(b.cost, a.cost) })
	for _, u := range all {
		if total <= limitBytes || u.sizeBytes == 0 {
			return
		}
		u.c.die(ReasonUnread, errUnread)
		total -= int64(u.sizeBytes)
	}
}
