package run

import (
	"flag"
	"strconv"
	"strings"
	"time"
)

// Spec fixes a run. With the same sources, the same Spec gives the same history.
type Spec struct {
	// Seed draws the ingredients of the run: its cluster, its workloads and its kinds of faults.
	Seed uint64
	// Schedule plays the same ingredients with other chances and another order of goroutines.
	Schedule uint64
	// With and Without force ingredients in or out. With also takes NAME=VALUE for an ingredient that has a value.
	With, Without []string
	// Sabotage names a fault that is switched on, or is empty.
	Sabotage string
	// Files adds to the story each change of a file whose path contains this text. It does not change the history.
	Files string
}

// Flags lets a command line set the fields.
func (s *Spec) Flags(f *flag.FlagSet) {
	f.Uint64Var(&s.Seed, "seed", 1, "the seed")
	f.Uint64Var(&s.Schedule, "schedule", 0, "plays the ingredients of the seed with other chances")
	f.Func("with", "ingredients that the run must have, with commas between them", appendTo(&s.With))
	f.Func("without", "ingredients that it must not have", appendTo(&s.Without))
	f.StringVar(&s.Sabotage, "sabotage", "", "a fault to switch on, from internal/sim/overlay/sabotages.go")
	f.StringVar(&s.Files, "files", "", "replay: also print each change of a file whose path contains this text")
}

func appendTo(list *[]string) func(string) error {
	return func(names string) error {
		*list = append(*list, strings.Split(names, ",")...)
		return nil
	}
}

// Args returns the flags that give s.
func (s Spec) Args() []string {
	args := []string{"-seed", strconv.FormatUint(s.Seed, 10)}
	if s.Schedule != 0 {
		args = append(args, "-schedule", strconv.FormatUint(s.Schedule, 10))
	}
	if len(s.With) > 0 {
		args = append(args, "-with", strings.Join(s.With, ","))
	}
	if len(s.Without) > 0 {
		args = append(args, "-without", strings.Join(s.Without, ","))
	}
	if s.Sabotage != "" {
		args = append(args, "-sabotage", s.Sabotage)
	}
	if s.Files != "" {
		args = append(args, "-files", s.Files)
	}
	return args
}

// Result is the last line that the player prints, as JSON.
type Result struct {
	// Violated names the promise that was broken, and is empty if the run has passed. Why has the details.
	Violated, Why string
	// History is a hash of everything that has happened, with its time.
	History   uint64
	Simulated time.Duration
	// Ingredients are those that the run has had, and Values the ones with a value, as NAME=VALUE.
	Ingredients, Values []string
	// Counts says how often things have happened, such as Crashes.
	Counts map[string]int
	// Marks has each branch of the node that refuses or fences, and how often the run has reached it.
	Marks map[string]int
}

// SabotageIsReached is the line that the player writes to its standard error when it first gets to the code of its
// sabotage. It is no part of Result, because a player that panics has none.
const SabotageIsReached = "the sabotage is reached\n"

// The counts that every report names.
const (
	Crashes      = "crashes"
	Recoveries   = "recoveries of a copied disk"
	Acknowledged = "acknowledged records"
	Restores     = "restores after a disaster"
	Pointers     = "appends from a pack"
	// Partitions are those at the end of a run. The other two count the ones for which a check was turned off by then.
	Partitions          = "partitions"
	UncheckedForLoss    = "partitions that are not checked for a loss"
	UncheckedForRepeats = "further partitions that are not checked for repeats"
	// LossyGroups are those whose reported losses were checked. Only for a covered one can a missed loss fail the run.
	LossyGroups          = "lossy groups"
	LossyGroupsWithALoss = "lossy groups with a loss"
	CoveredLossyGroups   = "lossy groups that are covered"
)
