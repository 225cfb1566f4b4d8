package balance

import (
	"cmp"
	"math"
	"slices"
)

// maxPartners bounds how many replicas on each side of a size are tried for an exchange.
const maxPartners = 64

// spreadTopics moves replicas from brokers that have many of a topic to those that have few. It
// takes the small partitions first, and never makes the disks more uneven.
func (s *state) spreadTopics() {
	if len(s.open) < 2 {
		return
	}
	for _, t := range s.topics {
		s.shareTopic(t)
	}
	held := s.held()
	for _, t := range s.topics {
		if t.counts == nil {
			continue
		}
		neediest := s.neediest(t)
		for _, p := range slices.Backward(t.partitions) {
			for i := 0; i < len(p.on) && s.free(p); i++ {
				if from := p.on[i]; t.uneven(from, neediest) && s.spread(p, from, held) {
					neediest = s.neediest(t)
				}
			}
		}
	}
}

func (s *state) shareTopic(t *topic) {
	if t.counts == nil {
		return
	}
	var d demand
	for _, p := range t.partitions {
		d.add(s.onOpen(p), s.openRacks, 1)
	}
	if t.shares == nil {
		t.shares = make([]float32, len(s.brokers))
	}
	s.divide(d, func(b int, share float64) { t.shares[b] = float32(share) })
}

func (s *state) neediest(t *topic) int {
	return slices.MinFunc(s.open, func(a, b int) int { return cmp.Compare(t.surplus(a), t.surplus(b)) })
}

func (t *topic) surplus(b int) float64 { return float64(t.counts[b]) - float64(t.shares[b]) }

// uneven reports whether a replica should move. With equal shares, the two must differ by two.
func (t *topic) uneven(from, to int) bool {
	return t.surplus(from)-t.surplus(to) >= 1.5 &&
		(float64(t.counts[from]) > math.Ceil(float64(t.shares[from])*(1+tolerance)) || float64(t.counts[to]) < math.Floor(float64(t.shares[to])*(1-tolerance)))
}

// spread moves one replica. If the disks do not allow that, it exchanges it for one of a similar size.
func (s *state) spread(p *partition, from int, held [][]*partition) (moved bool) {
	t, best, bestHarmless, changes := p.topic, -1, false, s.changes
	for _, to := range s.open {
		if bestHarmless && t.surplus(to) > t.surplus(best) || !t.uneven(from, to) || !s.mayMove(p, from, to) {
			continue
		}
		harmless := s.gain(from, to, p.weight()) >= 0
		if best < 0 || cmp.Or(trueFirst(harmless, bestHarmless), cmp.Compare(t.surplus(to), t.surplus(best)), cmp.Compare(s.use(to, 0), s.use(best, 0))) < 0 {
			best, bestHarmless = to, harmless
		}
	}
	switch {
	case best < 0:
	case bestHarmless:
		s.move(p, from, best)
	default:
		s.exchange(p, from, best, held[best])
	}
	return s.changes > changes
}

func (s *state) exchange(p *partition, from, to int, partners []*partition) {
	at, _ := slices.BinarySearchFunc(partners, p.SizeBytes, func(q *partition, size int64) int { return cmp.Compare(size, q.SizeBytes) })
	for _, q := range partners[max(0, at-maxPartners):min(len(partners), at+maxPartners)] {
		if q.topic != p.topic && s.spares(q, to, from) && slices.Contains(q.on, to) && s.mayMove(q, to, from) && s.gain(from, to, p.weight()-q.weight()) >= 0 {
			s.move(p, from, to)
			s.move(q, to, from)
			return
		}
	}
}

// spares reports whether a replica can move without making its topic less even.
func (s *state) spares(p *partition, from, to int) bool {
	const almostOne = 0.99 // shares are rounded
	return p.topic.counts == nil || p.topic.surplus(from)-p.topic.surplus(to) >= almostOne
}
