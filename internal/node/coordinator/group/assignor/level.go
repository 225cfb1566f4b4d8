package assignor

// This file decides how many partitions of each pool every member gets, so that the loads
// (the members' total numbers of partitions) are as equal as the subscriptions allow.
//
// The problem. Two members can exchange partitions of a pool that both subscribe to. This
// also works in chains: A gives a partition to B, and B then gives one of another pool to
// C, with which A has no topic in common. The loads are as equal as possible if there is
// no chain from a member to another one that has at least two partitions less.
//
// Moving one partition at a time, with a search for each, is too slow for large groups.
// So the partitions move in bulk, as a maximum flow (Dinic's algorithm):
//
//  1. Start with one region that contains all members.
//  2. The goal of a region is the average load of its members (aim). Move as many
//     partitions as possible from members above the goal to members below it (search,
//     flow).
//  3. When no more can move, split the region (split). One part has the members above the
//     goal, and all members that a chain from these can reach. The other part has the
//     rest.
//  4. Repeat from step 2 with each part, until the loads in every region differ by at
//     most one.
//
// After a split, the two parts can be treated separately. In the first part every member
// has at least the goal, because step 2 would have moved partitions to one below it. In
// the second part every member has at most the goal. No chain leads from the first part
// to the second, and moving partitions the other way would make the loads less equal.
//
// All of this happens twice. The first time, only partitions without a previous owner may
// move, and the second time all of them. In this way members keep most of what they have.

// leveller balances the loads by changing the counts of shares.
type leveller struct {
	load  []int      // the number of partitions, by member number
	goal  []int      // the goal of the member's region, by member number
	of    [][]*share // the shares of each member
	loose bool       // set while only partitions without a previous owner may move

	regions [][]int // member numbers
	// A market holds the shares of one pool whose members are in the same region. These
	// members can exchange partitions of this pool.
	markets [][]*share

	// The result of search: the distance of each member and market from the nearest
	// member above its goal. at and marketAt are the positions at which send continues.
	depth, marketDepth []int
	at, marketAt       []int
}

// level sets the count of every share.
func level(members int, pools []*pool) {
	l := &leveller{load: make([]int, members), goal: make([]int, members), of: make([][]*share, members)}
	for _, p := range pools {
		for _, s := range p.shares {
			s.count = len(s.units)
			l.of[s.member] = append(l.of[s.member], s)
		}
		p.shares[0].count += len(p.free) // the first pass distributes them
		for _, s := range p.shares {
			l.load[s.member] += s.count
		}
	}
	for _, l.loose = range []bool{true, false} {
		l.begin(pools)
		for l.aim() {
			for l.search() {
				l.flow()
			}
			l.split()
		}
	}
}

// begin puts all members into one region.
func (l *leveller) begin(pools []*pool) {
	all := make([]int, len(l.load))
	for n := range all {
		all[n] = n
	}
	l.regions, l.markets = [][]int{all}, nil
	for i, p := range pools {
		l.markets = append(l.markets, p.shares)
		for _, s := range p.shares {
			s.market = i
		}
	}
}

// spare returns how many partitions may leave a share.
func (l *leveller) spare(s *share) int {
	if l.loose {
		return s.count - len(s.units)
	}
	return s.count
}

// aim sets the goals of all regions. It returns false if all of them are balanced.
func (l *leveller) aim() bool {
	uneven := false
	for _, region := range l.regions {
		low, high, sum := l.load[region[0]], l.load[region[0]], 0
		for _, n := range region {
			low, high, sum = min(low, l.load[n]), max(high, l.load[n]), sum+l.load[n]
		}
		if high-low < 2 {
			for _, n := range region {
				l.goal[n] = l.load[n] // balanced: members neither give nor take
			}
			continue
		}
		uneven = true
		// Keep the goal between low and high, so that the loads in both parts differ by
		// less than now. The loop in level ends for this reason.
		goal := min(max(sum/len(region), low+1), high-1)
		for _, n := range region {
			l.goal[n] = goal
		}
	}
	return uneven
}

// search computes the distance of each member from the nearest member above its goal. It
// returns false if no member below its goal can be reached.
func (l *leveller) search() bool {
	const unseen = -1
	l.depth, l.marketDepth = fill(l.depth, len(l.load), unseen), fill(l.marketDepth, len(l.markets), unseen)
	l.at, l.marketAt = fill(l.at, len(l.load), 0), fill(l.marketAt, len(l.markets), 0)
	var queue []int
	for n := range l.load {
		if l.load[n] > l.goal[n] {
			l.depth[n] = 0
			queue = append(queue, n)
		}
	}
	found := false
	for ; len(queue) > 0; queue = queue[1:] {
		n := queue[0]
		for _, s := range l.of[n] {
			if l.marketDepth[s.market] != unseen || l.spare(s) == 0 {
				continue
			}
			l.marketDepth[s.market] = l.depth[n] + 1
			for _, o := range l.markets[s.market] {
				if l.depth[o.member] == unseen {
					l.depth[o.member] = l.depth[n] + 2
					found = found || l.load[o.member] < l.goal[o.member]
					queue = append(queue, o.member)
				}
			}
		}
	}
	return found
}

func fill(s []int, n, v int) []int {
	s = s[:0]
	for range n {
		s = append(s, v)
	}
	return s
}

// flow moves partitions along the shortest chains that search has found, until there are
// none left.
func (l *leveller) flow() {
	for n := range l.load {
		for l.load[n] > l.goal[n] && l.send(n) {
			l.load[n]--
		}
	}
}

// send moves one partition away from member n, along a chain that ends at a member below
// its goal. at and marketAt only advance, so that no dead end is tried twice.
func (l *leveller) send(n int) bool {
	for ; l.at[n] < len(l.of[n]); l.at[n]++ {
		s := l.of[n][l.at[n]]
		if l.marketDepth[s.market] != l.depth[n]+1 || l.spare(s) == 0 {
			continue
		}
		for at := &l.marketAt[s.market]; *at < len(l.markets[s.market]); *at++ {
			o := l.markets[s.market][*at]
			if l.depth[o.member] != l.depth[n]+2 {
				continue
			}
			takes := l.load[o.member] < l.goal[o.member]
			if takes {
				l.load[o.member]++
			}
			if takes || l.send(o.member) {
				s.count--
				o.count++
				return true
			}
		}
	}
	return false
}

// split divides each region, and each market in it, into the members that the last search
// has reached and the others.
func (l *leveller) split() {
	reached := func(n int) bool { return l.depth[n] >= 0 }
	for i, region := range l.regions {
		in, out := divide(region, reached)
		l.regions[i] = in
		if len(in) == 0 {
			l.regions[i] = out
		} else if len(out) > 0 {
			l.regions = append(l.regions, out)
		}
	}
	for i, market := range l.markets {
		in, out := divide(market, func(s *share) bool { return reached(s.member) })
		if len(in) == 0 || len(out) == 0 {
			continue
		}
		l.markets[i] = in
		for _, s := range out {
			s.market = len(l.markets)
		}
		l.markets = append(l.markets, out)
	}
}

func divide[T any](all []T, by func(T) bool) (in, out []T) {
	for _, x := range all {
		if by(x) {
			in = append(in, x)
		} else {
			out = append(out, x)
		}
	}
	return in, out
}
