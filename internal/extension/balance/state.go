package balance

import (
	"cmp"
	"fmt"
	"slices"
)

// replicaBytes is what a replica weighs beside its log. It costs files and memory even while it is
// empty, and is likely to fill. So a cluster with little data is balanced by numbers.
const replicaBytes = 1 << 20

// Why a broker gets no replicas.
const (
	closedDown         = "down"
	closedCordoned     = "cordoned"
	closedLeaving      = "leaving"
	closedLeftOut      = "left out"
	closedUnregistered = "not registered"
)

// state is a cluster while it is planned. Brokers are named by their index.
type state struct {
	goal       Goal
	brokers    []broker
	open       []int // the brokers that may get replicas
	partitions []partition
	bySize     []*partition // the largest first
	topics     []*topic
	changes    int
	// rackCapacity is that of the open brokers, by rack. openRacks counts the racks that have any.
	rackCapacity []float64
	openRacks    int
}

type broker struct {
	Broker
	rack   int
	closed string
	// refused is true if a controller takes no assignment that names it, not even as a replica
	// that stays.
	refused, leaving bool
	weight           int64
	limitBytes       int64 // what it holds and has room for; no move changes that
	capacity         float64
	share            float64 // of the weight on the open brokers
}

type partition struct {
	*Partition
	topic    *topic
	on       []int
	lagging  []int // the replicas that are not in sync
	excluded bool  // by Goal.Only
	stuck    string
}

func (p *partition) weight() int64 { return p.SizeBytes + replicaBytes }

type topic struct {
	partitions []*partition // the largest first
	counts     []int32      // its replicas by broker; nil if it has one partition
	shares     []float32    // of those replicas
}

// count returns how many replicas of its topic a broker has.
func (p *partition) count(b int) int32 {
	switch {
	case p.topic.counts != nil:
		return p.topic.counts[b]
	case slices.Contains(p.on, b):
		return 1
	}
	return 0
}

func newState(c Cluster, g Goal) *state {
	s := &state{goal: g, partitions: make([]partition, len(c.Partitions))}
	index := s.addBrokers(c)
	only := map[string]bool{}
	for _, name := range g.Only {
		only[name] = true
	}
	for i := range c.Partitions {
		p := &s.partitions[i]
		p.Partition, p.excluded = &c.Partitions[i], g.Only != nil && !only[c.Partitions[i].Topic]
		for _, id := range p.Replicas {
			if p.on = append(p.on, index[id]); !slices.Contains(p.ISR, id) {
				p.lagging = append(p.lagging, index[id])
			}
			s.brokers[index[id]].weight += p.weight()
			s.brokers[index[id]].limitBytes += p.SizeBytes
		}
		s.bySize = append(s.bySize, p)
	}
	slices.SortStableFunc(s.bySize, func(a, b *partition) int { return cmp.Compare(b.SizeBytes, a.SizeBytes) })
	s.addTopics()
	s.openRacks = s.racks(s.open)
	return s
}

// addBrokers also adds those that are only named as replicas, and returns the index of each id.
func (s *state) addBrokers(c Cluster) map[int32]int {
	index, racks := map[int32]int{}, map[string]int{}
	for i, given := range c.Brokers {
		if _, known := racks[given.Rack]; !known {
			racks[given.Rack] = len(racks)
		}
		b := broker{Broker: given, rack: racks[given.Rack], limitBytes: given.RoomBytes, refused: given.Cordoned, leaving: slices.Contains(s.goal.Leaving, given.ID)}
		switch {
		case b.Down:
			b.closed = closedDown
		case b.leaving && s.goal.Only != nil: // it keeps its other topics
			b.closed = closedLeftOut
		case b.leaving:
			b.closed = closedLeaving
		case b.Cordoned:
			b.closed = closedCordoned
		default:
			s.open = append(s.open, i)
		}
		index[b.ID], s.brokers = i, append(s.brokers, b)
	}
	for i := range c.Partitions {
		for _, id := range c.Partitions[i].Replicas {
			if _, known := index[id]; !known {
				index[id] = len(s.brokers)
				s.brokers = append(s.brokers, broker{
					Broker: Broker{ID: id}, rack: noRack, closed: closedUnregistered, refused: true, leaving: s.goal.Even || slices.Contains(s.goal.Leaving, id),
				})
			}
		}
	}
	return index
}

