package balance

import (
	"cmp"
	"math"
	"slices"
)

// leaderBytesPerSecond is what leading weighs beside the writes. So quiet partitions are divided
// by their number, and a trickle of writes does not move leaders back and forth.
const leaderBytesPerSecond = 64 << 10

func (p *partition) leaderWeight() int64 { return p.BytesPerSecond + leaderBytesPerSecond }

// evenLeaders changes the order of replicas. That copies nothing.
func (s *state) evenLeaders() {
	led, total := make([]int64, len(s.brokers)), int64(0)
	var free []*partition
	for _, p := range s.bySize {
		if len(p.on) > 0 {
			led[p.on[0]] += p.leaderWeight()
		}
		if len(p.on) > 1 && p.stuck == "" && s.free(p) {
			free = append(free, p)
		}
	}
	for _, b := range s.open {
		total += led[b]
	}
	mean := float64(total) / float64(max(1, len(s.open)))
	off := func(b int) float64 { return float64(led[b])/mean - 1 }
	if !slices.ContainsFunc(s.open, func(b int) bool { return math.Abs(off(b)) > tolerance }) {
		return
	}
	slices.SortStableFunc(free, func(a, b *partition) int { return cmp.Compare(b.BytesPerSecond, a.BytesPerSecond) })
	for changed := true; changed; { // each change lowers the sum of the squares of led
		changed = false
		for _, p := range free {
			from, w := p.on[0], p.leaderWeight()
			to := slices.MinFunc(p.on[1:], func(a, b int) int { return cmp.Compare(led[a], led[b]) })
			if s.canLead(to, p) && 2*(led[from]-led[to]) >= 3*w && off(from)-off(to) > aim {
				led[from], led[to] = led[from]-w, led[to]+w
				p.on[slices.Index(p.on, to)], p.on[0] = from, to
				changed = true
			}
		}
	}
}
