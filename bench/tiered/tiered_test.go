package tiered

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/testkit/seaweed"
)

var release = flag.String("release", "", "the tidemark binary of the last release")

const (
	topic       = "history"
	recordBytes = 1 << 10
)

func TestMain(m *testing.M) {
	defer seaweed.Stop()
	m.Run()
}

// node is a cluster of one.
type node struct {
	*testkit.Cluster
	b *testing.B
}

// startTiered starts a node whose topic keeps only its active segment on the disk.
func startTiered(b *testing.B, bucket *seaweed.Bucket, segmentBytes int) node {
	settings := append(bucket.Settings(), "remote.log.manager.task.interval.ms=200", "log.segment.delete.delay.ms=0")
	n := node{testkit.Start(b, rig.Spec{Settings: settings}), b}
	n.CreateTopic(topic, 1, "remote.storage.enable=true", "local.retention.bytes=1", fmt.Sprint("segment.bytes=", segmentBytes))
	return n
}

func (n node) must(errs ...error) {
	n.b.Helper()
	if err := errors.Join(errs...); err != nil {
		n.b.Fatal(err)
	}
}

func (n node) producer() *kgo.Client {
	return n.Client(testkit.Superuser, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(64<<10), kgo.ProducerLinger(0))
}

func (n node) consumer(offset int64) *kgo.Client {
	return n.Client(testkit.Superuser, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}}))
}

// fill writes records, and waits until only the bucket has those below tieredEnd.
func (n node) fill(records int, tieredEnd int64) {
	cl := n.producer()
	defer cl.Close()
	promise := kgo.AbortingFirstErrPromise(cl)
	for i := range records {
		at := i * 1021 % (len(noise()) - recordBytes)
		cl.Produce(n.b.Context(), &kgo.Record{Value: noise()[at : at+recordBytes]}, promise.Promise())
	}
	n.must(promise.Err())
	testkit.Await(n.b, "the uploads", func(ctx context.Context) error {
		starts, err := n.Admin().ListLocalLogStartOffsets(ctx, topic)
		if got := starts[topic][0].Offset; err == nil && got < tieredEnd {
			err = fmt.Errorf("the local start is %d", got)
		}
		return err
	})
}

func memoryMiB(b *testing.B, s *testkit.Server, kind string) float64 {
	mib, err := peer.StatusMiB(s.Pid(), kind)
	if err != nil {
		b.Fatal(err)
	}
	return mib
}

func quantile(values []float64, q float64) float64 {
	return slices.Sorted(slices.Values(values))[int(q*float64(len(values)))]
}

// BenchmarkHangingStore lets the two nodes take turns. The one that waits is frozen, so it costs the other nothing.
func BenchmarkHangingStore(b *testing.B) {
	const history, turns, turnTime = 4 << 10, 10, 500 * time.Millisecond
	bucket := seaweed.NewBucket(b)
	tiered := startTiered(b, bucket, 1<<20)
	tiered.fill(history, history/2)
	plain := node{testkit.Start(b, rig.Spec{}), b}
	plain.CreateTopic(topic, 1, fmt.Sprint("segment.bytes=", 1<<20))
	plain.fill(2*history, 0)
	bucket.SetFault(seaweed.Hang)
	tiered.fill(history, 0)
	testkit.Until(b, "an upload that hangs", func() bool { return bucket.Requests() > 0 })
	for i := range int64(20) {
		tiered.consumer(i * history / 40)
	}
	testkit.Until(b, "a read that hangs", func() bool { return bucket.Requests() > 1 })
	nodes := []node{plain, tiered}
	var trips []func() float64
	for _, n := range nodes {
		trips = append(trips, n.tripFrom(2*history))
	}
	var ms [2][]float64
	for turn := range 2 * (turns + 1) {
		i := turn % 2
		nodes[1-i].Nodes[0].Freeze()
		for began := time.Now(); time.Since(began) < turnTime; {
			if took := trips[i](); turn >= 2 { // the first turns warm up
				ms[i] = append(ms[i], took)
			}
		}
		nodes[1-i].Nodes[0].Thaw()
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(len(ms[1])), "records")
	b.ReportMetric(quantile(ms[0], 0.99), "plain-p99-ms")
	b.ReportMetric(quantile(ms[1], 0.99), "hanging-p99-ms")
	b.ReportMetric(quantile(ms[1], 0.99)/quantile(ms[0], 0.99), "hanging/plain")
}

// tripFrom returns a function that writes a record at the end of the log, and returns the ms until a consumer has it.
func (n node) tripFrom(end int64) func() float64 {
	producer := n.producer()
	consumer := n.consumer(end)
	return func() float64 {
		ctx, cancel := context.WithTimeout(n.b.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		producer.Produce(n.b.Context(), &kgo.Record{Value: noise()[:recordBytes]}, nil)
		fetches := consumer.PollFetches(ctx)
		took := time.Since(began)
		n.must(fetches.Err())
		return took.Seconds() * 1000
	}
}

// BenchmarkIdleNode takes the median of five nodes of each binary.
func BenchmarkIdleNode(b *testing.B) {
	if *release == "" {
		testkit.Missing(b, "the last release", "name its binary with -release")
	}
	// How many pages of a binary the kernel maps at a time depends on how the file was written. So both are copied.
	var programs []string
	for _, original := range []string{*release, testkit.Binary(b)} {
		program := filepath.Join(b.TempDir(), "tidemark")
		if out, err := exec.Command("cp", original, program).CombinedOutput(); err != nil {
			b.Fatalf("%v: %s", err, out)
		}
		programs = append(programs, program)
	}
	var nodes [2][]*testkit.Server
	for range 5 {
		for i, program := range programs {
			nodes[i] = append(nodes[i], testkit.StartServerOf(b, program, ""))
		}
	}
	time.Sleep(5 * time.Second)
	median := func(i int, kind string) float64 {
		var mib []float64
		for _, s := range nodes[i] {
			mib = append(mib, memoryMiB(b, s, kind))
		}
		return quantile(mib, 0.5)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(0, "VmRSS"), "release-MiB")
	b.ReportMetric(median(1, "VmRSS"), "idle-MiB")
	b.ReportMetric(median(1, "VmRSS")/median(0, "VmRSS"), "idle/release")
	b.ReportMetric(median(1, "RssAnon")/median(0, "RssAnon"), "anonymous/release")
}
