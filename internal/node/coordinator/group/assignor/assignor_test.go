package assignor

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func topicID(n int) types.UUID { return types.UUID{0: byte(n), 15: 1} }

// drawn returns a random group. Its present assignment may be outdated, or come from the
// leader of a classic group and contain anything.
func drawn(t *rapid.T, racks bool) Input {
	in := Input{Topics: map[types.UUID]Topic{}}
	topics := rapid.IntRange(1, 4).Draw(t, "topics")
	for i := range topics {
		in.Topics[topicID(i)] = Topic{ID: topicID(i), Partitions: rapid.Int32Range(1, 12).Draw(t, "partitions"), Racks: func(p int32) []string {
			return []string{fmt.Sprint("r", p%3)}
		}}
	}
	same := rapid.Bool().Draw(t, "same subscription")
	for i := range rapid.IntRange(1, 7).Draw(t, "members") {
		m := Member{ID: fmt.Sprint("m", i)}
		if racks {
			m.Rack = fmt.Sprint("r", i%3)
		}
		for j := range topics {
			if same || rapid.Bool().Draw(t, "subscribes") {
				m.Topics = append(m.Topics, topicID(j))
			}
		}
		for j := range topics {
			ps := rapid.SliceOfNDistinct(rapid.SampledFrom([]int32{-1, 0, 1, 2, 3, 11, 12, 1 << 30}), 0, 4, rapid.ID).Draw(t, "had")
			if slices.Sort(ps); len(ps) > 0 {
				m.Target = append(m.Target, Partitions{topicID(j), ps})
			}
		}
		in.Members = append(in.Members, m)
	}
	return in
}

func check(t *rapid.T, in Input, out []Assignment) {
	owners := map[unit]int{}
	for i, a := range out {
		for _, tp := range a {
			if !slices.Contains(in.Members[i].Topics, tp.TopicID) || !slices.IsSorted(tp.Partitions) {
				t.Fatalf("member %d has %v", i, tp)
			}
			for _, p := range tp.Partitions {
				if p < 0 || p >= in.Topics[tp.TopicID].Partitions {
					t.Fatalf("member %d has partition %d of %d", i, p, in.Topics[tp.TopicID].Partitions)
				}
				owners[unit{tp.TopicID, p}]++
			}
		}
	}
	for _, topic := range in.Topics {
		read := slices.ContainsFunc(in.Members, func(m Member) bool { return slices.Contains(m.Topics, topic.ID) })
		for p := range topic.Partitions {
			want := 0
			if read {
				want = 1
			}
			if owners[unit{topic.ID, p}] != want {
				t.Fatalf("partition %d of %v has %d owners", p, topic.ID, owners[unit{topic.ID, p}])
			}
		}
	}
}

// balanced returns an error if there is a chain of moves that makes the loads more equal:
// from a member to one that subscribes to a topic of its partitions, and so on, to one
// that has at least two partitions less.
func balanced(in Input, out []Assignment) error {
	for from := range out {
		came := map[int]bool{from: true}
		seen := map[types.UUID]bool{}
		for queue := []int{from}; len(queue) > 0; queue = queue[1:] {
			for _, t := range out[queue[0]] {
				if seen[t.TopicID] {
					continue
				}
				seen[t.TopicID] = true
				for to := range out {
					if came[to] || !slices.Contains(in.Members[to].Topics, t.TopicID) {
						continue
					}
					if out[from].Count() > out[to].Count()+1 {
						return fmt.Errorf("member %d has %d, and %d within its reach has %d", from, out[from].Count(), to, out[to].Count())
					}
					came[to] = true
					queue = append(queue, to)
				}
			}
		}
	}
	return nil
}

// TestKIP848_Uniform: the assignment is complete and balanced, and stays the same if
// nothing changes. When a member joins or leaves, no more partitions move than necessary.
func TestKIP848_Uniform(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawn(t, rapid.Bool().Draw(t, "racks"))
		out := Uniform(in)
		check(t, in, out)
		if err := balanced(in, out); err != nil {
			t.Fatal(err)
		}
		for i := range out {
			in.Members[i].Target = out[i]
		}
		again := Uniform(in)
		for i := range out {
			if !again[i].Equal(out[i]) {
				t.Fatalf("member %d: %v becomes %v without a reason", i, out[i], again[i])
			}
		}
		if !slices.ContainsFunc(in.Members, func(m Member) bool { return !slices.Equal(m.Topics, in.Members[0].Topics) }) {
			joins(t, in)
		}
	})
}

// joins adds a member to a group with equal subscriptions. It gets its share, and no
// other partitions move.
func joins(t *rapid.T, in Input) {
	in.Members = append(slices.Clone(in.Members), Member{ID: "a new one", Topics: in.Members[0].Topics})
	out := Uniform(in)
	check(t, in, out)
	if err := balanced(in, out); err != nil {
		t.Fatal(err)
	}
	moved := 0
	for i, m := range in.Members[:len(in.Members)-1] {
		for _, tp := range out[i] {
			for _, p := range tp.Partitions {
				if !m.Target.Has(tp.TopicID, p) {
					t.Fatalf("member %d gets a partition because another one joins", i)
				}
			}
		}
		moved += m.Target.Count() - out[i].Count()
	}
	if moved != out[len(out)-1].Count() {
		t.Fatalf("%d partitions move, the new member gets %d", moved, out[len(out)-1].Count())
	}
}

