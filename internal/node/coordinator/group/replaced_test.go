package group

import "testing"

// The successor of a static member takes its place in a rebalance, which ends when it has reached the target.
func TestARebalanceIsCountedAlthoughAStaticConsumerWasReplacedDuringIt(t *testing.T) {
	for _, keepsItsShare := range []bool{false, true} {
		w := newWorld(t)
		w.c.set("a", 4)
		beat := func(members ...*client) {
			for range 4 {
				for _, m := range members {
					m.beat()
				}
			}
		}
		counted := func() int64 { return w.s.Samples(wall(w.now))[0].Rebalances }
		static, other := w.joinAs(false, new("one"), "a"), w.join(false, "a")
		w.pass(2000)
		beat(static, other)
		before := counted()
		static.leave()
		if w.pass(2000); keepsItsShare {
			w.c.set("a", 6)
			beat(other)
		} else {
			beat(w.join(false, "a"), w.join(false, "a"), other)
			w.pass(2000)
			beat(w.members...)
		}
		wantSame(t, "rebalances while it is away", counted(), before)
		w.joinAs(false, static.instance, "a")
		beat(w.members...)
		wantSame(t, "the state", w.s.Samples(wall(w.now))[0].State, "Stable")
		wantSame(t, "rebalances", counted(), before+1)
	}
}
