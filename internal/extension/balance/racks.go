package balance

import (
	"cmp"
	"slices"
)

// noRack is the rack of a broker that is not registered. It counts as none.
const noRack = -1

// inRackOf counts the replicas that lie in the rack of a broker.
func (s *state) inRackOf(on []int, b int) (n int) {
	for _, other := range on {
		if s.brokers[other].rack == s.brokers[b].rack {
			n++
		}
	}
	return n
}

// racks counts the racks of some brokers.
func (s *state) racks(on []int) (n int) {
	for i, b := range on {
		if s.brokers[b].rack != noRack && s.inRackOf(on[:i], b) == 0 {
			n++
		}
	}
	return n
}

// repairRacks moves replicas that share a rack into racks that their partition does not use.
func (s *state) repairRacks() {
	for _, p := range s.bySize {
		for s.free(p) && s.racks(p.on) < min(s.openRacks, len(p.on)) {
			to, found := s.bestHome(p, p.on)
			if !found || s.inRackOf(p.on, to) > 0 {
				break
			}
			s.move(p, slices.MinFunc(p.on, func(a, b int) int {
				return cmp.Or(trueFirst(s.inRackOf(p.on, a) > 1, s.inRackOf(p.on, b) > 1), cmp.Compare(s.use(b, 0), s.use(a, 0)))
			}), to)
		}
	}
}
