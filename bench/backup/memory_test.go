package backup

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// BenchmarkMemory measures the first point, which uploads the whole log.
func BenchmarkMemory(b *testing.B) {
	const partitions = 4
	for _, logMiB := range sized([]int64{256, 2048}, []int64{8, 64}) {
		b.Run(fmt.Sprint(logMiB, "-MiB"), func(b *testing.B) {
			c := start(b, 1, directoryBucket(b), onlyOnDemand)
			node := c.Nodes[0]
			c.must(load.CreateTopics(c.Bootstrap(), load.Topic{Name: topic, Partitions: partitions}))
			_, err := load.Saturate(load.SaturateOptions{
				Addr: c.Bootstrap(), Topic: topic, Partitions: partitions, Conns: conns, InFlight: 5, Batch: c.batch(256 << 10), AtLeast: logMiB << 20,
			})
			c.must(err)
			written, err := load.Ends(c.Bootstrap(), topic, partitions)
			c.must(err)

			c.Nodes.Restart() // the point must not find memory that the producers have left
			testkit.AwaitLeaders(b, c.Root(), topic)
			idleMiB, err := peer.StatusMiB(node.Pid(), "RssAnon")
			c.must(err)
			b.ReportMetric(c.peakMiB(node.Pid(), c.turnOn)-idleMiB, "point-MiB")

			node.Stop()
			c.must(os.RemoveAll(node.Dir))
			began := time.Now()
			b.ReportMetric(c.restore(node), "restore-MiB")
			b.ReportMetric(time.Since(began).Seconds(), "restore-s")

			node.Start()
			testkit.AwaitLeaders(b, c.Client(testkit.Superuser), topic)
			restored, err := load.Ends(c.Bootstrap(), topic, partitions)
			if err != nil || fmt.Sprint(restored) != fmt.Sprint(written) {
				b.Fatalf("the restored logs end at %v, and not at %v: %v", restored, written, err)
			}
		})
	}
}

// restore returns the peak of the command's memory.
func (c cluster) restore(node *testkit.Server) float64 {
	var out bytes.Buffer
	cmd := exec.Command(testkit.Binary(c.b), "backup", "restore", rig.ClusterID, "--config", node.Node.Config(), "--yes")
	cmd.Stdout, cmd.Stderr = &out, &out
	c.must(cmd.Start())
	return c.peakMiB(cmd.Process.Pid, func() {
		if err := cmd.Wait(); err != nil {
			c.b.Fatalf("%v: %s", err, &out)
		}
	})
}

// peakMiB looks at the memory of a process every 5 ms while work runs. Mapped files do not count.
func (c cluster) peakMiB(pid int, work func()) float64 {
	ctx, stop := context.WithCancel(c.b.Context())
	defer stop()
	peak := make(chan float64, 1)
	go func() {
		highest := 0.0
		for wait.Sleep(ctx, 5*time.Millisecond) == nil {
			now, _ := peer.StatusMiB(pid, "RssAnon") // 0 once the process has ended
			highest = max(highest, now)
		}
		peak <- highest
	}()
	work()
	stop()
	return <-peak
}
