package report

import "fmt"

// These name cases and metrics that both the rows and the goals know.
const (
	Production       = "production"
	ProductionCPU    = "CPU of all nodes"
	ProductionMemory = "memory of all nodes"

	Rabbit    = "rabbitmq"
	Pipelined = "publish, confirmed, 100 B one by one"
	Serial    = "publish until confirmed, one in flight"

	EvenFlow = "even-flow"
	EvenLoad = "200 events/s, 48 partitions"

	Compaction = "compaction"
	FourLogs   = "four logs on the local disk"

	LastingLoad = "100 B in 16 KiB, 16 p, 4 a request, with a consumer"
	NewBlocks   = "16 files append 80 KiB and fdatasync"
	OneFsync    = "one file appends a record and fdatasyncs"

	TailLoad    = "the producers"
	Undisturbed = "undisturbed"
	OldReader   = "beside a reader of old records"
	Deleting    = "while retention deletes"
	LongestWait = "longest wait of a producer"

	ManyActive = "1,000 of 10,000 partitions active"
	OneAtATime = "one request at a time to 1,000 of 10,000 partitions"
	IdleCPU    = "CPU at rest"
	RoundTrip  = "round trip between nodes " // a quantile follows
	FirstStart = "exec to first ack, empty directory"
	CleanStart = "exec to first ack, clean stop"
	ColdStart  = "exec to first ack, empty directory, program read from the disk"
)

// AtRate names a case of the rows that send single records.
func AtRate(perSecond int) string { return fmt.Sprintf("%d msg/s of 100 B", perSecond) }

// ProductionCase names a case of the row production.
func ProductionCase(library, codec string, batchKiB int) string {
	return fmt.Sprintf("%s, %s, %d KiB", library, codec, batchKiB)
}

// key selects the series of one figure, of which each system has its own.
type key struct{ row, what, metric string }

func (r *Results) series(k key, system string) *Series {
	return r.Find(k.row, k.what, k.metric, system)
}

func burst(what string) key { return key{"produce", "100 B in " + what, "throughput"} }

func distant(perSecond int, metric string) key { return key{"distance", AtRate(perSecond), metric} }

// These are the figures that several tables or goals have.
var (
	lastingRate    = key{"lasting", LastingLoad, "throughput"}
	growingRate    = key{"growing", LastingLoad, "throughput"}
	promiseRate    = key{"same-promise", LastingLoad, "throughput"}
	diskRate       = key{"disk", NewBlocks, "throughput"}
	smallBurst     = burst("1 KiB, 1000 p, none, 50 a request")
	fetchRate      = key{"fetch", "warm, 1024 KiB a partition", "throughput"}
	slowLatency    = key{"latency", AtRate(1000), "p99"}
	fastLatency    = key{"latency", AtRate(20_000), "p99"}
	manyLatency    = key{"many-partitions", ManyActive, "produce p99"}
	idleMemory     = key{"memory", "idle, no topic", "memory"}
	idleCPU        = key{"idle-partitions", "30000 partitions, idle", IdleCPU}
	firstStart     = key{"start", FirstStart, "time"}
	queueRate      = key{"queues", "one node, batches of 1, workers: 16", "confirmed accepts"}
	compactionRate = key{Compaction, FourLogs, "throughput"}
	clusterRate    = key{"replicas", "100 B in 16 KiB, 16 p, none", "throughput"}
)
