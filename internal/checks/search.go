package main

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"time"
)

// search is a way to look for failures. Each of its rounds has new seeds.
type search struct {
	name, what string
	// takes estimates a round on two cores, without the part that length sets.
	takes time.Duration
	// length returns how long a search that runs for a given time should run. The last round of an exploration may be
	// shorter, down to shortest.
	length   func(settings) time.Duration
	shortest time.Duration
	commands func(round) []string
}

func (s search) String() string { return s.name }

// round has what the commands of a search depend on.
type round struct {
	settings
	length time.Duration
}

func (s search) fits(set settings, left time.Duration) bool {
	return s.takes+min(s.shortest, s.fullLength(set)) <= left && left > 0
}

func (s search) fullLength(set settings) time.Duration {
	if s.length == nil {
		return 0
	}
	return s.length(set)
}

// job puts the seed into each command, so that the command of a failure replays it.
func (s search) job(set settings, left time.Duration, seed func() uint64) job {
	length := min(s.fullLength(set), left-s.takes).Round(time.Second)
	// The settings can make any search far longer than its estimate.
	j := job{name: s.name, receipt: exploreReceipt, expected: max(time.Hour, s.takes+length)}
	for _, command := range s.commands(round{set, length}) {
		j.commands = append(j.commands, fmt.Sprintf("export SEED=%[1]d TESTKIT_SEED=%[1]d RAPID_SEED=%[1]d; %s", seed(), command))
	}
	return j
}

// settings are the sizes of a round. test/README.md describes their variables.
type settings struct {
	simulator, operator, fuzz         time.Duration
	cases, faultRounds, clusterRounds int
}

// maxCount limits the variables that are numbers.
const maxCount = 10_000_000

func readSettings() (settings, error) {
	var err error
	duration := func(name string, usual time.Duration) time.Duration {
		value, parseErr := time.ParseDuration(cmp.Or(os.Getenv(name), usual.String()))
		if parseErr != nil || value < time.Second {
			err = fmt.Errorf("%s=%s: it must be a duration of at least 1s, such as 10m", name, os.Getenv(name))
		}
		return value
	}
	count := func(name string, usual int) int {
		value, parseErr := strconv.Atoi(cmp.Or(os.Getenv(name), strconv.Itoa(usual)))
		if parseErr != nil || value < 0 || value > maxCount {
			err = fmt.Errorf("%s=%s: it must be a number from 0 to %d", name, os.Getenv(name), maxCount)
		}
		return value
	}
	s := settings{
		simulator:     duration("SOAK_SIMULATOR", 20*time.Minute),
		operator:      duration("SOAK_OPERATOR", 20*time.Minute),
		fuzz:          duration("SOAK_FUZZ", 10*time.Second),
		cases:         count("SOAK_CHECKS", 1000),
		faultRounds:   count("SOAK_ROUNDS", 1),
		clusterRounds: count("SOAK_SEEDS", 1),
	}
	return s, err
}
