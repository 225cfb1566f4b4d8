package logins

import (
	"context"
	"flag"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

var stormSize = flag.Int("storm", 10_000, "clients that connect at once in a soak")

// The clients use PLAIN with a stored password, for which the node does the hashing.
func TestAStormOfClientsIsLoggedInWhileAnotherIsServed(t *testing.T) {
	clients := 300
	if testkit.Soak() {
		clients = *stormSize
	}
	c := testkit.Start(t, rig.Spec{Security: &rig.Security{}})
	c.AddUser("ann")
	login := c.Login("ann")
	login.Mechanism = rig.Plain
	connected := testkit.DialAs(t, c.Rig.Bootstrap(), c.Login(root))
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	var all sync.WaitGroup
	var in, left atomic.Int32
	left.Store(int32(clients))
	began := time.Now()
	for range clients {
		all.Go(func() {
			defer left.Add(-1)
			for range 3 { // the kernel's queue overflows, and a client this busy may miss a deadline
				if conn, err := login.Dial(ctx, c.Rig.Bootstrap()); err == nil {
					t.Cleanup(func() { conn.Close() })
					in.Add(1)
					return
				}
			}
		})
	}
	var waits []time.Duration
	for tick := time.Tick(5 * time.Millisecond); len(waits) == 0 || left.Load() > 0; <-tick {
		asked := time.Now()
		served(connected)
		waits = append(waits, time.Since(asked))
	}
	all.Wait()
	slices.Sort(waits)
	t.Logf("%d logins in %v; %d requests meanwhile, median %v, slowest %v", in.Load(), time.Since(began), len(waits), waits[len(waits)/2], waits[len(waits)-1])
	if int(in.Load()) != clients {
		t.Errorf("only %d of %d clients were logged in", in.Load(), clients)
	}
}
