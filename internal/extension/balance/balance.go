package balance

import "slices"

// Broker is a registered broker.
type Broker struct {
	ID int32
	// Rack is empty if it has none. All such brokers count as one rack.
	Rack           string
	Down, Cordoned bool
	// NoMirrors is true if it cannot copy from the source of a mirror. It then gets no replica or leadership of one.
	NoMirrors bool
	// CapacityBytes is the size of its disks, or 0 if that is not known. RoomBytes is how much
	// more they may take. It counts only with a capacity, and is negative if they hold too much.
	CapacityBytes, RoomBytes int64
}

// Partition is a partition that does not move at present.
type Partition struct {
	Topic         string
	ID            int32
	Replicas, ISR []int32
	Leader        int32 // -1: none
	SizeBytes     int64
	// BytesPerSecond is what producers write to it.
	BytesPerSecond int64
	IsMirror       bool
}

// Cluster is what a plan starts from. The order of its lists breaks ties.
type Cluster struct {
	Brokers    []Broker
	Partitions []Partition
}

// Goal says what a plan is for. Whatever it does not ask for stays as it is.
type Goal struct {
	// Leaving are the brokers that must be left without replicas.
	Leaving []int32
	// Replicas is how many a partition has at least. With Exactly it has no more either.
	Replicas int
	Exactly  bool
	// FewerRacks lets a partition lose a rack if the goal cannot be reached otherwise.
	FewerRacks bool
	// Even repairs racks, evens out the disks and spreads the topics. Leaders evens out the
	// preferred leaders.
	Even, Leaders bool
	// Only names the topics that may move. Nil means all.
	Only []string
}

// Move gives a partition other replicas, or the same ones in another order.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	From      []int32 `json:"from"`
	To        []int32 `json:"to"`
	// Source is the leader, from which each new replica copies SizeBytes.
	Source    int32 `json:"source"`
	SizeBytes int64 `json:"bytes"`
}

// Adding returns the brokers that get a new replica.
func (m *Move) Adding() []int32 {
	return slices.DeleteFunc(slices.Clone(m.To), func(id int32) bool { return slices.Contains(m.From, id) })
}

// Stuck is a partition that cannot move.
type Stuck struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Why       string `json:"why"`
}

// Load is what a broker holds. Leaders counts the partitions whose preferred leader it is.
type Load struct {
	Replicas  int   `json:"replicas"`
	Leaders   int   `json:"leaders"`
	SizeBytes int64 `json:"bytes"`
}

// Change is what a plan does to a broker.
type Change struct {
	Broker int32  `json:"broker"`
	Rack   string `json:"rack,omitempty"`
	// Closed says why it gets no replicas, or is empty.
	Closed string `json:"closed,omitempty"`
	Before Load   `json:"before"`
	After  Load   `json:"after"`
}

// Plan is the way to a goal.
type Plan struct {
	Brokers []Change `json:"brokers"`
	Moves   []Move   `json:"moves"`
	// Stuck are the partitions that keep the goal from being reached. With Goal.Even, they are
	// all that had to stay where they are.
	Stuck []Stuck `json:"stuck"`
}

// maxRounds bounds the work. Random clusters need fewer than twenty.
const maxRounds = 200

// Make returns the moves that take a cluster to a goal, as far as that can be reached.
func Make(c Cluster, g Goal) Plan {
	s := newState(c, g)
	before := s.loads()
	for range maxRounds {
		changes := s.changes
		if s.meetRequired(); g.Even {
			s.repairRacks()
			s.evenDisks()
			s.spreadTopics()
		}
		if s.changes == changes {
			break
		}
	}
	if g.Leaders {
		s.evenLeaders()
	}
	plan := Plan{Moves: []Move{}, Stuck: []Stuck{}}
	for i, after := range s.loads() {
		b := &s.brokers[i]
		plan.Brokers = append(plan.Brokers, Change{Broker: b.ID, Rack: b.Rack, Closed: b.closed, Before: before[i], After: after})
	}
	for i := range s.partitions {
		p := &s.partitions[i]
		if to := s.ids(p.on); !slices.Equal(to, p.Replicas) {
			plan.Moves = append(plan.Moves, Move{Topic: p.Topic, Partition: p.ID, From: p.Replicas, To: to, Source: p.Leader, SizeBytes: p.SizeBytes})
		}
		why := p.stuck
		if why == "" && g.Even && !p.excluded {
			why = s.pinned(p)
		}
		if why != "" {
			plan.Stuck = append(plan.Stuck, Stuck{p.Topic, p.ID, why})
		}
	}
	return plan
}
