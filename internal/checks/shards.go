package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// shard is a finite piece of the release check, with fixed seeds.
type shard struct {
	name, what string
	// commands run in bash, in the root of the repository.
	commands []string
	// readsProse ties the receipt to the prose too. Every test that reads a page must run in such a shard.
	readsProse bool
	// realTime is the budget of a shard that has to wait for longer than usualBudget.
	realTime time.Duration
}

// usualBudget is for two cores and warm caches. A shard that exceeds it still passes, but should be split.
const usualBudget = 15 * time.Minute

func (s shard) String() string        { return s.name }
func (s shard) budget() time.Duration { return cmp.Or(s.realTime, usualBudget) }

const (
	quick     = "scripts/quick.sh"
	goTest    = quick + " go test -vet=off -timeout 2h"
	slowTest  = "TESTKIT_SOAK=1 " + goTest
	simulator = quick + " go run ./internal/sim/cmd/sim"
)

// shards are in the order in which they run: those most likely to fail after a change come first.
var shards = slices.Concat(
	[]shard{
		gate("static", "House rules, the linter, and type checks for macOS", "needs tidy lint nested platforms"),
		gate("unit", "Unit tests, the kill test, and 20 simulator seeds", "unit kills simulator"),
		gate("integration", "The race detector, and tests on real-time clusters", "race integration"),
		gate("suites", "Real processes, other clients and Kafka's tools", "suites"),
		{
			name: "manual", what: "The slow commands of the manual, and a migration as the guide describes it", readsProse: true,
			commands: []string{slowTest + " ./test/manual", goTest + " -v ./test/soak/rehearsal"},
		},
		{
			name: "alerts", what: "The alert rules and the dashboards, with promtool",
			commands: []string{goTest + " ./test/soak/alerts"},
		},
		{
			name: "rollouts", what: "The chart's rollouts, against the StatefulSet controllers of Kubernetes 1.34 and 1.37",
			commands: []string{goTest + " -parallel 10 ./test/soak/containers -run '^TestARolloutNeverStopsTwoNodes$'"},
		},
		{
			name: "losses", what: "Reported lost records, checked against what generated consumers processed",
			commands: []string{goTest + " -v ./test/soak/oracle"},
		},
		{
			name: "faults", what: "Crashes, disk faults and full memory on one node",
			commands: []string{slowTest + " -v ./test/faults", slowTest + " ./tidemarktest -run '^TestSeries'"},
		},
		{
			name: "tiered", what: "Tiered storage with Kafka's clients, and at every crash point",
			commands: []string{slowTest + " -parallel 2 ./test/tiered", slowTest + " ./internal/node/storage/log -run '^TestTieredLogSurvives'"},
		},
		{
			name: "used", what: "The random operator on six nodes with accumulated state, with kills and power cuts",
			commands: []string{randomOperator(10*time.Minute, "-used")},
		},
	},
	split(2, "mirrors", "Mirroring and cutover from Apache Kafka", func(i, n int) string {
		return slowTest + " -v -parallel 1 " + everyNthTest("./test/mirror", i, n)
	}),
	split(2, "releases", "Stored data, upgrades and downgrades of all releases", func(i, n int) string {
		return slowTest + " " + everyNthTest("./test/releases", i, n)
	}),
	split(2, "simulator", "100 fixed seeds of simulated clusters under faults", func(i, _ int) string {
		return fmt.Sprintf("%s search -seed %d -runs 100", simulator, 1000+100*i)
	}),
	[]shard{{
		name: "simulator/losses", what: "Reported lost records, checked against what simulated consumers processed",
		commands: []string{goTest + " -v ./internal/sim -run '^TestLostRecords' -lossy-seeds 50"},
	}, {
		name: "sabotages/builds", what: "Tests catch builds with one safety rule broken",
		commands: []string{slowTest + " ./test/sabotage -skip '^TestTheSimulatorFindsBrokenRules$'"},
	}},
	split(4, "sabotages", "The simulator catches broken rules and past bugs", func(i, n int) string {
		return fmt.Sprintf("%s ./test/sabotage -run '^TestTheSimulatorFindsBrokenRules$' -shard %d -shards %d", slowTest, i, n)
	}),
	[]shard{
		apacheKafka("core", "core"),
		apacheKafka("tools", "tools connect"),
		apacheKafka("security", "sasl tls"),
		apacheKafka("server", "server storage settings quotas"),
		{
			name: "fleet", what: "The consumer alerts, scored on real groups", realTime: 40 * time.Minute,
			commands: []string{goTest + " -v ./test/soak/fleet"},
		},
	},
)

// gate returns a shard with stages of the gate, and with all the cases that the gate itself leaves out.
func gate(name, what, stages string) shard {
	return shard{name: "gate/" + name, what: what, commands: []string{"ALL_CASES=1 .ci/run " + stages}, readsProse: true}
}

// apacheKafka gives each shard its own results, because a run deletes the failure logs of the previous one.
func apacheKafka(name, suites string) shard {
	return shard{
		name:     "apache-kafka/" + name,
		what:     "Apache Kafka's own tests: " + strings.ReplaceAll(suites, " ", ", "),
		commands: []string{fmt.Sprintf("RESULTS=bin/apache-kafka/%s test/apachekafka/run.sh %s", name, suites)},
	}
}

// split returns the shards part/1 to part/n. The i of command counts from 0.
func split(n int, part, what string, command func(i, n int) string) (all []shard) {
	for i := range n {
		all = append(all, shard{name: fmt.Sprint(part, "/", i+1), what: what, commands: []string{command(i, n)}})
	}
	return all
}

// everyNthTest returns the arguments of "go test" for share i of n of a package's tests. A new test joins one by itself.
func everyNthTest(pkg string, i, n int) string {
	const names = `sed -nE 's/^func (Test[A-Za-z0-9_]*)\(.*/^\1$/p'`
	return fmt.Sprintf(`%s -run "$(%s %[1]s/*_test.go | LC_ALL=C sort | awk 'NR %% %[3]d == %d' | paste -sd'|' -)"`, pkg, names, n, i)
}

func randomOperator(length time.Duration, flags string) string {
	return strings.TrimSpace(fmt.Sprintf("%s -timeout 0 -v ./test/cluster -run '^TestRandomOperator$' -operator.for=%v %s", goTest, length, flags))
}
