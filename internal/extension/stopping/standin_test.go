package stopping

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestOneBrokerStandsInExactlyWhileNoneIsInSync(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var brokers []Node
		for _, id := range rapid.SliceOfNDistinct(rapid.Int32Range(0, 9), 0, 5, rapid.ID).Draw(t, "ids") {
			brokers = append(brokers, Node{
				ID: id, Broker: true, Fenced: rapid.Bool().Draw(t, "fenced"), Silent: rapid.Bool().Draw(t, "silent"),
				Behind: Partitions{Count: rapid.IntRange(0, 3).Draw(t, "behind")},
			})
		}
		canAnswer := func(n Node) bool { return !n.Fenced && !n.Silent }
		isInSync := func(n Node) bool { return n.Lacks() == "" }
		id, ok := StandIn(brokers)
		if want := slices.ContainsFunc(brokers, canAnswer) && !slices.ContainsFunc(brokers, isInSync); ok != want {
			t.Fatalf("a broker stands in: %v, want %v", ok, want)
		}
		if ok && !slices.ContainsFunc(brokers, func(n Node) bool { return n.ID == id && canAnswer(n) }) {
			t.Fatalf("broker %d cannot answer", id)
		}
		slices.Reverse(brokers)
		if other, _ := StandIn(brokers); other != id {
			t.Fatalf("one node would choose broker %d, and another broker %d", id, other)
		}
	})
}
