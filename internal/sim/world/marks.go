package world

import (
	"fmt"
	"os"

	"github.com/tidemark-io/tidemark/internal/sim/hooks"
	"github.com/tidemark-io/tidemark/internal/sim/probe"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
	"github.com/tidemark-io/tidemark/internal/sim/run"
)

// installProbes answers the calls that the overlay has put into the node.
func (w *world) installProbes() {
	w.result.Marks = map[string]int{}
	for _, mark := range hooks.Marks {
		w.result.Marks[mark] = 0
	}
	probe.Mark = func(name string) { w.result.Marks[name]++ }
	probe.Count = func(what string) { w.count(what) }
	probe.BelowFloor = func(why string) { w.fail(promise.ISRKeepsItsFloor, "%s", why) }
	probe.BadElection = func(why string) { w.fail(promise.LeaderIsReachable, "%s", why) }
	probe.BadEviction = func(why string) { w.fail(promise.EvictionLeavesEnough, "%s", why) }
	probe.Step = w.takeStep
	w.watchStreams()
	w.watchPacks()
	isReached := false
	probe.Broken = func(name string) bool {
		if name == w.spec.Sabotage && !isReached {
			isReached = true
			w.tell("a node gets to the sabotage %s", name)
			fmt.Fprint(os.Stderr, run.SabotageIsReached)
		}
		return name == w.spec.Sabotage
	}
}

func (w *world) takeStep(place string) {
	w.aimAtMend(place)
	w.mayDelay(place)
}