func TestKIP848_UniformChain(t *testing.T) {
	// a and b subscribe to topic 0, b and c to topic 1, so partitions can only get from a
	// to c in a chain through b.
	a, b := topicID(0), topicID(1)
	in := Input{
		Topics: map[types.UUID]Topic{a: {ID: a, Partitions: 3}, b: {ID: b, Partitions: 1}},
		Members: []Member{
			{ID: "a", Topics: []types.UUID{a}, Target: Assignment{{a, []int32{0, 1, 2}}}},
			{ID: "b", Topics: []types.UUID{a, b}, Target: Assignment{{b, []int32{0}}}},
			{ID: "c", Topics: []types.UUID{b}},
		},
	}
	out := Uniform(in)
	if max(out[0].Count(), out[1].Count(), out[2].Count()) > 2 || out[2].Count() != 1 {
		t.Fatalf("%v", out)
	}
}

// TestUniformLargeGroups: with different subscriptions, the cost grows only with their
// length. An algorithm that searches for each partition separately takes minutes here,
// and all groups of the shard would have to wait.
func TestUniformLargeGroups(t *testing.T) {
	const members, partitions = 500, 20
	in := Input{Topics: map[types.UUID]Topic{}}
	var topics []types.UUID
	for i := range members {
		id := types.UUID{0: byte(i >> 8), 1: byte(i), 15: 1}
		topics = append(topics, id)
		in.Topics[id] = Topic{ID: id, Partitions: partitions}
	}
	for i := range members { // the first subscribes to one topic, the last to all
		in.Members = append(in.Members, Member{ID: fmt.Sprint("m", i), Topics: topics[:i+1]})
	}
	assign := func() (out []Assignment) {
		// Every search allocates, so allocations count the work on any machine. Uniform needs
		// about four for each partition.
		if n := testing.AllocsPerRun(1, func() { out = Uniform(in) }) / (members * partitions); n > 10 {
			t.Fatalf("%.0f allocations for each partition", n)
		}
		return out
	}
	for i, a := range assign() {
		if a.Count() != partitions {
			t.Fatalf("member %d has %d partitions", i, a.Count())
		}
		in.Members[i].Target = a
	}
	// A rolling update adds a topic to half of the subscriptions.
	added := types.UUID{0: 0xff, 15: 1}
	in.Topics[added] = Topic{ID: added, Partitions: members}
	for i := range members / 2 {
		m := &in.Members[i*2]
		m.Topics = append(slices.Clone(m.Topics), added)
	}
	moved := 0
	for i, a := range assign() {
		if a.Count() != partitions+1 {
			t.Fatalf("member %d has %d partitions", i, a.Count())
		}
		for _, tp := range in.Members[i].Target {
			for _, p := range tp.Partitions {
				if !a.Has(tp.TopicID, p) {
					moved++
				}
			}
		}
	}
	if moved != members/2 {
		t.Errorf("%d partitions move; one for each member that does not read the new topic would do", moved)
	}
}

func TestUniformRacks(t *testing.T) {
	id := topicID(0)
	in := Input{Topics: map[types.UUID]Topic{id: {ID: id, Partitions: 6, Racks: func(p int32) []string { return []string{fmt.Sprint("r", p%3)} }}}}
	for i := range 3 {
		in.Members = append(in.Members, Member{ID: fmt.Sprint("m", i), Rack: fmt.Sprint("r", i), Topics: []types.UUID{id}})
	}
	for i, a := range Uniform(in) {
		if want := []int32{int32(i), int32(i) + 3}; !slices.Equal(a.Of(id), want) {
			t.Errorf("member %d in rack r%d has %v", i, i, a.Of(id))
		}
	}
}

func TestKIP848_Range(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawn(t, false)
		check(t, in, Range(in))
	})
	a, b := topicID(0), topicID(1)
	in := Input{
		Topics: map[types.UUID]Topic{a: {ID: a, Partitions: 3}, b: {ID: b, Partitions: 3}},
		Members: []Member{
			{ID: "z", InstanceID: "i", Topics: []types.UUID{a, b}}, {ID: "b", Topics: []types.UUID{a, b}},
		},
	}
	out := Range(in)
	if fmt.Sprint(out[0].Of(a), out[0].Of(b), out[1].Of(a), out[1].Of(b)) != "[0 1] [0 1] [2] [2]" {
		t.Fatalf("%v", out)
	}
}

func BenchmarkUniformJoin(b *testing.B) {
	id := topicID(0)
	in := Input{Topics: map[types.UUID]Topic{id: {ID: id, Partitions: 10_000}}}
	for i := range 1000 {
		in.Members = append(in.Members, Member{ID: fmt.Sprintf("m%04d", i), Topics: []types.UUID{id}})
	}
	for i, a := range Uniform(in) {
		in.Members[i].Target = a
	}
	in.Members = append(in.Members, Member{ID: "new", Topics: []types.UUID{id}})
	for b.Loop() {
		Uniform(in)
	}
}
