package balance

import "slices"

// demand is an amount that the open brokers share, such as bytes or the replicas of a topic. A
// partition that has a replica for every rack needs one in each, so every rack holds at least
// least and at most most.
type demand struct{ total, least, most float64 }

// add counts a partition that has n replicas on the open brokers, each of this weight.
func (d *demand) add(n, racks int, weight float64) {
	d.total += float64(n) * weight
	if d.most += float64(min(n, max(1, n-racks+1))) * weight; n >= racks {
		d.least += weight
	}
}

// setCapacities notes the sizes of the open brokers and of their racks. If one does not tell its
// size, all count as equal. One that has no room for its part of so many bytes counts as smaller.
func (s *state) setCapacities(bytes float64) {
	known := !slices.ContainsFunc(s.open, func(b int) bool { return s.brokers[b].CapacityBytes <= 0 })
	level := 0.0 // bytes for each byte of capacity
	for range maxLevelings {
		sum := 0.0
		for _, b := range s.open {
			at := &s.brokers[b]
			if at.capacity = 1; known {
				at.capacity = float64(at.CapacityBytes)
			}
			if limit := float64(max(1, at.limitBytes)); known && at.capacity*level > limit {
				at.capacity = limit / level
			}
			sum += at.capacity
		}
		level = bytes / sum
	}
	s.rackCapacity = make([]float64, len(s.brokers))
	for _, b := range s.open {
		s.rackCapacity[s.brokers[b].rack] += s.brokers[b].capacity
	}
}

// maxLevelings is how often what full brokers cannot take is passed on to the others.
const maxLevelings = 8

// divide tells each open broker its share: in proportion to its capacity, as far as racks allow. A
// share that racks put out of reach would have every move count against it.
func (s *state) divide(d demand, give func(b int, share float64)) {
	ofRack := func(capacity, level float64) float64 { return min(max(capacity*level, d.least), d.most) }
	var capacities []float64
	var sum float64
	for _, c := range s.rackCapacity {
		if c > 0 {
			capacities, sum = append(capacities, c), sum+c
		}
	}
	level := d.total / sum
	if slices.ContainsFunc(capacities, func(c float64) bool { return ofRack(c, level) != c*level }) {
		const halvings = 40
		low, high := 0.0, d.total/slices.Min(capacities)
		for range halvings {
			level, sum = (low+high)/2, 0
			for _, c := range capacities {
				sum += ofRack(c, level)
			}
			if sum < d.total {
				low = level
			} else {
				high = level
			}
		}
	}
	for _, b := range s.open {
		at := &s.brokers[b]
		give(b, ofRack(s.rackCapacity[at.rack], level)*at.capacity/s.rackCapacity[at.rack])
	}
}

// setShares divides the weight of the partitions, each with so many replicas on open brokers.
func (s *state) setShares(replicas func(*partition) int) {
	var d demand
	for _, p := range s.bySize {
		d.add(replicas(p), s.openRacks, float64(p.weight()))
	}
	s.setCapacities(d.total)
	s.divide(d, func(b int, share float64) { s.brokers[b].share = max(1, share) })
}

// onOpen counts the replicas that a partition has on open brokers.
func (s *state) onOpen(p *partition) (n int) {
	for _, b := range p.on {
		if s.brokers[b].closed == "" {
			n++
		}
	}
	return n
}
