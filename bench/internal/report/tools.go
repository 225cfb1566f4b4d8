package report

import (
	"fmt"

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

var producerQuotes = []quote{
	quoted("Producer, "+LargeToOne, key{Tools, LargeToOne, Produced}),
	quoted("Producer, "+LargeToSix, key{Tools, LargeToSix, Produced}),
	quoted("Producer, "+SmallToOne, key{Tools, SmallToOne, Produced}),
	quoted("Producer, "+SmallToSix, key{Tools, SmallToSix, Produced}),
	quoted("Producer on a gp3 model, "+LargeToOne, key{ToolsVolume, LargeToOne, Produced}),
}

// headlineTable has what a newcomer measures first.
var headlineTable = ofThree("Kafka's own tools at their defaults",
	quoted("Producer, "+LargeToOne+", MiB/s", key{Tools, LargeToOne, Produced}),
	quoted("Consumer, "+LargeToOne+", MiB/s", key{Tools, LargeToOne, Consumed}),
	quoted("Mean end-to-end latency, ms", key{Tools, EndToEnd, MeanLatency}),
)

var kafkaToolsTable, kafkaToolsCPUTable = kafkaToolsTables()

func kafkaToolsTables() (speed, cpu table) {
	speed, cpu = ofThree("Kafka's own tools at their defaults"), ofThree("broker CPU in those runs, seconds")
	add := func(unit string, quotes ...quote) {
		for _, q := range quotes {
			speed.quotes = append(speed.quotes, quoted(q.label+", "+unit, q.key))
			cpu.quotes = append(cpu.quotes, quoted(q.label, brokerCPU(q.key)))
		}
	}
	add("MiB/s", producerQuotes...)
	add("MiB/s",
		quoted("Consumer, "+LargeToOne, key{Tools, LargeToOne, Consumed}),
		quoted("Consumer on a gp3 model", key{ToolsVolume, LargeToOne, Consumed}),
	)
	add("ms",
		quoted("Mean end-to-end latency", key{Tools, EndToEnd, MeanLatency}),
		quoted("Mean end-to-end latency on a gp3 model", key{ToolsVolume, EndToEnd, MeanLatency}),
	)
	return speed, cpu
}

func brokerCPU(k key) key { return key{k.row, k.what, k.metric + BrokerCPU} }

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
	six, one := key{ToolsZones, LargeToSix, Produced}, key{ToolsZones, LargeToOne, Produced}
	diskWrites := r.series(key{six.row, six.what, six.metric + DiskWrites}, peer.Strict)
	return []goal{
		r.timesFloor("three zones, "+LargeToSix, six, peer.Strict, atLeast, 0.7),
		fixedGoal("its write amplification, times 2", diskWrites, atMost, 2),
		r.timesFloor("three zones, "+LargeToSix, six, peer.Replicated, atLeast, 0.7),
		r.timesFloor("three zones, "+LargeToOne, one, peer.Strict, atLeast, 0.85),
		r.timesFloor("three zones, "+LargeToOne, one, peer.Replicated, atLeast, 0.85),
		r.timesKafka("three zones, mean end-to-end latency", key{ToolsZones, EndToEnd, MeanLatency}, peer.Strict, atMost, 0.7),
		r.timesFloor("three zones, "+MedianAck+" at "+SteadyFlow, key{ToolsZones, SteadyFlow, MedianAck}, peer.Strict, atMost, 1.3),
		r.timesFloor("one node, "+LargeToOne, key{Tools, LargeToOne, Produced}, peer.Strict, atLeast, 0.9),
		r.timesFloor("one node, "+LargeToSix, key{Tools, LargeToSix, Produced}, peer.Strict, atLeast, 0.9),
		r.timesFloor("one node on a gp3 model, "+LargeToOne, key{ToolsVolume, LargeToOne, Produced}, peer.Strict, atLeast, 0.9),
	}
}
