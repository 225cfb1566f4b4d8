package groups

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

var baseline = flag.String("baseline", "", "the tidemark binary to compare fetches with")

const (
	fetchTopic      = "orders"
	fetchPartitions = 16
	fetchRounds     = 101
)

// BenchmarkFetchTracking has the load of the benchmark's row "fetch". The nodes take turns, and it reports the median
// ratio of their CPU times.
func BenchmarkFetchTracking(b *testing.B) {
	if *baseline == "" {
		b.Fatal("name a binary to compare with, with -baseline")
	}
	nodes := [2]*testkit.Server{testkit.StartServer(b, ""), testkit.StartServerOf(b, *baseline, "")}
	batch := must(load.Build(load.Shape{RecordBytes: 100, BatchBytes: 16 << 10, Codec: record.None}, 7))(b)
	var ends [2][]int64
	for i, n := range nodes {
		testkit.CreateTopic(b, testkit.ClientOf(b, n.Bootstrap()), fetchTopic, fetchPartitions)
		must(load.Saturate(load.SaturateOptions{
			Addr: n.Bootstrap(), Topic: fetchTopic, Partitions: fetchPartitions, Conns: 2, InFlight: 5, Batch: batch, For: time.Minute, Limit: 256 << 20,
		}))(b)
		ends[i] = must(load.Ends(n.Bootstrap(), fetchTopic, fetchPartitions))(b)
	}
	for _, kib := range []int32{1024, 64} {
		var ratios []float64
		for round := range fetchRounds {
			var cpuPerByte [2]float64
			for turn := range nodes {
				i := (round + turn) % len(nodes)
				before := cpuNanos(b, nodes[i].Pid())
				read := must(load.Drain(load.DrainOptions{
					Addr: nodes[i].Bootstrap(), Topic: fetchTopic, Partitions: fetchPartitions, Conns: 2, PartitionBytes: kib << 10, MaxBytes: 50 << 20, Ends: ends[i],
				}))(b)
				cpuPerByte[i] = float64(cpuNanos(b, nodes[i].Pid())-before) / float64(read.Bytes)
			}
			ratios = append(ratios, cpuPerByte[0]/cpuPerByte[1])
		}
		slices.Sort(ratios)
		b.ReportMetric(ratios[fetchRounds/2], fmt.Sprintf("cpu-ratio-%dKiB", kib))
	}
}

// cpuNanos is more precise than peer.CPUSeconds, which a single pass needs.
func cpuNanos(b *testing.B, pid int) (sum int64) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	for _, file := range threads {
		var nanos int64
		must(fmt.Sscan(string(must(os.ReadFile(file))(b)), &nanos))(b)
		sum += nanos
	}
	return sum
}
