package staged

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/mirror/obstacle"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// ActiveMs is how long a client is named after its last write or commit.
const ActiveMs = 10_000

// Writer is a producer of the cluster that is left.
type Writer struct {
	// Name is "" if the brokers do not identify it.
	Name   string
	Topics []string
	// Transactional is true if Name has its transactional ID.
	Transactional bool
}

// Blocker is a client that keeps a drain waiting.
type Blocker struct {
	Client   string   `json:"client"`
	Activity string   `json:"activity"`
	Topics   []string `json:"topics"`
	// Anonymous is true for a producer of which only the topics are useful.
	Anonymous bool `json:"anonymous,omitempty"`
}

// SameClients reports whether two lists have the same clients.
func SameClients(a, b []Blocker) bool {
	return slices.EqualFunc(a, b, func(x, y Blocker) bool { return x.Client == y.Client })
}

// blockers returns the clients that still use the cluster that is left, and the groups that have moved too early.
func (r *HandoverReading) blockers(s *State) (all []Blocker) {
	recently := fmt.Sprintf(" in the last %d s", ActiveMs/1000)
	for _, g := range r.Groups {
		b := Blocker{Client: "group " + g.Name, Topics: g.Topics}
		switch {
		case g.Members > 0:
			b.Activity = strings.TrimSuffix(words.Of(g.Members, "member")+": "+obstacle.Some(g.Clients, ", "), ": ")
		case g.Pending:
			b.Activity = "committing in an open transaction"
		case g.TargetMembers > 0 && s.Handed.Commits[g.Name] == nil:
			b.Activity = "moved too early: stop it until the switch"
		case g.Committing:
			b.Activity = "committed" + recently
		default:
			continue
		}
		all = append(all, b)
	}
	for _, w := range r.Writers {
		all = append(all, Blocker{
			Client: cmp.Or(w.Name, "unidentified producer"), Activity: "wrote" + recently, Topics: w.Topics, Anonymous: !w.Transactional,
		})
	}
	return all
}

func waitingFor(where string, blockers []Blocker) Order {
	var clients []string
	for _, b := range blockers {
		clients = append(clients, fmt.Sprintf("%s on %s (%s)", b.Client, obstacle.Some(b.Topics, ", "), b.Activity))
	}
	o := order(Waits, "Waiting for clients %s: %s", where, obstacle.Some(clients, "; "))
	o.Blockers = blockers
	return o
}

// silentIn waits until nothing changes in the cluster that is left, which is called where. Once the journal has its
// ends and commits, it is enough that they are the same.
func (p *Plan) silentIn(where string, s *State, r *HandoverReading) (Order, bool) {
	for _, g := range r.Groups {
		if g.Members > 0 || g.Pending {
			return waitingFor(where, r.blockers(s)), false
		}
	}
	unchanged := s.Handed.Ends != nil && r.Grown(&s.Handed) == 0 && r.committedSince(&s.Handed) == ""
	quiet := unchanged || r.StillMs >= p.QuietMs
	if blockers := r.blockers(s); !quiet && len(blockers) > 0 {
		return waitingFor(where, blockers), false
	}
	for _, l := range r.Logs {
		if l.Open {
			return order(Waits, "Waiting for an open transaction in %v %s to end or time out", l.At, where), false
		}
	}
	if !quiet {
		return order(Waits, "Checking that nothing is written or committed %s for %d s: %d s left",
			where, (p.QuietMs+999)/1000, (p.QuietMs-r.StillMs+999)/1000), false
	}
	for _, l := range r.Logs {
		if l.Unreplicated > 0 {
			return order(Waits, "%v is under-replicated %s, with %s above the high watermark. Bring its replicas back in sync",
				l.At, where, words.Of(l.Unreplicated, "offset")), false
		}
	}
	return Order{}, true
}
