package report

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// These name the rows of Kafka's own tools, and their cases and metrics.
const (
	Tools       = "kafka-tools"
	ToolsZones  = "three-zones"
	ToolsVolume = "kafka-tools-volume"

	LargeToOne = "1 KiB, 1 partition"
	LargeToSix = "1 KiB, 6 partitions"
	SmallToOne = "100 B, 1 partition"
	SmallToSix = "100 B, 6 partitions"
	EndToEnd   = "end to end"
	SteadyFlow = "1,000 records per second"

	Produced    = "producer"
	Consumed    = "consumer"
	MeanLatency = "mean latency"
	MedianAck   = "median acknowledgement"

	// These follow the name of a metric.
	BrokerCPU    = ", broker CPU"
	BrokerMemory = ", broker memory"
	DiskWrites   = ", write amplification"
)

var (
	zonesToOne, zonesToSix = key{ToolsZones, LargeToOne, Produced}, key{ToolsZones, LargeToSix, Produced}
	zonesLatency           = key{ToolsZones, EndToEnd, MeanLatency}
	zonesSteadyAck         = key{ToolsZones, SteadyFlow, MedianAck}

	nodeToOne, nodeToSix = key{Tools, LargeToOne, Produced}, key{Tools, LargeToSix, Produced}
	volumeToOne          = key{ToolsVolume, LargeToOne, Produced}
)

// cost selects BrokerCPU, BrokerMemory or DiskWrites of a measurement.
func (k key) cost(suffix string) key { return key{k.row, k.what, k.metric + suffix} }

const toolsCorner = "Kafka's own tools at their defaults"

// headlineTable leads with three replicas, because that is how Kafka runs in production.
var headlineTable = ofThree(toolsCorner,
	quoted("Three replicas, 1 partition: throughput, MiB/s", zonesToOne),
	quoted("Three replicas, 6 partitions: throughput, MiB/s", zonesToSix),
	quoted("CPU time of the three brokers in that run, seconds", zonesToSix.cost(BrokerCPU)),
	quoted("Their memory afterwards (Kafka has 1 GB heaps), MiB", zonesToSix.cost(BrokerMemory)),
	quoted("Three replicas: mean end-to-end latency, ms", zonesLatency),
	quoted("One node, 1 partition: throughput, MiB/s", nodeToOne),
)

var kafkaToolsTable = ofThree(toolsCorner, slices.Concat(headlineTable.quotes, []quote{
	quoted("CPU time of the broker in that run, seconds", nodeToOne.cost(BrokerCPU)),
	quoted("One node, 6 partitions: throughput, MiB/s", nodeToSix),
	quoted("One node on a gp3 model, 1 partition: throughput, MiB/s", volumeToOne),
	quoted("One node: consumer throughput, MiB/s", key{Tools, LargeToOne, Consumed}),
	quoted("One node: mean end-to-end latency, ms", key{Tools, EndToEnd, MeanLatency}),
	quoted("One node on a gp3 model: mean end-to-end latency, ms", key{ToolsVolume, EndToEnd, MeanLatency}),
	quoted("Three replicas at "+SteadyFlow+": CPU time, seconds", zonesSteadyAck.cost(BrokerCPU)),
})...)

// timesFloor is a goal for the ratio of a durability to its floor.
func (r *Results) timesFloor(what string, k key, system string, b bound, limit float64) goal {
	floor := peer.Floor
	if system == peer.Replicated {
		floor = peer.FloorInMemory
	}
	label := fmt.Sprintf("%s, %s, times %s", what, shortName(system), floor)
	return goal{label: label, ours: r.series(k, system), base: r.series(k, floor), bound: b, limit: limit}
}

func (r *Results) toolsGoals() []goal {
	diskWrites := r.series(zonesToSix.cost(DiskWrites), peer.Strict)
	return []goal{
		r.timesFloor("three zones, "+LargeToSix, zonesToSix, peer.Strict, atLeast, 0.7),
		fixedGoal("its write amplification", diskWrites, atMost, 2),
		r.timesFloor("three zones, "+LargeToSix, zonesToSix, peer.Replicated, atLeast, 0.7),
		r.timesFloor("three zones, "+LargeToOne, zonesToOne, peer.Strict, atLeast, 0.85),
		r.timesFloor("three zones, "+LargeToOne, zonesToOne, peer.Replicated, atLeast, 0.85),
		r.timesKafka("three zones, mean end-to-end latency", zonesLatency, peer.Strict, atMost, 0.7),
		r.timesFloor("three zones, "+MedianAck+" at "+SteadyFlow, zonesSteadyAck, peer.Strict, atMost, 1.3),
		r.timesFloor("one node, "+LargeToOne, nodeToOne, peer.Strict, atLeast, 0.9),
		r.timesFloor("one node, "+LargeToSix, nodeToSix, peer.Strict, atLeast, 0.9),
		r.timesFloor("one node on a gp3 model, "+LargeToOne, volumeToOne, peer.Strict, atLeast, 0.9),
	}
}
