package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/memstore"
	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/bucket/tier"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// distant is a store that is slow and unreliable.
var distant = memstore.Model{Delay: func(string) time.Duration { return 30 * time.Millisecond }, StreamBytesPerSecond: 90e6, BusyEvery: 100}

// restoring is a node whose point is in a distant store.
type restoring struct {
	cluster
	store *memstore.Store
}

func BenchmarkRestore(b *testing.B) {
	for _, logMiB := range sized([]int64{256, 2560}, []int64{24}) {
		b.Run(fmt.Sprint(logMiB, "-MiB"), func(b *testing.B) {
			store := memstore.Start(b)
			r := restoring{start(b, 1, store.Settings(onlyOnDemand, "remote.log.upload.interval.ms=200", "remote.log.manager.task.interval.ms=100")...), store}
			r.fill(topic, logMiB, nil)
			smallBytes := r.fill("small", logMiB/20, nil)
			tieredBytes := r.fill("tiered", logMiB/20, map[string]string{"remote.storage.enable": "true"})
			testkit.Until(b, "the slices", func() bool {
				_, sizeBytes := store.Find("", tier.LogSuffix)
				return sizeBytes >= tieredBytes
			})
			r.turnOn()
			store.Behave(distant)

			store.SentBytes.Store(0)
			r.awaitExit(r.begin("remote", "restore", store.URL(), "small", "--as", "back", "--at", "latest", "--yes", "-b", r.Bootstrap()))
			b.ReportMetric(float64(store.SentBytes.Load()-store.SliceBytes.Load())/float64(smallBytes), "topic-read/needed")
			r.Nodes[0].Stop()
			r.measureInterruptions(r.measureWhole())
			r.measureOneOfThree()
		})
	}
}

// fill returns the size of the topic.
func (r restoring) fill(name string, sizeMiB int64, configs map[string]string) int64 {
	const partitions = 6
	r.must(load.CreateTopics(r.Bootstrap(), load.Topic{Name: name, Partitions: partitions, Configs: configs}))
	conn, err := load.Dial(r.Bootstrap())
	r.must(err)
	defer conn.Close()
	batch := r.batch(256 << 10).Bytes
	var sizeBytes int64
	for ; sizeBytes < sizeMiB<<20; sizeBytes += partitions * int64(len(batch)) {
		r.must(load.ProduceOnce(conn, name, partitions, batch))
	}
	return sizeBytes
}

func (r restoring) begin(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(r.b.Context(), testkit.Binary(r.b), args...)
	cmd.Stdout, cmd.Stderr = new(bytes.Buffer), new(bytes.Buffer)
	r.must(cmd.Start())
	return cmd
}

func (r restoring) awaitExit(cmd *exec.Cmd) {
	if err := cmd.Wait(); err != nil {
		r.b.Fatalf("%v: %s%s", err, cmd.Stdout, cmd.Stderr)
	}
}

func (r restoring) beginRestore(more ...string) *exec.Cmd {
	return r.begin(append([]string{"backup", "restore", rig.ClusterID, "--config", r.Nodes[0].Node.Config(), "--yes"}, more...)...)
}

// reset empties the disk and the counters.
func (r restoring) reset() {
	r.must(os.RemoveAll(r.Nodes[0].Dir))
	r.store.SentBytes.Store(0)
	r.store.SliceBytes.Store(0)
}

// measureWhole returns what a restore downloads without trouble.
func (r restoring) measureWhole() int64 {
	packs, neededBytes := r.store.Find("", ".pack")
	r.reset()
	bare := r.download(packs)
	r.reset()
	began := time.Now()
	cmd := r.beginRestore("--cluster-id", "WholeWholeWholeWholeWQ")
	r.b.ReportMetric(r.peakMiB(cmd.Process.Pid, func() { r.awaitExit(cmd) }), "memory-MiB")
	took := time.Since(began).Seconds()
	r.b.ReportMetric(float64(neededBytes)/1e6/took, "MB/s")
	r.b.ReportMetric(bare.Seconds()/took, "rate/bare")
	r.b.ReportMetric(float64(r.store.SentBytes.Load())/float64(neededBytes), "read/needed")
	r.b.ReportMetric(float64(r.store.SliceBytes.Load()), "tiered-bytes")
	return r.store.SentBytes.Load()
}

