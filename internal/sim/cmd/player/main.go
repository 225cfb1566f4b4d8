// Command player plays one run of the simulator, and prints its result as one line of JSON. It works only if sim.Build
// has compiled it. Each run needs a process of its own, because the goroutines of killed nodes are never freed.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"os"

	"github.com/tidemark-io/tidemark/internal/sim/hooks"
	"github.com/tidemark-io/tidemark/internal/sim/run"
	"github.com/tidemark-io/tidemark/internal/sim/world"
)

func main() {
	var spec run.Spec
	spec.Flags(flag.CommandLine)
	tellsStory := flag.Bool("story", false, "print the faults and the logs of all nodes first")
	flag.Parse()
	if hooks.Scheduler == nil {
		fmt.Fprintln(os.Stderr, `this binary lacks the simulator's runtime: use "go run ./internal/sim/cmd/sim"`)
		os.Exit(1)
	}
	out := bufio.NewWriter(os.Stdout)
	var story *bufio.Writer
	if *tellsStory {
		story = out
	}
	world.Play(spec, story, func(result run.Result) {
		if json.NewEncoder(out).Encode(result) != nil || out.Flush() != nil {
			os.Exit(1)
		}
		os.Exit(0)
	})
}
