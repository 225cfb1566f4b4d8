package balance

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

const gib = 1 << 30

// brokers returns brokers with ids from 1, one for each letter of racks. A dash means no rack.
func brokers(racks string) (all []Broker) {
	for i, rack := range racks {
		all = append(all, Broker{ID: int32(i + 1), Rack: strings.Trim(string(rack), "-")})
	}
	return all
}

// striped returns n healthy partitions whose replicas go round the first brokers.
func striped(topic string, n, replicas, first int, sizeBytes int64) (all []Partition) {
	for i := range n {
		var on []int32
		for r := range replicas {
			on = append(on, int32((i+r)%first+1))
		}
		all = append(all, Partition{Topic: topic, ID: int32(i), Replicas: on, ISR: on, Leader: on[0], SizeBytes: sizeBytes})
	}
	return all
}

var everything = Goal{Even: true, Leaders: true}

func drawCluster(t *rapid.T) Cluster {
	var c Cluster
	racks, troubled := rapid.IntRange(1, 4).Draw(t, "racks"), rapid.Bool().Draw(t, "troubled")
	rarely := func(what string) bool { return troubled && rapid.IntRange(0, 9).Draw(t, what) == 9 }
	ids := make([]int32, rapid.IntRange(1, 9).Draw(t, "brokers"))
	for i := range ids {
		ids[i] = int32(i + 1)
		b := Broker{ID: ids[i], Rack: fmt.Sprint(rapid.IntRange(1, racks).Draw(t, "rack")), Down: rarely("down"), Cordoned: rarely("cordoned")}
		if troubled {
			b.CapacityBytes = rapid.Int64Range(1, 4).Draw(t, "capacity") * 1000 * gib
			b.RoomBytes = rapid.Int64Range(-10, 300).Draw(t, "room") * gib
		}
		if !rarely("unregistered") {
			c.Brokers = append(c.Brokers, b)
		}
	}
	old := ids[:rapid.IntRange(1, len(ids)).Draw(t, "old brokers")]
	for topic := range rapid.IntRange(0, 6).Draw(t, "topics") {
		replicas := rapid.IntRange(1, min(3, len(old))).Draw(t, "replicas")
		for id := range rapid.Int32Range(1, 20).Draw(t, "partitions") {
			on := rapid.Permutation(old).Draw(t, "on")[:replicas]
			p := Partition{
				Topic: fmt.Sprint("t", topic), ID: id, Replicas: on, ISR: on, Leader: on[0],
				SizeBytes: rapid.Int64Range(0, 50*gib).Draw(t, "size"), BytesPerSecond: rapid.Int64Range(0, 1<<22).Draw(t, "rate"),
			}
			if rarely("lagging") {
				if p.ISR = on[:replicas-1]; replicas == 1 {
					p.Leader = -1
				}
			}
			c.Partitions = append(c.Partitions, p)
		}
	}
	return c
}

func drawGoal(t *rapid.T) Goal {
	one, n := []int32{rapid.Int32Range(1, 9).Draw(t, "leaving")}, rapid.IntRange(1, 4).Draw(t, "wanted")
	return rapid.SampledFrom([]Goal{
		everything, everything, {Leaving: one}, {Replicas: n, Leaders: true},
		{Replicas: n, Exactly: true, FewerRacks: true, Leaving: one, Only: []string{"t0"}},
	}).Draw(t, "goal")
}

func (c Cluster) broker(id int32) (Broker, bool) {
	i := slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.ID == id })
	if i < 0 {
		return Broker{}, false
	}
	return c.Brokers[i], true
}

func (c Cluster) racksOf(ids []int32) int {
	racks := map[string]bool{}
	for _, id := range ids {
		if b, ok := c.broker(id); ok {
			racks[b.Rack] = true
		}
	}
	return len(racks)
}

func checkMove(t *rapid.T, c Cluster, g Goal, m Move) {
	switch {
	case len(slices.Compact(slices.Sorted(slices.Values(m.To)))) != len(m.To):
		t.Fatalf("a broker twice: %+v", m)
	case !g.Exactly && len(m.To) != max(len(m.From), g.Replicas):
		t.Fatalf("the wrong number of replicas: %+v", m)
	case !g.FewerRacks && c.racksOf(m.To) < c.racksOf(m.From):
		t.Fatalf("fewer racks: %+v", m)
	case m.Source < 0, g.Only != nil && !slices.Contains(g.Only, m.Topic):
		t.Fatalf("it cannot or may not move: %+v", m)
	}
	for _, id := range m.To {
		if b, ok := c.broker(id); !ok || b.Cordoned || slices.Contains(g.Leaving, id) || b.Down && slices.Contains(m.Adding(), id) {
			t.Fatalf("%+v names %+v", m, b)
		}
	}
}

