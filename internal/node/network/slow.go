package network

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// A request of 90 MiB that arrives at 32 KiB a second holds its memory for the better part
// of an hour, and a few of them hold all memory for requests. That does no harm as long as
// nobody else needs it. So while a request waits for memory, shedSlow looks every
// Options.SlowLook how fast the others arrive. It closes the connections whose request is overdue or
// would take more than slowRest to arrive at this speed, the slowest first, until there is
// enough memory for those that wait.
const (
	slowLook = 2 * time.Second // the default
	slowRest = 30 * time.Second
)

var errSlow = errors.New("the request arrives too slowly, and others wait for its memory")

// arrival describes a request that has arrived in part. It is zero between two requests.
type arrival struct {
	number    int // changes with each partly read request of the connection, and after each wait for memory
	size, got int
	blocked   bool // it waits for memory, which is not the client's fault
	due       time.Time
}

// overdue reports whether the request has stalled, or has arrived too slowly for a while. See frameProgress.
func (a arrival) overdue(now time.Time) bool { return a.size > 0 && !a.blocked && !now.Before(a.due) }

// rest returns how long the rest will take if it arrives as fast as since before, one
// look ago. ok is false if the client cannot be judged.
func (a arrival) rest(before arrival, look time.Duration) (rest time.Duration, ok bool) {
	if a.size == 0 || a.blocked || before.blocked || a.number != before.number {
		return 0, false
	}
	speed := max(1, float64(a.got-before.got)/look.Seconds())
	return time.Duration(float64(a.size-a.got) / speed * float64(time.Second)), true
}

// watchSlow starts shedSlow unless it runs. Requests call it before they wait for memory.
func (s *Server) watchSlow() {
	if !s.sheddingSlow.Swap(true) {
		s.wg.Add(1) // Close still waits: the caller is a reader goroutine
		go s.shedSlow()
	}
}

func (s *Server) shedSlow() {
	defer s.wg.Done()
	tick := time.NewTicker(s.opts.SlowLook)
	defer tick.Stop()
	for before := s.arriving(); ; {
		select {
		case <-tick.C:
		case <-s.ctx.Done():
			return
		}
		if s.memory.all.missing() > 0 {
			before = s.shedSlowest(before)
			continue
		}
		s.sheddingSlow.Store(false)
		// A request may have begun to wait just before, and relied on this goroutine.
		if s.memory.all.missing() == 0 || s.sheddingSlow.Swap(true) {
			return
		}
	}
}

// arriving returns all requests that have arrived in part.
func (s *Server) arriving() map[*Conn]arrival {
	out := map[*Conn]arrival{}
	for _, c := range s.Conns() {
		c.mu.Lock()
		if !c.dead && c.arriving.size > 0 {
			out[c] = c.arriving
		}
		c.mu.Unlock()
	}
	return out
}

// shedSlowest closes the slowest connections until what they held is enough for the
// requests that wait. It returns what it saw, for the next call.
func (s *Server) shedSlowest(before map[*Conn]arrival) map[*Conn]arrival {
	type slow struct {
		c    *Conn
		got  int
		rest time.Duration
	}
	var all []slow
	now := s.arriving()
	for c, a := range now {
		if rest, ok := a.rest(before[c], s.opts.SlowLook); ok && rest > slowRest || a.overdue(time.Now()) {
			all = append(all, slow{c, a.got, rest})
		}
	}
	slices.SortFunc(all, func(a, b slow) int { return cmp.Compare(b.rest, a.rest) })
	missing := s.memory.all.missing()
	for _, v := range all {
		if missing <= 0 {
			break
		}
		v.c.die(ReasonSlow, errSlow)
		missing -= int64(v.got)
	}
	return now
}
