package assignor

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// unit is one partition.
type unit struct {
	topic     types.UUID
	partition int32
}

func compareUnits(a, b unit) int {
	if c := CompareIDs(a.topic, b.topic); c != 0 {
		return c
	}
	return int(a.partition) - int(b.partition)
}

// pool holds the partitions of all topics that have the same subscribers.
//
// Uniform works in two steps. level decides how many partitions of each pool every member
// gets, without looking at single partitions. deal then decides which ones, and lets
// members keep what they have up to that number.
type pool struct {
	topics []types.UUID // ascending
	shares []*share     // one per subscriber, sorted by member number
	free   []unit       // partitions without an owner
}

// share is the part of a pool that belongs to one member.
type share struct {
	member int
	units  []unit // the partitions that it has; at first those of its present target
	count  int    // how many partitions it gets
	market int    // index in leveller.markets
}

// builder computes one assignment. It numbers the members in the order of their ids, so
// that the result does not depend on the order of the input.
type builder struct {
	in    Input
	order []int // member numbers -> index in in.Members
	pools []*pool
}

// Uniform distributes the partitions evenly and moves as few as possible.
func Uniform(in Input) []Assignment {
	if len(in.Members) == 0 {
		return nil
	}
	b := newBuilder(in)
	level(len(b.order), b.pools)
	for _, p := range b.pools {
		b.deal(p)
	}
	return b.result()
}

func newBuilder(in Input) *builder {
	b := &builder{in: in, order: make([]int, len(in.Members))}
	for i := range b.order {
		b.order[i] = i
	}
	slices.SortFunc(b.order, func(x, y int) int { return strings.Compare(in.Members[x].ID, in.Members[y].ID) })
	readers := map[types.UUID][]int{} // member numbers
	var topics []types.UUID
	for n := range b.order {
		for _, t := range b.member(n).Topics {
			if readers[t] == nil {
				topics = append(topics, t)
			}
			readers[t] = append(readers[t], n)
		}
	}
	slices.SortFunc(topics, CompareIDs)
	pools := map[string]*pool{}
	of := make(map[types.UUID]*pool, len(topics))
	var key []byte
	for _, t := range topics {
		key = key[:0]
		for _, n := range readers[t] {
			key = binary.AppendUvarint(key, uint64(n))
		}
		p := pools[string(key)]
		if p == nil {
			p = newPool(readers[t])
			pools[string(key)] = p
			b.pools = append(b.pools, p)
		}
		p.topics = append(p.topics, t)
		of[t] = p
	}
	b.keep(of)
	return b
}

func newPool(readers []int) *pool {
	p := &pool{shares: make([]*share, len(readers))}
	all := make([]share, len(readers))
	for i, n := range readers {
		all[i].member = n
		p.shares[i] = &all[i]
	}
	return p
}

func (b *builder) member(n int) *Member { return &b.in.Members[b.order[n]] }

// keep gives each member the partitions of its present target that it still subscribes
// to. The others are free. It checks every partition, because a target can come from the
// leader of a classic group, which may have assigned partitions twice or ones that do not
// exist.
func (b *builder) keep(of map[types.UUID]*pool) {
	taken := make(map[types.UUID][]bool, len(of))
	for t := range of {
		taken[t] = make([]bool, b.in.Topics[t].Partitions)
	}
	for n := range b.order {
		for _, t := range b.member(n).Target {
			p, ok := of[t.TopicID]
			if !ok {
				continue
			}
			i, ok := slices.BinarySearchFunc(p.shares, n, func(s *share, n int) int { return s.member - n })
			if !ok {
				continue
			}
			for _, x := range t.Partitions {
				if x >= 0 && int(x) < len(taken[t.TopicID]) && !taken[t.TopicID][x] {
					taken[t.TopicID][x] = true
					p.shares[i].units = append(p.shares[i].units, unit{t.TopicID, x})
				}
			}
		}
	}
	for _, p := range b.pools {
		for _, t := range p.topics {
			for x, owned := range taken[t] {
				if !owned {
					p.free = append(p.free, unit{t, int32(x)})
				}
			}
		}
	}
}

// near reports whether a member is in the rack of one of the partition's replicas. It
// returns true if either the member's rack or the replicas' racks are unknown.
func (b *builder) near(n int, u unit) bool {
	rack, racks := b.member(n).Rack, b.in.Topics[u.topic].Racks
	return rack == "" || racks == nil || slices.Contains(racks(u.partition), rack)
}

// deal gives each member its number of partitions of a pool. A member that has too many
// gives up those in other racks first, then the last ones. A member that has too few gets
// partitions in its own rack first.
func (b *builder) deal(p *pool) {
	for _, s := range p.shares {
		if over := len(s.units) - s.count; over > 0 {
			slices.SortFunc(s.units, func(x, y unit) int {
				if nx, ny := b.near(s.member, x), b.near(s.member, y); nx != ny {
					if ny {
						return -1
					}
					return 1
				}
				return compareUnits(y, x)
			})
			p.free = append(p.free, s.units[:over]...)
			s.units = s.units[over:]
		}
	}
	slices.SortFunc(p.free, compareUnits)
	b.dealNear(p)
	i := 0
	for _, u := range p.free {
		for len(p.shares[i].units) == p.shares[i].count {
			i++
		}
		p.shares[i].units = append(p.shares[i].units, u)
	}
}

// dealNear gives free partitions to members in the rack of one of their replicas. It does
// nothing if no member has sent its rack.
func (b *builder) dealNear(p *pool) {
	byRack := map[string][]*share{}
	for _, s := range p.shares {
		if r := b.member(s.member).Rack; r != "" && len(s.units) < s.count {
			byRack[r] = append(byRack[r], s)
		}
	}
	if len(byRack) == 0 {
		return
	}
	p.free = slices.DeleteFunc(p.free, func(u unit) bool {
		racks := b.in.Topics[u.topic].Racks
		if racks == nil {
			return false
		}
		for _, r := range racks(u.partition) {
			for len(byRack[r]) > 0 && len(byRack[r][0].units) == byRack[r][0].count {
				byRack[r] = byRack[r][1:]
			}
			if len(byRack[r]) > 0 {
				byRack[r][0].units = append(byRack[r][0].units, u)
				return true
			}
		}
		return false
	})
}

func (b *builder) result() []Assignment {
	units := make([][]unit, len(b.order))
	for _, p := range b.pools {
		for _, s := range p.shares {
			units[s.member] = append(units[s.member], s.units...)
		}
	}
	out := make([]Assignment, len(b.order))
	for n, has := range units {
		slices.SortFunc(has, compareUnits)
		var a Assignment
		for _, u := range has {
			if len(a) == 0 || a[len(a)-1].TopicID != u.topic {
				a = append(a, Partitions{TopicID: u.topic})
			}
			last := &a[len(a)-1]
			last.Partitions = append(last.Partitions, u.partition)
		}
		// If nothing has changed, return the old slice instead of an equal copy.
		if old := b.member(n).Target; a.Equal(old) {
			a = old
		}
		out[b.order[n]] = a
	}
	return out
}
