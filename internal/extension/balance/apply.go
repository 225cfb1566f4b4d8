package balance

import "slices"

// After returns the cluster as it is when moves have ended. New replicas are in sync.
func (c Cluster) After(moves []Move) Cluster {
	type place struct {
		topic     string
		partition int32
	}
	targets, gained := make(map[place][]int32, len(moves)), map[int32]int64{}
	for _, m := range moves {
		targets[place{m.Topic, m.Partition}] = m.To
	}
	next := Cluster{slices.Clone(c.Brokers), slices.Clone(c.Partitions)}
	for i := range next.Partitions {
		p := &next.Partitions[i]
		to, moved := targets[place{p.Topic, p.ID}]
		if !moved {
			continue
		}
		for _, id := range p.Replicas {
			gained[id] -= p.SizeBytes
		}
		for _, id := range to {
			gained[id] += p.SizeBytes
		}
		p.ISR = slices.DeleteFunc(slices.Clone(to), func(id int32) bool { return slices.Contains(p.Replicas, id) && !slices.Contains(p.ISR, id) })
		if p.Replicas = to; !slices.Contains(to, p.Leader) && len(p.ISR) > 0 {
			p.Leader = p.ISR[0]
		}
	}
	for i := range next.Brokers {
		next.Brokers[i].RoomBytes -= gained[next.Brokers[i].ID]
	}
	return next
}
