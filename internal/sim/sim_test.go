package sim_test

import (
	"context"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/tidemark-io/tidemark/internal/sim"
	"github.com/tidemark-io/tidemark/internal/sim/overlay"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
	"github.com/tidemark-io/tidemark/internal/sim/run"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

var (
	seeds      = flag.Int("seeds", 20, "how many seeds TestSeeds plays")
	lossySeeds = flag.Int("lossy-seeds", 2, "how many seeds TestLostRecords plays with each kind of fault")
)

var build = sync.OnceValues(func() (sim.Player, error) {
	player := sim.Player(filepath.Join(testkit.Root(), "bin", "sim-player"))
	return player, sim.Build(context.Background(), testkit.Root(), player)
})

func player(t *testing.T) sim.Player {
	t.Helper()
	p, err := build()
	if errors.Is(err, overlay.ErrOtherGo) {
		testkit.Missing(t, "a Go that the simulator fits", err.Error())
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestSeeds(t *testing.T) {
	t.Parallel()
	var totals sim.Totals
	first := run.Spec{Seed: testkit.Seed(t)}
	err := player(t).Search(t.Context(), first, runtime.NumCPU(), func(o sim.Outcome) bool {
		totals.Add(o)
		if o.Failed() {
			t.Error(o)
		}
		return totals.Runs < *seeds
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Log(totals)
	t.Log(totals.Marks)
	if unknown := totals.Marks.UnknownOutOfReach(); len(unknown) > 0 {
		t.Errorf("outofreach.go lists marks that the node does not have: %q", unknown)
	}
	if *seeds >= 10 && totals.Marks["replica/partition/view.go:Serve:FencedLeaderEpoch"] == 0 {
		t.Error("no run has fenced an old leader epoch, or the marks do not count")
	}
	for _, what := range []string{run.Crashes, run.Recoveries, run.Acknowledged} {
		if *seeds >= 10 && totals.Counts[what] == 0 {
			t.Errorf("the runs have had no %s", what)
		}
	}
}

// TestARunRestoresALostCluster names its ingredients, because few seeds draw them.
func TestARunRestoresALostCluster(t *testing.T) {
	t.Parallel()
	const mostRuns = 10
	var totals sim.Totals
	first := run.Spec{Seed: testkit.Seed(t), With: []string{"backups", "disaster"}}
	err := player(t).Search(t.Context(), first, 1, func(o sim.Outcome) bool {
		totals.Add(o)
		if o.Failed() {
			t.Error(o)
		}
		return totals.Counts[run.Restores] == 0 && totals.Runs < mostRuns
	})
	if err != nil || totals.Counts[run.Restores] == 0 {
		t.Errorf("%d runs have had no %s: %v", totals.Runs, run.Restores, err)
	}
}

func TestRecordsTravelThroughTheBucket(t *testing.T) {
	t.Parallel()
	with := "theme=packs bucket-path bucket-outage nodes=3 fetching-brokers=0 topic:ledger ledger-a.replicas=3 ledger-a.path=bucket"
	spec := run.Spec{Seed: testkit.Seed(t), With: strings.Fields(with), Without: []string{"single-node"}}
	o, err := player(t).Play(t.Context(), spec, nil, sim.UsualGC)
	if err != nil || o.Failed() {
		t.Fatal(o, err)
	}
	if o.Counts[run.Pointers] == 0 {
		t.Errorf("the run has had no %s", run.Pointers)
	}
}

const mostLossyRuns = 15

// TestLostRecordsMatchWhatConsumersProcessed demands coverage only where the brokers can have it. These groups commit
// all the time, so a broker that restarts or is cut off usually takes the evidence for some commit with it.
func TestLostRecordsMatchWhatConsumersProcessed(t *testing.T) {
	for _, c := range []struct {
		name, with, without string
		minCoveredPercent   int
	}{
		{"elections", "theme=gentle elect elect-coordinator", "stop pause isolate stays-failed disaster", 90},
		{"restarts and partitions", "theme=gentle", "", 0},
		{"crashes", "", "", 0},
		{"crashes and wild clocks", "wild-clocks", "", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var totals sim.Totals
			isCovered := func() bool {
				return 100*totals.Counts[run.CoveredLossyGroups] >= c.minCoveredPercent*totals.Counts[run.LossyGroups]
			}
			first := run.Spec{
				Seed: testkit.Seed(t), With: strings.Fields("lossy-groups " + c.with), Without: strings.Fields("probes mirror transactions " + c.without),
			}
			err := player(t).Search(t.Context(), first, 1, func(o sim.Outcome) bool {
				totals.Add(o)
				if o.Failed() {
					t.Error(o)
				}
				// Two runs have four groups, which is too few to tell 90% from 100%.
				return totals.Runs < *lossySeeds || !isCovered() && totals.Runs < mostLossyRuns
			})
			groups, withLoss, covered := totals.Counts[run.LossyGroups], totals.Counts[run.LossyGroupsWithALoss], totals.Counts[run.CoveredLossyGroups]
			t.Logf("checked: %d groups, %d of them with a real loss, %d covered", groups, withLoss, covered)
			if err != nil || !isCovered() || c.minCoveredPercent > 0 && withLoss == 0 {
				t.Errorf("want a real loss, and at least %d%% of the groups covered: %v", c.minCoveredPercent, err)
			}
		})
	}
}

func TestTheSameSeedGivesTheSameHistory(t *testing.T) {
	t.Parallel()
	p := player(t)
	histories := map[uint64]bool{}
	const runs = 2
	played := 0
	err := p.Search(t.Context(), run.Spec{Seed: testkit.Seed(t)}, 1, func(o sim.Outcome) bool {
		if err := p.Repeat(t.Context(), o); err != nil {
			t.Error(err)
		}
		histories[o.History] = true
		played++
		return played < runs
	})
	if err != nil || len(histories) != runs {
		t.Errorf("%d seeds have had %d histories: %v", runs, len(histories), err)
	}
}

func TestAFailureCanBeReplayedWithTheLogsOfAllNodes(t *testing.T) {
	t.Parallel()
	p := player(t)
	first := run.Spec{Seed: 1, Sabotage: "ack-early", With: []string{"nodes=3"}}
	finding, err := p.Find(t.Context(), first, promise.All, 1, sim.RuleBudget)
	found := finding.Outcome
	if err != nil || !found.Failed() {
		t.Fatalf("an early acknowledgement is not found: %v", err)
	}
	_, command, _ := strings.Cut(found.String(), "cmd/sim replay ")
	var printed run.Spec
	flags := flag.NewFlagSet("replay", flag.ContinueOnError)
	printed.Flags(flags)
	if err := flags.Parse(strings.Fields(command)); err != nil {
		t.Fatal(err)
	}
	var story strings.Builder
	again, err := p.Play(t.Context(), printed, &story, sim.UsualGC)
	if err != nil || again.Why != found.Why {
		t.Fatalf("%q gives %q and not %q: %v", command, again.Why, found.Why, err)
	}
	for _, want := range []string{" 1: level=", " 2: level=", " 3: level=", "VIOLATED"} {
		if !strings.Contains(story.String(), want) {
			t.Errorf("the story lacks %q", want)
		}
	}
}

func TestAGoThatDoesNotFitIsNamed(t *testing.T) {
	changed := t.TempDir()
	if err := os.MkdirAll(filepath.Join(changed, "src"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, toolchain := range map[string]overlay.Toolchain{
		"another release": {GOROOT: changed, GOVERSION: "go1.99.1"},
		"other sources":   {GOROOT: changed, GOVERSION: overlay.PinnedGo},
		"downloaded":      {GOROOT: "/mod/toolchain", GOVERSION: overlay.PinnedGo, GOMODCACHE: "/mod"},
	} {
		if _, err := overlay.Write(toolchain, testkit.Root(), t.TempDir()); !errors.Is(err, overlay.ErrOtherGo) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
