package group

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
)

// TestP4_SessionsWhenTheClockJumps is fault scenario P4: the wall clock jumps by hours in both
// directions. No member loses its session because of that, and one that is silent still does.
func TestP4_SessionsWhenTheClockJumps(t *testing.T) {
	const hours = 10 * 3_600_000
	for _, classicProtocol := range []bool{false, true} {
		for _, jump := range []int64{hours, -hours} {
			w := newWorld(t)
			w.cfg.Classic.InitialRebalanceDelayMs = 0
			w.cfg.Consumer.Of = func(string) consumer.GroupConfig { return consumer.GroupConfig{SessionMs: 45_000, HeartbeatMs: 5_000} }
			w.s = NewShard(w.cfg)
			w.c.set("a", 2)
			member := w.join(classicProtocol, "a")
			for range 3 { // a classic member needs several requests to join
				w.pass(1_000)
				member.beat()
			}
			size := func() int {
				if g := w.s.consumerGroup("g", latest); g != nil {
					return g.Size()
				}
				return w.s.live["g"].Size()
			}
			fire := func(afterMs int64) {
				now := coordinator.Now{TickMs: w.now + afterMs, WallMs: w.now + afterMs + jump}
				for {
					out, ok := w.s.FireTimer(now)
					if !ok {
						return
					}
					w.finish(out)
				}
			}
			if fire(5_000); size() != 1 {
				t.Errorf("classic %v, jump %d: the member lost its session after 5 s", classicProtocol, jump)
			}
			if fire(60_000); size() != 0 {
				t.Errorf("classic %v, jump %d: a member that is silent for a minute stays", classicProtocol, jump)
			}
		}
	}
}
