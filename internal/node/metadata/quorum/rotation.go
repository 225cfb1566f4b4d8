package quorum

import (
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// slowFailure is longer than a leader holds a fetch. One that fails after that has probably timed out.
const slowFailure = time.Second

// voterRotation chooses the controllers that a fetcher asks until it has found the leader.
type voterRotation struct {
	asked int // counts the voters that were asked in vain
	// slow is the address of the last controller that took long to fail. It is passed over until slowUntil.
	slow      string
	slowUntil time.Time
}

// afterFailure returns whom to ask after a fetch has failed with res. It keeps away from a controller that may be silent,
// because each fetch from that one costs a whole timeout. epochWasOld says that the fetch has named an old epoch.
func (r *voterRotation) afterFailure(n *Node, from Voter, res FetchResult, took time.Duration, epochWasOld bool) Voter {
	if took >= slowFailure {
		r.slow, r.slowUntil = from.Address(), time.Now().Add(took)
	}
	leader := Voter{NodeID: res.LeaderID, Endpoints: res.LeaderEndpoints}
	if leader.Address() != "" && (leader.Address() != from.Address() || epochWasOld) {
		return leader // from itself, if it has refused only the old epoch
	}
	return r.next(n)
}

// next returns each known controller in turn, but the slow one only if there is no other.
func (r *voterRotation) next(n *Node) Voter {
	known := slices.Concat(n.opts.StaticVoters, n.Status().Voters)
	for _, e := range n.opts.BootstrapServers {
		known = append(known, Voter{NodeID: -1, Endpoints: []types.Endpoint{e}})
	}
	for range known {
		if r.asked++; known[r.asked%len(known)].Address() != r.slow || !time.Now().Before(r.slowUntil) {
			break
		}
	}
	return known[r.asked%len(known)]
}
