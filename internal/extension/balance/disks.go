package balance

import (
	"cmp"
	"math"
	"slices"
)

// Brokers are left alone while all are within tolerance of their shares. Once one is not, they are
// brought within aim. So the writes of the next minute do not call for another plan.
const (
	tolerance = 0.10
	aim       = 0.05
)

// use returns the weight of an open broker, with moreBytes, as a multiple of its share.
func (s *state) use(b int, moreBytes int64) float64 {
	return float64(s.brokers[b].weight+moreBytes) / s.brokers[b].share
}

// unevenness is what the moves between disks lower. It grows with the square of the distance from
// the aim. So two brokers are evened out even if something keeps both away from their shares.
func (s *state) unevenness(b int, moreBytes int64) float64 {
	beyond := max(0, math.Abs(s.use(b, moreBytes)-1)-aim)
	return beyond * beyond * s.brokers[b].share
}

// gain returns by how much the unevenness falls if so many bytes move.
func (s *state) gain(from, to int, bytes int64) float64 {
	return (s.unevenness(from, 0) - s.unevenness(from, -bytes)) + (s.unevenness(to, 0) - s.unevenness(to, bytes))
}

// pass says which moves a sweep makes.
type pass struct {
	// lead is how many more replicas of the topic the source must have than the target.
	lead int32
	// overshoot allows moves that carry one of the two brokers beyond its aim.
	overshoot bool
}

// passes begin with the moves that also spread a topic, and that no other move has to make up for.
var passes = []pass{{2, false}, {1, false}, {math.MinInt32, false}, {2, true}, {1, true}, {math.MinInt32, true}}

func (s *state) evenDisks() {
	if !slices.ContainsFunc(s.open, func(b int) bool { return math.Abs(s.use(b, 0)-1) > tolerance }) {
		return
	}
	for _, p := range passes {
		s.sweep(p)
	}
}

// sweep looks at each replica at most once. It always takes the next one of the fullest broker.
func (s *state) sweep(how pass) {
	held, sources := s.held(), slices.Clone(s.open)
	if how.overshoot {
		for _, partitions := range held {
			slices.Reverse(partitions)
		}
	}
	for len(sources) > 0 {
		from := slices.MaxFunc(sources, func(a, b int) int { return cmp.Compare(s.use(a, 0), s.use(b, 0)) })
		targets, moved := s.emptier(from), false
		for len(targets) > 0 && len(held[from]) > 0 && !moved {
			p := held[from][0]
			held[from] = held[from][1:]
			if to, found := s.target(p, from, targets, how); found {
				s.move(p, from, to)
				moved = true
			}
		}
		if !moved {
			sources = slices.DeleteFunc(sources, func(b int) bool { return b == from })
		}
	}
}

// emptier returns the brokers that should take data from one.
func (s *state) emptier(from int) (targets []int) {
	full := s.use(from, 0)
	for _, b := range s.open {
		if use := s.use(b, 0); full-use > aim && (full > 1+aim || use < 1-aim) {
			targets = append(targets, b)
		}
	}
	return targets
}

// target returns the emptiest of some brokers to which it is worth moving a replica.
func (s *state) target(p *partition, from int, targets []int, how pass) (best int, found bool) {
	w := p.weight()
	if !how.overshoot && s.use(from, -w) < 1-aim {
		return 0, false
	}
	for _, to := range targets {
		if !s.mayMove(p, from, to) || p.count(from)-p.count(to) < how.lead || found && s.use(to, 0) >= s.use(best, 0) {
			continue
		}
		// A move that merely lets the two change places is not worth its bytes.
		before, after := s.use(from, 0)-s.use(to, 0), s.use(from, -w)-s.use(to, w)
		if after >= -before/2 && (how.overshoot || s.use(to, w) <= 1+aim) && s.gain(from, to, w) > 1 {
			best, found = to, true
		}
	}
	return best, found
}