// download writes the packs to files on the node's disk, and fsyncs those.
func (r restoring) download(packs []string) time.Duration {
	store, err := objstore.Open(objstore.Options{URL: r.store.URL()})
	r.must(err, os.MkdirAll(r.Nodes[0].Dir, 0o700))
	began := time.Now()
	r.must(objstore.Each(r.b.Context(), len(packs), func(ctx context.Context, i int) error {
		return objstore.Retry(ctx, func() error {
			body, err := store.Get(ctx, packs[i], 0, objstore.ToEnd)
			if err != nil {
				return err
			}
			defer body.Close()
			f, err := os.Create(filepath.Join(r.Nodes[0].Dir, strconv.Itoa(i)))
			if err != nil {
				return err
			}
			_, err = io.Copy(f, body)
			return errors.Join(err, f.Sync(), f.Close())
		})
	}))
	return time.Since(began)
}

// measureInterruptions interrupts two restores when three quarters are downloaded.
func (r restoring) measureInterruptions(wholeBytes int64) {
	measure := func(unit, id string, interrupt func(*exec.Cmd) *exec.Cmd) {
		r.reset()
		cmd := r.beginRestore("--cluster-id", id)
		ctx, cancel := context.WithTimeout(r.b.Context(), time.Minute)
		defer cancel()
		r.must(wait.Until(ctx, time.Millisecond, func() (bool, error) { return r.store.SentBytes.Load() > wholeBytes/4*3, nil }))
		r.awaitExit(interrupt(cmd))
		r.b.ReportMetric(float64((r.store.SentBytes.Load()-wholeBytes)/(1<<20)), unit)
	}
	measure("kill-again-MiB", "KilledKilledKilledKilQ", func(cmd *exec.Cmd) *exec.Cmd {
		r.must(cmd.Process.Kill())
		cmd.Wait()
		return r.begin(cmd.Args[1:]...)
	})
	measure("503-again-MiB", "BusyBusyBusyBusyBusyBQ", func(cmd *exec.Cmd) *exec.Cmd {
		r.store.Behave(memstore.Model{Delay: distant.Delay, BusyEvery: 1})
		defer r.store.Behave(distant)
		r.must(wait.Sleep(r.b.Context(), sized(*outage, time.Second)))
		return cmd
	})
}

// measureOneOfThree gives the node a third of the partitions.
func (r restoring) measureOneOfThree() {
	r.reset()
	r.awaitExit(r.beginRestore("--cluster-id", "ThirdThirdThirdThirdTQ", "--brokers", "0,1,2"))
	_, allBytes := r.store.Find("", ".pack")
	r.b.ReportMetric(3*float64(r.store.SentBytes.Load())/float64(allBytes), "third-read/needed")
}

// BenchmarkCleaning gives a node the expired packs of ten minutes, which is the time between two of its checks.
func BenchmarkCleaning(b *testing.B) {
	const packMiB = 8
	for _, writtenMiBPerSecond := range sized([]int32{14, 140}, []int32{2}) {
		b.Run(fmt.Sprint(writtenMiBPerSecond, "-MiB-a-second"), func(b *testing.B) {
			store := memstore.Start(b)
			c := start(b, 1, store.Settings(onlyOnDemand)...)
			c.turnOn()
			old := tier.Upload{Attempt: tier.Attempt{TimeMs: 1e12}, Packs: writtenMiBPerSecond * 600 / packMiB}
			for n := range old.Packs {
				store.Put(tier.PackFolder(rig.ClusterID)+old.PackName(n), []byte{0}, time.UnixMilli(old.Attempt.TimeMs))
			}
			store.Behave(distant)
			began := time.Now()
			c.takePoint()
			ctx, cancel := context.WithTimeout(b.Context(), 20*time.Second)
			defer cancel()
			var left []string
			wait.Until(ctx, 50*time.Millisecond, func() (bool, error) {
				left, _ = store.Find(tier.PackFolder(rig.ClusterID)+old.Attempt.String(), "")
				return len(left) == 0, nil
			})
			b.ReportMetric(1-float64(len(left))/float64(old.Packs), "deleted/written")
			b.ReportMetric(time.Since(began).Seconds(), "s")
		})
	}
}
