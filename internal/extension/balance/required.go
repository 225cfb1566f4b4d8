package balance

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/text/words"
)

// meetRequired empties the leaving brokers, and gives each partition its number of replicas. The
// large ones come first, while there is room for them.
func (s *state) meetRequired() {
	s.setShares(func(p *partition) int {
		if s.due(p) {
			return s.wanted(p)
		}
		return s.onOpen(p)
	})
	for _, p := range s.bySize {
		if p.stuck = ""; s.due(p) {
			p.stuck = s.replace(p)
		}
	}
	s.setShares(s.onOpen)
}

// due reports whether the goal requires other replicas for a partition.
func (s *state) due(p *partition) bool {
	return !p.excluded && (s.wanted(p) != len(p.on) || slices.ContainsFunc(p.on, func(b int) bool { return s.brokers[b].leaving }))
}

// wanted returns the number of replicas that a partition is to have.
func (s *state) wanted(p *partition) int {
	if s.goal.Exactly {
		return s.goal.Replicas
	}
	return max(s.goal.Replicas, len(p.on))
}

// staying returns the replicas that a new assignment may keep.
func (s *state) staying(p *partition) []int {
	return slices.DeleteFunc(slices.Clone(p.on), func(b int) bool { return s.brokers[b].leaving || s.brokers[b].refused })
}

// replace gives a partition the replicas that the goal requires, or returns why it cannot.
func (s *state) replace(p *partition) string {
	if p.Leader < 0 {
		return s.leaderless(p)
	}
	want, next := s.wanted(p), s.staying(p)
	for len(next) > want {
		i := s.spare(p, next)
		next = slices.Delete(next, i, i+1)
	}
	for len(next) < want {
		b, found := s.bestHome(p, next)
		if !found {
			return s.homeless(p, want)
		}
		next = append(next, b)
	}
	if had, has := min(s.racks(p.on), want), s.racks(next); has < had && !s.goal.FewerRacks {
		return fmt.Sprintf("it would lie in %s instead of %d", words.Of(has, "rack"), had)
	}
	// A new replica takes the place of a preferred leader that goes. Otherwise the brokers that
	// stay would lead more, and a new one nothing.
	if last := len(next) - 1; next[0] != p.on[0] && !slices.Contains(p.on, next[last]) {
		next = slices.Insert(next[:last], 0, next[last])
	}
	for _, b := range p.on {
		s.book(p, b, -1)
	}
	for _, b := range next {
		s.book(p, b, 1)
	}
	p.on, p.lagging = next, slices.DeleteFunc(p.lagging, func(b int) bool { return !slices.Contains(next, b) })
	s.changes++
	return ""
}

// spare returns the index of the replica that a partition misses least.
func (s *state) spare(p *partition, on []int) int {
	return slices.Index(on, slices.MinFunc(on, func(a, b int) int {
		return cmp.Or(
			trueFirst(slices.Contains(p.lagging, a), slices.Contains(p.lagging, b)),
			trueFirst(s.inRackOf(on, a) > 1, s.inRackOf(on, b) > 1),
			trueFirst(a != on[0], b != on[0]),
			cmp.Compare(s.brokers[b].weight, s.brokers[a].weight),
		)
	}))
}

// bestHome returns the broker for one more replica beside others.
func (s *state) bestHome(p *partition, others []int) (best int, found bool) {
	better := func(a, b int) bool {
		return cmp.Or(
			cmp.Compare(s.inRackOf(others, a), s.inRackOf(others, b)),
			trueFirst(s.use(a, p.weight()) <= 1+aim, s.use(b, p.weight()) <= 1+aim),
			cmp.Compare(p.count(a), p.count(b)),
			cmp.Compare(s.use(a, p.weight()), s.use(b, p.weight())),
		) < 0
	}
	for _, b := range s.open {
		if s.takes(b, p) && !slices.Contains(others, b) && (!found || better(b, best)) {
			best, found = b, true
		}
	}
	return best, found
}

// homeless says why there are not enough brokers for a partition.
func (s *state) homeless(p *partition, want int) string {
	possible, unable := len(s.staying(p)), -1
	for _, b := range s.open {
		switch {
		case slices.Contains(p.on, b):
		case s.canLead(b, p):
			possible++
		default:
			unable = b
		}
	}
	if possible < want && unable >= 0 {
		return fmt.Sprintf("it is a mirror, and broker %d has no usable client file for its source", s.brokers[unable].ID)
	}
	if possible < want {
		return fmt.Sprintf("it needs %s, and only %d can hold it", words.Of(want, "broker"), possible)
	}
	return "no broker has room for it within the fill limit"
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
