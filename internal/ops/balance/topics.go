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
	held := s.held()
	for _, t := range s.topics {
		if t.counts == nil {
			continue
		}
		var total, fewest int32 = 0, math.MaxInt32
		for _, b := range s.open {
			total, fewest = total+t.counts[b], min(fewest, t.counts[b])
		}
		mean := float64(total) / float64(len(s.open))
		low, high := int32(mean*(1-tolerance)), int32(math.Ceil(mean*(1+tolerance)))
		uneven := func(many, few int32) bool { return many-few >= 2 && (many > high || few < low) }
		for _, p := range slices.Backward(t.partitions) {
			for i := 0; i < len(p.on) && s.free(p); i++ {
				if from := p.on[i]; uneven(t.counts[from], fewest) {
					s.spread(p, from, uneven, held)
				}
			}
		}
	}
}

// spread moves one replica. If the disks do not allow that, it exchanges it for one of a similar size.
func (s *state) spread(p *partition, from int, uneven func(many, few int32) bool, held [][]*partition) {
	harmless := func(to int) bool { return s.gain(from, to, p.weight()) >= 0 }
	best := -1
	for _, to := range s.open {
		if !uneven(p.count(from), p.count(to)) || !s.mayMove(p, from, to) {
			continue
		}
		if best < 0 || cmp.Or(trueFirst(harmless(to), harmless(best)), cmp.Compare(p.count(to), p.count(best)), cmp.Compare(s.use(to, 0), s.use(best, 0))) < 0 {
			best = to
		}
	}
	switch {
	case best < 0:
	case harmless(best):
		s.move(p, from, best)
	default:
		s.exchange(p, from, best, held[best])
	}
}

func (s *state) exchange(p *partition, from, to int, partners []*partition) {
	at, _ := slices.BinarySearchFunc(partners, p.SizeBytes, func(q *partition, size int64) int { return cmp.Compare(size, q.SizeBytes) })
	for _, q := range partners[max(0, at-maxPartners):min(len(partners), at+maxPartners)] {
		if q.count(to) > q.count(from) && slices.Contains(q.on, to) && s.mayMove(q, to, from) && s.gain(from, to, p.weight()-q.weight()) >= 0 {
			s.move(p, from, to)
			s.move(q, to, from)
			return
		}
	}
}
