package simulator

import (
	"flag"
	"testing"

	"github.com/tidemark-io/tidemark/internal/sim"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

var seconds = flag.Int64("seconds", 2_000_000, "simulated seconds; a core manages about 2,000 in a second")

func TestNewSeeds(t *testing.T) {
	const enough = 20 // violations
	var sum sim.Result
	violations := 0
	first := testkit.Seed(t) << 20 // so that neighbouring seeds share no run
	for seed := first; sum.SimulatedMs < *seconds*1000 && violations < enough; seed++ {
		run, test := sim.Run, "TestSeeds"
		switch seed % 8 {
		case 0, 4:
			run, test = sim.RunTransactions, "TestTxnTrap07"
		case 1, 2:
			run, test = sim.RunQueues, "TestQueuesKeep"
		}
		r, err := run(seed, nil)
		if err != nil {
			violations++
			t.Errorf("%v\nwatch it with: go test ./internal/sim -run %s -seed %d", err, test, seed)
		}
		sum.Add(r)
	}
	t.Logf("%v, %d violations", sum, violations)
}