func TestAPlanKeepsItsLimitsAndASecondOneIsEmpty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, g := drawCluster(t), drawGoal(t)
		plan := Make(c, g)
		if again := Make(c, g); !reflect.DeepEqual(plan, again) {
			t.Fatalf("two plans differ:\n%+v\n%+v", plan, again)
		}
		for _, m := range plan.Moves {
			checkMove(t, c, g, m)
		}
		after := c.After(plan.Moves)
		for i, b := range after.Brokers {
			if b.CapacityBytes > 0 && b.RoomBytes < min(0, c.Brokers[i].RoomBytes) {
				t.Fatalf("broker %d is filled beyond its room: %+v", b.ID, b)
			}
		}
		for _, p := range after.Partitions {
			unmet := len(p.Replicas) < g.Replicas || g.Exactly && len(p.Replicas) > g.Replicas ||
				slices.ContainsFunc(p.Replicas, func(id int32) bool { return slices.Contains(g.Leaving, id) })
			named := slices.ContainsFunc(plan.Stuck, func(s Stuck) bool { return s.Topic == p.Topic && s.Partition == p.ID })
			if unmet && !named && (g.Only == nil || slices.Contains(g.Only, p.Topic)) {
				t.Fatalf("%+v misses the goal, and the plan does not say so", p)
			}
		}
		second := Make(after, g)
		if len(second.Moves) > 0 {
			t.Fatalf("a second plan has %+v", second.Moves)
		}
		for _, b := range second.Brokers {
			if i := slices.IndexFunc(plan.Brokers, func(c Change) bool { return c.Broker == b.Broker }); plan.Brokers[i].After != b.Before {
				t.Fatalf("broker %d has %+v, and the plan promised %+v", b.Broker, b.Before, plan.Brokers[i].After)
			}
		}
	})
}

func TestSmallPartitionsEndWithinTenPercent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(4, 8).Draw(t, "brokers")
		c := Cluster{Brokers: brokers(strings.Repeat("-", n))}
		for topic := range 4 {
			old := rapid.IntRange(3, n).Draw(t, "old brokers")
			c.Partitions = append(c.Partitions, striped(fmt.Sprint(topic), 100, 3, old, rapid.Int64Range(1, 3).Draw(t, "size")*gib)...)
		}
		plan := Make(c, everything)
		var bytes, leaders float64
		for _, b := range plan.Brokers {
			bytes, leaders = bytes+float64(b.After.SizeBytes)/float64(n), leaders+float64(b.After.Leaders)/float64(n)
		}
		for _, b := range plan.Brokers {
			if math.Abs(float64(b.After.SizeBytes)/bytes-1) > 0.101 || math.Abs(float64(b.After.Leaders)/leaders-1) > 0.101 {
				t.Fatalf("broker %d ends with %+v, the mean is %.0f bytes and %.0f leaders", b.Broker, b.After, bytes, leaders)
			}
		}
	})
}

func TestANewBrokerGetsItsShareAndNothingElseMoves(t *testing.T) {
	c := Cluster{brokers("----"), slices.Concat(striped("a", 60, 3, 3, gib), striped("b", 12, 3, 3, 0), striped("c", 40, 2, 3, 2*gib))}
	plan := Make(c, everything)
	got := map[string]int{}
	for _, m := range plan.Moves {
		if adding := m.Adding(); len(adding) > 0 && !slices.Equal(adding, []int32{4}) {
			t.Errorf("%+v copies to an old broker", m)
		}
		got[m.Topic] += len(m.Adding())
	}
	if copied, _ := Cost(plan.Moves); copied > 340*gib*105/400 || copied < 340*gib*90/400 {
		t.Errorf("%d GiB are copied, and a quarter is 85", copied/gib)
	}
	for topic, quarter := range map[string]int{"a": 45, "b": 9, "c": 20} {
		if got[topic] < quarter*9/10 || got[topic] > quarter*11/10+1 {
			t.Errorf("the new broker gets %d replicas of %s, and a quarter is %d", got[topic], topic, quarter)
		}
	}
}

