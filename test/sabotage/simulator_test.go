package sabotage

import (
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/tidemark-io/tidemark/internal/sim"
	"github.com/tidemark-io/tidemark/internal/sim/overlay"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
	"github.com/tidemark-io/tidemark/internal/sim/run"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

var (
	shards = flag.Int("shards", 1, "into how many shards the simulator's sabotages are divided")
	shard  = flag.Int("shard", 0, "the shard to run, from 0")
)

// TestTheSimulatorFindsBrokenRules gives each run the ingredients that its sabotage needs, so that a few runs are enough.
// A promise that names the sabotage must be broken itself: a failure of another check shows nothing about its own.
// "make sim-power" measures the simulator without the ingredients.
func TestTheSimulatorFindsBrokenRules(t *testing.T) {
	testkit.NeedSoak(t)
	player := sim.Player(filepath.Join(t.TempDir(), "player"))
	err := sim.Build(t.Context(), testkit.Root(), player)
	if errors.Is(err, overlay.ErrOtherGo) {
		testkit.Missing(t, "a Go that the simulator fits", err.Error())
	}
	if err != nil {
		t.Fatal(err)
	}
	for i, s := range overlay.Sabotages {
		if len(s.Needs()) == 0 || i%*shards != *shard {
			continue
		}
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel() // each uses one core
			shown := promise.ShownBy(s.Name)
			if len(shown) == 0 {
				requireFound(t, player, s, "the simulator", promise.All...)
			}
			for _, p := range shown {
				requireFound(t, player, s, fmt.Sprintf("the check of %q", p.Says), p)
			}
		})
	}
}

func requireFound(t *testing.T, player sim.Player, s overlay.Sabotage, finder string, wanted ...promise.Promise) {
	t.Helper()
	first := run.Spec{Seed: 1, Sabotage: s.Name, With: s.Needs()}
	finding, err := player.Find(t.Context(), first, wanted, 1, sim.HistoricBudget)
	found := finding.Outcome
	if err != nil || !found.Failed() {
		t.Fatalf("%s does not notice the sabotage %q: %v", finder, s.What, err)
	}
	t.Logf("after %v: %s: %s", finding.Totals.CPU, found.Violated, found.Why)
}
