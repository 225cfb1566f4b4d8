package httplimit

import (
	"net/netip"

	"github.com/tidemark-io/tidemark/internal/security/descriptors"
)

const (
	minConnections = 16
	maxConnections = 1024
	// maxSpare is how many connections may have a descriptor that is kept for files.
	maxSpare = 4
)

// limits are those of one listener.
type limits struct {
	total, perAddress int
	firstKept         uint64 // the lowest descriptor that is kept for files
}

// limitsFor returns the limits of a process with this ulimit -n. HTTP gets an eighth of the descriptors.
func limitsFor(ulimit uint64) limits {
	total := int(min(max(ulimit/8, minConnections), maxConnections))
	return limits{total: total, perAddress: total / 4, firstKept: descriptors.FirstKept(ulimit)}
}

// usage is what the decision needs to know of a connection.
type usage struct {
	from  netip.Prefix
	spare bool // its descriptor is one of those kept for files
	// working is true while the server has a whole request and makes its answer. Otherwise it waits for the client.
	working bool
	// lastActive orders connections by their last progress. It is a counter, not a time.
	lastActive uint64
}

// The results of makeRoom that are no index.
const (
	hasRoom = -1
	refuse  = -2
)

// makeRoom decides about a new connection. It returns hasRoom, refuse, or the index of the one to close for it.
func (l limits) makeRoom(open []usage, arrived usage) int {
	held := map[netip.Prefix]int{}
	spares := 0
	for _, u := range open {
		held[u.from]++
		if u.spare {
			spares++
		}
	}
	addressFull := held[arrived.from] >= l.perAddress
	sparesFull := arrived.spare && spares >= maxSpare
	if !addressFull && !sparesFull && len(open) < l.total {
		return hasRoom
	}
	choice := refuse
	for i, u := range open {
		switch {
		case addressFull && u.from != arrived.from, sparesFull && !u.spare:
			// To close it would not help.
		case u.working && held[u.from] <= held[arrived.from]+1:
			// A running request is broken off only for an address that has clearly less.
		case choice == refuse || closesBefore(u, open[choice], held):
			choice = i
		}
	}
	return choice
}

// closesBefore orders the connections that could be closed: first those of the address that holds most, then
// those that wait for their client, then those that have been still longest.
func closesBefore(a, b usage, held map[netip.Prefix]int) bool {
	switch {
	case held[a.from] != held[b.from]:
		return held[a.from] > held[b.from]
	case a.working != b.working:
		return b.working
	}
	return a.lastActive < b.lastActive
}
