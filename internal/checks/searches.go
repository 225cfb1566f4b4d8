package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// timeToReachAllBranches is how long the simulator needs on two cores to reach every branch that refuses or fences.
const timeToReachAllBranches = 2 * time.Hour

// searches are in the order of their priority. The first five fill about two hours.
var searches = []search{
	{
		name: "simulator/search", what: "Simulated clusters under faults",
		length: func(s settings) time.Duration { return s.simulator }, shortest: 30 * time.Second,
		commands: func(r round) []string {
			command := fmt.Sprint(simulator, " search -seed $SEED -for ", r.length)
			if r.length >= timeToReachAllBranches {
				command += " -must-reach"
			}
			return []string{command}
		},
	},
	{
		name: "fuzz", what: "Every fuzz target", takes: 20 * time.Minute,
		commands: func(r round) []string {
			return []string{fmt.Sprintf("FUZZ_LIBRARIES=1 FUZZ_TIME=%.0fs %s scripts/fuzz.sh", r.fuzz.Seconds(), quick)}
		},
	},
	{
		name: "leaks", what: "Heap, goroutines and descriptors under the random operator, without restarts", takes: 3 * time.Minute,
		length: operatorLength, shortest: 20 * time.Minute, commands: operate("-used -operator.restarts=false"),
	},
	{
		name: "arm64", what: "The node's tests and the kill test, under QEMU", takes: 30 * time.Minute,
		commands: always(quick + " scripts/arm64.sh"),
	},
	{
		name: "properties", what: "Every property test", takes: 20 * time.Minute,
		commands: func(r round) []string {
			return []string{fmt.Sprintf("SOAK_CHECKS=%d %s scripts/properties.sh", r.cases, quick)}
		},
	},
	{
		name: "logs", what: "Replicated and tiered logs under faults", takes: 5 * time.Minute,
		commands: func(r round) []string {
			test := fmt.Sprintf("SOAK_CHECKS=%d %s", max(1, r.cases/4), goTest)
			return []string{
				test + " ./internal/node/storage/log -run '^TestReplicasOnRealLogs$'",
				test + " ./internal/node/storage/remote -run '^TestEveryTieredOffsetStaysReadable$'",
			}
		},
	},
	{
		name: "operator", what: "The random operator on three nodes, with kills and power cuts",
		length: operatorLength, shortest: 30 * time.Second, commands: operate(""),
	},
	{
		name: "used/operator", what: "The same on six nodes with accumulated state and a half-full disk", takes: 3 * time.Minute,
		length: operatorLength, shortest: 5 * time.Minute, commands: operate("-used"),
	},
	{
		name: "simulator/replay", what: "The same seed gives the same history", takes: 5 * time.Minute,
		commands: always(simulator + " repeat -seed $SEED -runs 20"),
	},
	{
		name: "faults", what: "Crashes and disk faults on one node", takes: 5 * time.Minute,
		commands: func(r round) []string { return slices.Repeat([]string{goTest + " ./test/faults"}, r.faultRounds) },
	},
	{
		name: "cluster", what: "Kills, network partitions and full disks under load", takes: 30 * time.Minute,
		commands: func(r round) []string {
			return slices.Repeat([]string{goTest + " -v ./test/cluster -soak"}, r.clusterRounds)
		},
	},
	{
		name: "used/cluster", what: "The same on a used cluster", takes: 40 * time.Minute,
		commands: always(goTest + " -v ./test/cluster -soak -used"),
	},
	{
		name: "race", what: "All packages and the examples, under the race detector", takes: 25 * time.Minute,
		commands: always("make race-all"),
	},
	{
		name: "slips", what: "Operator errors, such as deleting or swapping each kind of file", takes: 30 * time.Minute,
		commands: always(goTest + " -v ./test/slips -cells ."),
	},
	{
		name: "late", what: "The suites, on nodes that apply metadata late", takes: 20 * time.Minute,
		commands: always(quick + " scripts/late.sh -p 2 -timeout 30m " +
			"./test/{access,cases,cluster,conformance,console,groups,incidents,logins,manual,nodes,permissions,push,tiered,users}"),
	},
	{
		name: "containers", what: "The image, the Compose files, and the chart on a local Kubernetes", takes: 25 * time.Minute,
		commands: always(
			`if [[ $(test/peers/kubernetes lacks) == "the program "* ]] && command -v micromamba; then test/peers/kubernetes install; fi`,
			goTest+" ./test/soak/containers",
		),
	},
	{
		name: "systemd", what: "The packages under a real systemd", takes: 10 * time.Minute,
		commands: always(goTest + " ./test/soak/systemd"),
	},
	{
		name: "long", what: "Long procedures, such as rolling restarts and reassignments", takes: 25 * time.Minute,
		commands: always(
			goTest+" -p 1 $(go list ./test/soak/... | grep -vE '/(alerts|containers|fleet|oracle|rehearsal|systemd)$')",
			slowTest+" ./test/throwaway",
		),
	},
	{
		name: "frameworks", what: "Exactly-once delivery with Streams and Connect, under kills", takes: 45 * time.Minute,
		commands: always(goTest+" -v ./test/frameworks -soak", goTest+" -v ./test/frameworks -soak -kafka -duration=2m"),
	},
	{
		name: "tools", what: "The tools, the library and the reporters, also on Apache Kafka", takes: 60 * time.Minute,
		commands: always(
			slowTest+" -p 1 -parallel 1 ./internal/cli/... ./internal/ops/... ./consumer/... ./examples/...",
			slowTest+" -parallel 2 ./test/incidents",
			slowTest+" -parallel 2 ./test/push",
			slowTest+" -parallel 1 ./test/reporters",
		),
	},
	{
		name: "clients", what: "Clients, logins, ACLs and the console, also on Apache Kafka", takes: 30 * time.Minute,
		commands: always(slowTest + " -p 1 ./internal/testkit ./test/{permissions,conformance,logins,access,console,cases,groups,schemas}"),
	},
	{
		name: "mirrors/previous", what: "Mirroring from the previous release of Apache Kafka", takes: 20 * time.Minute,
		commands: always("KAFKA_VERSION=" + rig.PreviousKafka + " " + slowTest + " -parallel 1 ./test/mirror"),
	},
}

func always(commands ...string) func(round) []string {
	return func(round) []string { return commands }
}

func operatorLength(s settings) time.Duration { return s.operator }

func operate(flags string) func(round) []string {
	return func(r round) []string { return []string{randomOperator(r.length, flags)} }
}