func TestPlans(t *testing.T) {
	one := func(leader int32, isr []int32, on ...int32) []Partition {
		return []Partition{{Topic: "t", Replicas: on, ISR: isr, Leader: leader, SizeBytes: gib}}
	}
	with := func(all []Broker, id int, edit func(*Broker)) []Broker { edit(&all[id-1]); return all }
	down, cordoned := func(b *Broker) { b.Down = true }, func(b *Broker) { b.Cordoned = true }
	full := func(b *Broker) { b.CapacityBytes, b.RoomBytes = 10*gib, gib/2 }
	leave := Goal{Leaving: []int32{1}}
	hot := striped("t", 4, 2, 2, 0)
	hot[0].BytesPerSecond, hot[2].BytesPerSecond = 1<<20, 1<<20
	for name, c := range map[string]struct {
		Cluster
		goal Goal
		want string
	}{
		"the rack is kept":         {Cluster{brokers("abba"), striped("t", 1, 2, 2, 0)}, leave, "[4 2]"},
		"the last of a rack":       {Cluster{brokers("abb"), striped("t", 1, 2, 2, 0)}, leave, "it would lie in 1 rack instead of 2"},
		"fewer racks are allowed":  {Cluster{brokers("abb"), striped("t", 1, 2, 2, 0)}, Goal{Leaving: []int32{1}, FewerRacks: true}, "[3 2]"},
		"too few brokers":          {Cluster{brokers("---"), striped("t", 1, 3, 3, 0)}, leave, "it needs 3 brokers, and only 2 can hold it"},
		"the only replica is dead": {Cluster{with(brokers("--"), 1, down), one(-1, nil, 1)}, leave, "its only replica is on broker 1, which is down"},
		"a dead one has a twin":    {Cluster{with(brokers("---"), 1, down), one(2, []int32{2}, 2, 1)}, leave, "[2 3]"},
		"no room":                  {Cluster{with(brokers("--"), 2, full), one(1, []int32{1}, 1)}, leave, "no broker has room for it within the fill limit"},
		"a cordoned one goes too":  {Cluster{with(brokers("----"), 2, cordoned), striped("t", 1, 2, 2, 0)}, leave, "[4 3]"},
		"racks are repaired":       {Cluster{brokers("aab"), striped("t", 1, 2, 2, 0)}, Goal{Even: true}, "[3 2]"},
		"a lagging one stays":      {Cluster{brokers("aab"), one(1, []int32{1}, 1, 2)}, everything, "its replica on broker 2 is not in sync"},
		"more replicas":            {Cluster{brokers("----"), striped("t", 2, 2, 2, 0)}, Goal{Replicas: 3}, "[1 2 3] [2 1 4]"},
		"the lagging one goes":     {Cluster{brokers("--"), one(2, []int32{2}, 1, 2)}, Goal{Replicas: 1, Exactly: true}, "[2]"},
		"leaders go by writes":     {Cluster{brokers("--"), hot}, everything, "[2 1] [1 2]"},
		"one large log stays":      {Cluster{brokers("--"), one(1, []int32{1}, 1)}, everything, ""},
	} {
		plan := Make(c.Cluster, c.goal)
		var got []string
		for _, m := range plan.Moves {
			got = append(got, fmt.Sprint(m.To))
		}
		for _, s := range plan.Stuck {
			got = append(got, s.Why)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestBrokersOfALargeRackShareWhatItMustHold(t *testing.T) {
	plan := Make(Cluster{brokers("abccc"), striped("t", 30, 3, 3, gib)}, Goal{Even: true})
	for _, b := range plan.Brokers[2:] {
		if b.After.Replicas != 10 {
			t.Errorf("broker %d gets %d of the 30 replicas in its rack", b.Broker, b.After.Replicas)
		}
	}
}

func TestWavesAreSmallAndWaitForRoom(t *testing.T) {
	moves := Make(Cluster{brokers("--"), striped("t", 200, 1, 1, gib)}, Goal{Leaving: []int32{1}}).Moves
	for _, c := range []struct {
		maxBytes, roomBytes int64
		want                int
	}{{3 * gib, 500 * gib, 3}, {1, 500 * gib, 1}, {500 * gib, 500 * gib, maxWaveCopies}, {9 * gib, 2*gib + 1, 2}, {9 * gib, gib, 0}} {
		if wave := Wave(moves, []Broker{{ID: 2, CapacityBytes: 1, RoomBytes: c.roomBytes}}, c.maxBytes); len(wave) != c.want {
			t.Errorf("%+v: %d moves", c, len(wave))
		}
	}
}

// Tools group the partitions that cannot move by their reason.
func TestReplicasThatDoNotFitShareOneReason(t *testing.T) {
	c := Cluster{brokers("--"), slices.Concat(striped("a", 1, 1, 1, gib), striped("b", 1, 1, 1, 2*gib))}
	c.Brokers[1].CapacityBytes, c.Brokers[1].RoomBytes = 10*gib, gib/2
	if stuck := Make(c, Goal{Leaving: []int32{1}}).Stuck; len(stuck) != 2 || stuck[0].Why != stuck[1].Why {
		t.Errorf("stuck: %v", stuck)
	}
}

func TestAMirrorNeverMovesToABrokerThatCannotRunIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, unable, isMirror := drawCluster(t), map[int32]bool{}, map[string]bool{}
		for i := range c.Brokers {
			c.Brokers[i].NoMirrors = rapid.Bool().Draw(t, "unable")
			unable[c.Brokers[i].ID] = c.Brokers[i].NoMirrors
		}
		for i := range c.Partitions {
			p := &c.Partitions[i]
			p.IsMirror = p.Topic == c.Partitions[0].Topic
			isMirror[p.Topic] = p.IsMirror
		}
		goal := rapid.SampledFrom([]Goal{everything, {Leaving: []int32{1}}, {Replicas: 3}}).Draw(t, "goal")
		for _, m := range Make(c, goal).Moves {
			if isMirror[m.Topic] && slices.ContainsFunc(m.Adding(), func(id int32) bool { return unable[id] }) {
				t.Fatalf("%+v, although %v cannot run it", m, unable)
			}
		}
	})
}
