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
		{name: "floor", run: Tools, table: &floorTable},
		{name: Features, run: Features, table: &featuresTable, text: (*Results).source},
		{name: Rabbit, run: Rabbit, table: &rabbitTable, text: (*Results).belowRabbit},
		{name: Compaction, run: Compaction, table: &compactionTable, text: (*Results).source},
		{name: "source", text: (*Results).source},
		{name: "production-cpu", table: &productionCPUTable},
		{name: "production-p99", table: &productionTailTable},
		{name: "lasting", table: &lastingTable, text: func(r *Results, _ string) string { return r.diskSentences() }},
		{name: "tail", table: &tailTable},
		{name: "latency", table: &latencyTable},
		{name: "distance", table: &distanceTable},
		{name: "volume", table: &volumeTable, text: (*Results).belowVolumes, run: "volume"},
		{name: "bursts", table: &burstTable},
		{name: "memory", table: &memoryTable},
		{name: "starts", table: &startTable},
		{name: "replicas", table: &replicasTable},
		{name: "failures", table: &failureTable},
		{name: "other", table: &otherTable},
		{name: "tools", table: &toolsTable},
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

var productionCPUTable = table{
	head:    "| CPU of all three nodes, seconds per GB | Kafka | `replicated` | `strict` | the floor |",
	systems: []string{peer.Kafka, peer.Replicated, peer.Strict, peer.Floor},
	quotes:  productionQuotes(ProductionCPU),
}

var productionTailTable = ofThree("p99 from producer to consumer, ms", productionQuotes("p99")...)

var lastingTable = ofThree("one node",
	quoted("sustained throughput, MB/s", lastingRate),
	quoted("CPU of the broker for that, seconds per GB", key{"lasting", LastingLoad, "CPU"}),
	quoted("a topic that is still growing, MB/s", growingRate),
	quoted("equal durability: Kafka with `flush.messages=1`, MB/s", promiseRate),
)

var tailTable = ofThree("ms",
	quoted("p99, undisturbed", key{"tail", Undisturbed, "p99"}),
	quoted("p99 while retention deletes", key{"tail", Deleting, "p99"}),
	quoted("p99 beside a reader of old records", key{"tail", OldReader, "p99"}),
)

var latencyTable = ofThree("p99 of single records, ms",
	quoted("from producer to consumer, at 1,000 per second", slowLatency),
	quoted("the same at 20,000 per second", fastLatency),
	quoted("until the acknowledgement, with 1,000 of 10,000 partitions active", manyLatency),
)

var distanceTable = ofThree("three nodes, from producer to consumer, ms",
	quoted("p50 at 1,000 records per second", distant(1000, "p50")),
	quoted("p99 of the same", distant(1000, "p99")),
	quoted("p50 at 20,000 records per second", distant(20_000, "p50")),
	quoted("p99 of the same", distant(20_000, "p99")),
	quote{label: "p50 of a round trip between the nodes, measured meanwhile", key: distant(20_000, RoundTrip+"p50"), condition: true},
)

var burstTable = ofThree("one node, MB/s",
	quoted("produce 16 KiB batches to 16 partitions, one in each request", burst("16 KiB, 16 p, none")),
	quoted("the same, four in each request", burst("16 KiB, 16 p, none, 4 a request")),
	quoted("the same, all 16 in each request", burst("16 KiB, 16 p, none, 16 a request")),
	quoted("produce 64 KiB batches", burst("64 KiB, 16 p, none")),
	quoted("produce 1 KiB batches to 1,000 partitions", smallBurst),
	quoted("fetch from the page cache", fetchRate),
)

var replicasTable = ofThree("three nodes, three replicas",
	quoted("produce 16 KiB batches, one in each request, MB/s", clusterRate),
	quoted("CPU of all nodes for that, seconds per GB", key{"replicas", clusterRate.what, "CPU"}),
)

var memoryTable = ofTwo("memory",
	quoted("an idle node, MiB", idleMemory),
	quoted("a secured three-node cluster at 1.7 MB/s", headline(16, ProductionMemory)),
	quoted("with 10,000 idle partitions", key{"memory", "10,000 partitions, idle", "memory"}),
	quoted("with 30,000, as one of three replicas", key{"idle-partitions", idleCPU.what, "memory"}),
)

var startTable = ofTwo("seconds until a node serves, after",
	quoted("a first start, which creates the data directory and a topic", firstStart),
	quoted("a start after kill -9, with 1 GB in 200 partitions", key{"start", "kill -9 with 1 GB, 200 p, first ack", "time"}),
	quoted("a request to create 10,000 partitions", key{"many-partitions", "create 10,000 partitions", "time"}),
)

var failureTable = ofTwo("seconds until the next acknowledgement, after",
	quote{label: "kill -9 of a leader; for Tidemark the longest of six", key: key{"failover", "each kill", "pause"}, longest: true},
	quoted("a node stops answering, with [short timeouts](cluster.md#a-silent-machine)", key{"silence", "another node", "pause"}),
	quoted("the active controller stops answering", key{"silence", "the active controller", "pause"}),
)

var otherTable = ofTwo("work",
	quoted("thousand accepts per second in a share group, 16 workers, one record at a time", queueRate),
	quoted("memory for a connected client, KiB", key{"clients", "10000 clients", "memory"}),
)

var toolsTable = table{head: "| what | figure |", systems: []string{peer.Replicated}, quotes: []quote{
	quoted("records per second of a bare poll loop, with 64 handlers of 1 ms", key{"consumers", "bare franz-go poll loop", "rate"}),
	quoted("of package `consumer`, with the same", key{"consumers", "package consumer", "rate"}),
	quoted("of `push` to such an endpoint, which uses up both cores", key{"push", "64 at once", "rate of push, bare"}),
	quoted("memory of `push`, 400 MB behind, MiB", key{"push", "400 MB behind", "peak memory"}),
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
	return r.sourceBeside(link, r.release("RabbitMQ")+" and "+r.release(peer.NATS)) + "\n"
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

// diskSentences returns a line for each figure of the disk that the run has.
func (r *Results) diskSentences() (text string) {
	if s := r.series(diskRate, peer.Disk); s != nil {
		text += fmt.Sprintf("Without a broker, the disk sustained %s MB/s of fsynced appends.\n", grouped(Median(s.Values)))
	}
	if s := r.series(fsyncTime, peer.Disk); s != nil {
		text += fmt.Sprintf("One small append with its fsync took %s ms.\n", grouped(Median(s.Values)))
	}
	return text
}
