package cluster

import (
	"sync"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// The last broker is fenced a moment before it stops answering. A client hits that moment only by chance, so this test
// asks without a pause.
func TestTheLastBrokerNamesItselfWhileItStops(t *testing.T) {
	t.Parallel()
	s := testkit.StartQuickServer(t)
	for range 5 {
		var asking sync.WaitGroup
		for range 4 {
			seed := testkit.ClientOf(t, s.Bootstrap()).SeedBrokers()[0]
			brokers, err := testkit.Brokers(t.Context(), seed)
			if err != nil {
				t.Fatal(err)
			}
			asking.Go(func() {
				for ; err == nil; brokers, err = testkit.Brokers(t.Context(), seed) {
					if len(brokers) != 1 || int(brokers[0].Port) != s.Port {
						t.Errorf("Metadata has the brokers %+v", brokers)
						return
					}
				}
			})
		}
		s.Stop()
		asking.Wait()
		s.Start()
	}
}