func (s *state) addTopics() {
	byName := map[string]*topic{}
	for _, p := range s.bySize {
		if p.topic = byName[p.Topic]; p.topic == nil {
			p.topic = &topic{}
			byName[p.Topic], s.topics = p.topic, append(s.topics, p.topic)
		}
		p.topic.partitions = append(p.topic.partitions, p)
	}
	for _, t := range s.topics {
		if len(t.partitions) == 1 {
			continue
		}
		t.counts = make([]int32, len(s.brokers))
		for _, p := range t.partitions {
			for _, b := range p.on {
				t.counts[b]++
			}
		}
	}
}

// book adds a replica to the sums of a broker, or with n = -1 takes it off.
func (s *state) book(p *partition, b int, n int32) {
	s.brokers[b].weight += int64(n) * p.weight()
	s.brokers[b].RoomBytes -= int64(n) * p.SizeBytes
	if p.topic.counts != nil {
		p.topic.counts[b] += n
	}
}

// move puts a replica in the place of another, so a preferred leader is followed by the new one.
func (s *state) move(p *partition, from, to int) {
	s.book(p, from, -1)
	s.book(p, to, 1)
	p.on[slices.Index(p.on, from)] = to
	s.changes++
}

// takes reports whether an open broker can take a replica of a partition.
func (s *state) takes(b int, p *partition) bool {
	at := &s.brokers[b]
	return (at.CapacityBytes == 0 || at.RoomBytes > p.SizeBytes) && !slices.Contains(p.on, b) && s.canLead(b, p)
}

// canLead is false if a mirror would stop copying with a broker as its leader.
func (s *state) canLead(b int, p *partition) bool { return !p.IsMirror || !s.brokers[b].NoMirrors }

// mayMove reports whether a replica can move without costing its partition a rack.
func (s *state) mayMove(p *partition, from, to int) bool {
	return s.takes(to, p) && (s.brokers[from].rack == s.brokers[to].rack || s.inRackOf(p.on, to) == 0 || s.inRackOf(p.on, from) > 1)
}

// free reports whether a partition may move for the sake of balance.
func (s *state) free(p *partition) bool {
	return !p.excluded && p.Leader >= 0 && len(p.lagging) == 0 && !slices.ContainsFunc(p.on, func(b int) bool { return s.brokers[b].closed != "" })
}

// pinned returns why a partition is not free, or "".
func (s *state) pinned(p *partition) string {
	if p.Leader < 0 {
		return s.leaderless(p)
	}
	for _, b := range p.on {
		if at := &s.brokers[b]; at.closed != "" {
			return fmt.Sprintf("it has a replica on broker %d, which is %s", at.ID, at.closed)
		}
	}
	if len(p.lagging) > 0 {
		return fmt.Sprintf("its replica on broker %d is not in sync", s.brokers[p.lagging[0]].ID)
	}
	return ""
}

func (s *state) leaderless(p *partition) string {
	if len(p.on) == 1 {
		if at := &s.brokers[p.on[0]]; at.closed == closedDown || at.closed == closedUnregistered {
			return fmt.Sprintf("its only replica is on broker %d, which is %s", at.ID, at.closed)
		}
	}
	return "it has no leader to copy from"
}

func (s *state) ids(on []int) []int32 {
	ids := make([]int32, len(on))
	for i, b := range on {
		ids[i] = s.brokers[b].ID
	}
	return ids
}

func (s *state) loads() []Load {
	loads := make([]Load, len(s.brokers))
	for i := range s.partitions {
		p := &s.partitions[i]
		for n, b := range p.on {
			loads[b].Replicas++
			if loads[b].SizeBytes += p.SizeBytes; n == 0 {
				loads[b].Leaders++
			}
		}
	}
	return loads
}

// held returns the free partitions of each broker, the largest first.
func (s *state) held() [][]*partition {
	held := make([][]*partition, len(s.brokers))
	for _, p := range s.bySize {
		if s.free(p) {
			for _, b := range p.on {
				held[b] = append(held[b], p)
			}
		}
	}
	return held
}
