// Command sim builds the simulator and runs it. Start it in the root of the repository:
//
//	go run ./internal/sim/cmd/sim search -for 10m     # play new seeds, and print each failure
//	go run ./internal/sim/cmd/sim replay -seed 17     # print the faults and the logs of all nodes
//	go run ./internal/sim/cmd/sim shrink -seed 17     # leave out the ingredients that a failure does not need
//	go run ./internal/sim/cmd/sim repeat -runs 200    # play each seed twice, and compare the histories
//	go run ./internal/sim/cmd/sim power               # measure how soon each sabotage is found
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/tidemark-io/tidemark/internal/sim"
	"github.com/tidemark-io/tidemark/internal/sim/run"
)

type options struct {
	spec      run.Spec
	player    sim.Player
	jobs      int
	runs      int
	lasts     time.Duration
	only      string
	verbose   bool
	mustReach bool
}

var commands = map[string]func(context.Context, options) error{
	"search": search, "replay": replay, "shrink": shrink, "repeat": repeat, "power": power,
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := start(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func start(ctx context.Context, args []string) error {
	if len(args) == 0 || commands[args[0]] == nil {
		return errors.New("usage: sim search|replay|shrink|repeat|power [flags]; -h after the command lists the flags")
	}
	var o options
	flags := flag.NewFlagSet(args[0], flag.ExitOnError)
	o.spec.Flags(flags)
	flags.IntVar(&o.jobs, "jobs", runtime.NumCPU(), "how many seeds are played at once")
	flags.IntVar(&o.runs, "runs", 0, "search, repeat: the number of seeds")
	flags.DurationVar(&o.lasts, "for", 0, "search: how long, unless -runs is given (10m); power: the CPU time for each sabotage (2m or 10m)")
	flags.StringVar(&o.only, "only", "", "power: a regular expression for the names or kinds of the sabotages")
	flags.BoolVar(&o.verbose, "v", false, "search: also print how often each thing has happened")
	flags.BoolVar(&o.mustReach, "must-reach", false, "search: fail if no run has reached a branch that refuses or fences")
	built := flags.String("player", "", "a player that is built already; by default bin/sim-player is built")
	if err := flags.Parse(args[1:]); err != nil {
		return err
	}
	if o.jobs < 1 {
		return fmt.Errorf("-jobs is %d, and must be at least 1", o.jobs)
	}
	hasSeed := false
	flags.Visit(func(f *flag.Flag) { hasSeed = hasSeed || f.Name == "seed" })
	if args[0] == "search" && !hasSeed {
		o.spec.Seed = uint64(time.Now().UnixMilli()) * 1000
	}
	path := *built
	if path == "" {
		path = "bin/sim-player"
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	o.player = sim.Player(path)
	if *built == "" {
		repository, err := os.Getwd()
		if err != nil {
			return err
		}
		if err := sim.Build(ctx, repository, o.player); err != nil {
			return err
		}
	}
	return commands[args[0]](ctx, o)
}
