package report

import (
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// Pages are the pages that "bench readme" writes.
var Pages = []Page{
	{"README.md", []part{
		{name: Tools, run: Tools, table: &headlineTable, text: (*Results).source},
		{name: Features, run: Features, table: &featuresHeadlineTable, text: (*Results).source},
	}},
	{"docs/reference/performance.md", []part{
		{name: Tools, run: Tools, table: &kafkaToolsTable, text: (*Results).source},
		{name: Features, run: Features, table: &featuresTable, text: (*Results).source},
		{name: Rabbit, run: Rabbit, table: &rabbitTable, text: (*Results).belowRabbit},
		{name: Compaction, run: Compaction, table: &compactionTable, text: (*Results).source},
		{name: "source", text: (*Results).source},
		{name: Production, table: &productionTable},
		{name: "lasting", table: &lastingTable, text: func(r *Results, _ string) string { return r.diskSentence() }},
		{name: "memory", table: &memoryTable},
		{name: "starts", table: &startTable},
		{name: "tools", table: &toolsTable},
		{name: "volume", table: &volumeTable, text: (*Results).belowVolumes, run: "volume"},
	}},
	sizingPage,
}

func quoted(label string, k key) quote { return quote{label: label, key: k} }

var threeSystems = []string{peer.Kafka, peer.Replicated, peer.Strict}

func ofThree(corner string, quotes ...quote) table {
	return table{head: "| " + corner + " | Kafka | `replicated` | `strict` |", systems: threeSystems, quotes: quotes}
}

func ofTwo(corner string, quotes ...quote) table {
	return table{head: "| " + corner + " | Kafka | Tidemark |", systems: []string{peer.Kafka, peer.Strict}, quotes: quotes}
}

// headline selects a figure of the most common case of production.
func headline(batchKiB int, metric string) key {
	return key{Production, ProductionCase(peer.Java, "lz4", batchKiB), metric}
}

// productionQuotes returns a line for each case of production.
func productionQuotes(metric string) (quotes []quote) {
	for _, batchKiB := range []int{16, 256} {
		for _, library := range []string{peer.Java, peer.Librdkafka} {
			for _, codec := range []string{"lz4", "zstd"} {
				name := ProductionCase(library, codec, batchKiB)
				quotes = append(quotes, quoted(name, key{Production, name, metric}))
			}
		}
	}
	return quotes
}

var productionTable = ofThree("three secured nodes",
	quoted("5,000 events per second: CPU of all nodes, seconds per GB", headline(16, ProductionCPU)),
	quoted("p99 from producer to consumer, ms", headline(16, "p99")),
	quoted("40,000 events per second: CPU of all nodes, seconds per GB", headline(256, ProductionCPU)),
	quoted("p99 from producer to consumer, ms", headline(256, "p99")),
)

var lastingTable = ofThree("one node",
	quoted("sustained throughput, MB/s", lastingRate),
	quoted("CPU of the broker for that, seconds per GB", key{"lasting", LastingLoad, "CPU"}),
	quoted("equal durability: Kafka with `flush.messages=1`, MB/s", promiseRate),
)

var memoryTable = ofTwo("memory",
	quoted("an idle node, MiB", idleMemory),
	quoted("a secured three-node cluster at 1.7 MB/s, MiB", headline(16, ProductionMemory)),
	quoted("one of three nodes with 30,000 idle partitions, MiB", key{"idle-partitions", idleCPU.what, "memory"}),
	quoted("a connected client, KiB", key{"clients", "10000 clients", "memory"}),
)

var startTable = ofTwo("seconds until a node serves, after",
	quoted("a first start, which creates the data directory and a topic", firstStart),
	quoted("a start after kill -9, with 1 GB in 200 partitions", key{"start", "kill -9 with 1 GB, 200 p, first ack", "time"}),
)

var toolsTable = table{head: "| workload | `replicated` |", systems: []string{peer.Replicated}, quotes: []quote{
	quoted("a plain poll loop, records per second", key{"consumers", "bare franz-go poll loop", "rate"}),
	quoted("package `consumer`, records per second", key{"consumers", "package consumer", "rate"}),
	quoted("`push`, records per second", key{"push", "64 at once", "rate of push, bare"}),
	quoted("memory of `push` with a backlog, MiB", key{"push", "400 MB behind", "peak memory"}),
}}

var compactionTable = ofTwo("compaction on an idle node",
	quoted("throughput, MB/s", compactionRate),
	quoted("broker CPU, seconds per GB", key{Compaction, FourLogs, "CPU"}),
)

var rabbitTable = table{
	head:    "| fsync before each confirm | RabbitMQ | NATS JetStream | Tidemark |",
	systems: []string{peer.RabbitQ, peer.NATSAlways, peer.Strict},
	quotes: []quote{
		quoted("throughput, thousand messages per second", key{Rabbit, Pipelined, "throughput"}),
		quoted("median confirm latency with one message in flight, ms", key{Rabbit, Serial, "p50"}),
		quoted("p99 confirm latency with one message in flight, ms", key{Rabbit, Serial, "p99"}),
	},
}

// source says where the figures of a page come from, and whether any measurement failed.
func (r *Results) source(link string) string {
	text := r.sourceBeside(link, "a warm "+r.release(peer.Kafka)) + " Bold figures are worse than Kafka's.\n"
	if len(r.Failed) > 0 {
		text += fmt.Sprintf("Measurements that failed are left out, and [listed with that run](%s).\n", link)
	}
	return text
}

func (r *Results) belowRabbit(link string) string {
	return r.sourceBeside(link, r.release("RabbitMQ")+" and "+r.release(peer.NATS)) + " Bold figures are worse than a peer's.\n"
}

func (r *Results) sourceBeside(link, others string) string {
	cores, processor, _ := strings.Cut(r.Box["CPU"], " × ")
	processor = strings.NewReplacer("(R)", "", " Processor", "").Replace(processor)
	fileSystem, _, _ := strings.Cut(r.Box["disk"], " ")
	return fmt.Sprintf("The figures are medians of [one run](%s) on %s cores (%s) and %s,\nat %s, beside %s.",
		link, cores, processor, fileSystem, r.Versions["Tidemark"], others)
}

// release returns the name of a system with its version, without a distribution's suffix.
func (r *Results) release(system string) string {
	version, _, _ := strings.Cut(r.Versions[system], " ")
	version, _, _ = strings.Cut(version, "-")
	return system + " " + version
}

// diskSentence gives the disk's own throughput, if the run has it.
func (r *Results) diskSentence() string {
	s := r.series(diskRate, peer.Disk)
	if s == nil {
		return ""
	}
	return fmt.Sprintf("Without a broker, the disk sustained %s MB/s of fsynced appends.\n", grouped(Median(s.Values)))
}
