package stopping

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// Operators ask for nodes in any order, and all who get a yes stop theirs at the same moment.
func TestNodesThatMayStopCanAllStopAtOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := make([]Node, rapid.IntRange(1, 7).Draw(t, "nodes"))
		for i := range nodes {
			up := rapid.IntRange(0, 7).Draw(t, "health") > 0
			nodes[i] = Node{ID: int32(i), Broker: true, Silent: !up, Voter: rapid.Bool().Draw(t, "voter"), Follows: up}
		}
		anyNode := rapid.Int32Range(0, int32(len(nodes)-1))
		partitions := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Partition {
			replicas := rapid.SliceOfNDistinct(anyNode, 1, min(len(nodes), 5), rapid.ID).Draw(t, "replicas")
			isr := replicas[:rapid.IntRange(1, len(replicas)).Draw(t, "in sync")]
			return Partition{Replicas: replicas, ISR: isr, MinISR: rapid.IntRange(1, 3).Draw(t, "min")}
		}), 0, 4).Draw(t, "partitions")
		var stopped []int32
		for _, id := range rapid.SliceOf(anyNode).Draw(t, "asked") {
			if v := Judge(nodes, slices.Values(partitions), &nodes[id], "other"); v.Yes(false) {
				nodes[id].Holder, stopped = "one", append(stopped, id)
			}
		}
		gone := func(id int32) bool { return nodes[id].Silent || slices.Contains(stopped, id) }
		var voters []int32
		for _, n := range nodes {
			if n.Voter {
				voters = append(voters, n.ID)
			}
		}
		for _, id := range stopped {
			if left := slices.DeleteFunc(slices.Clone(voters), gone); nodes[id].Voter && 2*len(left) <= len(voters) {
				t.Fatalf("without %v, only %v are left of the voters %v", stopped, left, voters)
			}
			for _, p := range partitions {
				if left := slices.DeleteFunc(slices.Clone(p.ISR), gone); slices.Contains(p.Replicas, id) && len(left) < p.MinISR {
					t.Fatalf("without %v, only %v are left of %+v", stopped, left, p)
				}
			}
		}
	})
}

func TestOnlySettledReplicasAreBehind(t *testing.T) {
	got := Behind(slices.Values([]Partition{
		{Topic: "moving", Replicas: []int32{1, 2}, ISR: []int32{1}, Adding: []int32{2}},
		{Topic: "dead", Replicas: []int32{1, 2}, Leaderless: true},
		{Topic: "late", ID: 4, Replicas: []int32{1, 3}, ISR: []int32{1}},
		{Topic: "late", ID: 5, Replicas: []int32{1, 3}, ISR: []int32{1}},
	}))
	if diff := cmp.Diff(map[int32]Partitions{3: {2, []string{"late/4"}}}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

const goldenQuestion = `{"action":"take","node":2,"holder":"ops@jump/41","lease_ms":300000,"accept":true}`

func TestTheBytesOfAQuestion(t *testing.T) {
	var tags kmsg.Tags
	Put(&tags, Question{Action: Take, Node: 2, Holder: "ops@jump/41", LeaseMs: 300_000, Accept: true})
	tags.Each(func(key uint32, data []byte) {
		if key != 10_040 || string(data) != goldenQuestion {
			t.Errorf("tag %d has %s", key, data)
		}
	})
}

func FuzzMessages(f *testing.F) {
	f.Add([]byte(goldenQuestion))
	f.Add([]byte(`{"action":"take","holder":"a\nb","lease_ms":5000}`))
	f.Add([]byte(`{"nodes":[{"id":1,"behind":{"count":2}}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		var tags kmsg.Tags
		tags.Set(QuestionTag, data)
		if q, err := Get[Question](&tags); err == nil && q.Check() == nil && strings.ContainsAny(q.Holder, "\n\x1b") {
			t.Errorf("the holder %q passes", q.Holder)
		}
		if a, err := Get[Answer](&tags); err == nil {
			for _, n := range a.Nodes {
				if n.Behind.Count > 0 && n.Lacks() == "" {
					t.Errorf("%+v counts as in sync", n)
				}
			}
		}
	})
}
