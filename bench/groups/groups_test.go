package groups

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	activeGroups    = 50
	abandonedGroups = 5000
	// Each partition starts with so many records, of which an abandoned group has committed one.
	backlog = 5
	// refresh is how often a console page reloads itself.
	refresh = 3 * time.Second
)

func must[T any](value T, err error) func(*testing.B) T {
	return func(b *testing.B) T {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
		return value
	}
}

type node struct {
	*testkit.Server
	b                  *testing.B
	client             *kgo.Client
	topics, partitions int
}

func topicName(i int) string { return fmt.Sprintf("topic-%03d", i) }

// startNode spreads the abandoned groups over its topics.
func startNode(b *testing.B, topics, partitions int, args ...string) *node {
	n := &node{Server: testkit.StartServer(b, "", args...), b: b, topics: topics, partitions: partitions}
	n.client = testkit.ClientOf(b, n.Bootstrap(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var records []*kgo.Record
	for i := range topics {
		testkit.CreateTopic(b, n.client, topicName(i), int32(partitions))
	}
	for i := range backlog * topics * partitions {
		records = append(records, n.record(i))
	}
	if err := n.client.ProduceSync(b.Context(), records...).FirstErr(); err != nil {
		b.Fatal(err)
	}
	var commits errgroup.Group
	commits.SetLimit(32)
	for i := range abandonedGroups {
		commits.Go(func() error {
			return kadm.NewClient(n.client).CommitAllOffsets(b.Context(), fmt.Sprint("abandoned-", i), n.offsets(i%topics, 1))
		})
	}
	if err := commits.Wait(); err != nil {
		b.Fatal(err)
	}
	return n
}

// record goes to each partition in turn.
func (n *node) record(i int) *kgo.Record {
	return &kgo.Record{Topic: topicName(i % n.topics), Partition: int32(i / n.topics % n.partitions), Value: make([]byte, 200)}
}

func (n *node) offsets(topic int, offset int64) (all kadm.Offsets) {
	for partition := range int32(n.partitions) {
		all.AddOffset(topicName(topic), partition, offset, -1)
	}
	return all
}

// addTraffic starts the active groups, with two topics each, and produces 30 records per second.
func (n *node) addTraffic() {
	ctx := n.b.Context()
	for i := range activeGroups {
		name := fmt.Sprint("active-", i)
		member := testkit.NewClient(n.b, kgo.SeedBrokers(n.Bootstrap()), kgo.ClientID(name), kgo.ConsumerGroup(name),
			kgo.ConsumeTopics(topicName(2*i), topicName(2*i+1)))
		go func() {
			for ctx.Err() == nil {
				member.PollFetches(ctx)
			}
		}()
	}
	go func() {
		for i := 0; wait.Sleep(ctx, time.Second/30) == nil; i++ {
			n.client.TryProduce(ctx, n.record(i), nil)
		}
	}()
}

func download(ctx context.Context, url string) (sizeBytes int64, err error) {
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("%s: %s", url, resp.Status)
	}
	return io.Copy(io.Discard, resp.Body)
}

// BenchmarkAbandonedGroups has 1,000 partitions on a node that is limited to 256 MiB.
func BenchmarkAbandonedGroups(b *testing.B) {
	n := startNode(b, 2*activeGroups, 10, "--set", fmt.Sprint("node.memory.bytes=", 256<<20))
	n.addTraffic()
	time.Sleep(15 * time.Second) // in which the groups form and catch up
	n.measureNode("idle", func() {})
	n.measureList()
	n.measureScrape()
	n.measureNode("tab", func() { must(download(b.Context(), "http://"+n.Admin+"/"))(b) })
}

// measureNode reports a minute's CPU time, and the peak of the memory that the kernel cannot reclaim.
func (n *node) measureNode(name string, eachRefresh func()) {
	var peakMiB float64
	began, cpuBefore := time.Now(), must(peer.CPUSeconds(n.Pid()))(n.b)
	for due := began; time.Since(began) < time.Minute; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(due) {
			eachRefresh()
			due = time.Now().Add(refresh)
		}
		peakMiB = max(peakMiB, must(peer.StatusMiB(n.Pid(), "RssAnon"))(n.b))
	}
	n.b.ReportMetric((must(peer.CPUSeconds(n.Pid()))(n.b)-cpuBefore)/time.Since(began).Minutes(), name+"-cpu-s/min")
	n.b.ReportMetric(peakMiB, name+"-MiB")
}

func (n *node) measureList() {
	list := exec.Command(testkit.Binary(n.b), "group", "list", "--timeout", "2m", "-b", n.Bootstrap())
	if err := list.Start(); err != nil {
		n.b.Fatal(err)
	}
	// The peak in rusage would include this process, from before the exec.
	var peakMiB float64
	for mib, err := 0.0, error(nil); err == nil; mib, err = peer.StatusMiB(list.Process.Pid, "VmHWM") {
		peakMiB = max(peakMiB, mib)
		time.Sleep(2 * time.Millisecond)
	}
	if err := list.Wait(); err != nil {
		n.b.Fatal(err)
	}
	n.b.ReportMetric((list.ProcessState.UserTime() + list.ProcessState.SystemTime()).Seconds(), "list-cpu-s")
	n.b.ReportMetric(peakMiB, "list-MiB")
}

// measureScrape reports the mean CPU time of a few scrapes, with the exporter's start.
func (n *node) measureScrape() {
	const scrapes = 3
	addr := fmt.Sprint("127.0.0.1:", testkit.FreePort(n.b))
	var exporter rig.Process
	if err := exporter.Exec(testkit.Binary(n.b), "exporter", "--listen", addr, "--timeout", "2m", "-b", n.Bootstrap()); err != nil {
		n.b.Fatal(err)
	}
	defer exporter.Kill()
	var sizeBytes int64
	for range scrapes {
		testkit.Await(n.b, "a scrape", func(context.Context) (err error) {
			sizeBytes, err = download(n.b.Context(), "http://"+addr+"/metrics")
			return err
		})
		time.Sleep(refresh) // or the next scrape would share this one's reading
	}
	n.b.ReportMetric(must(peer.CPUSeconds(exporter.Pid()))(n.b)/scrapes, "scrape-cpu-s")
	n.b.ReportMetric(must(peer.StatusMiB(exporter.Pid(), "VmHWM"))(n.b), "scrape-MiB")
	n.b.ReportMetric(float64(sizeBytes)/1e6, "scrape-MB")
}

// BenchmarkExpiredGroups measures what an idle node writes to its history, once it has found that the records of all
// abandoned groups have expired.
func BenchmarkExpiredGroups(b *testing.B) {
	n := startNode(b, 1, 16)
	time.Sleep(20 * time.Second) // a commit that races with a deletion is no loss
	must(kadm.NewClient(n.client).DeleteRecords(b.Context(), n.offsets(0, backlog)))(b)

	sizes := map[string]int64{} // of each file that has existed
	written := func(pattern string) (sum int64) {
		files, _ := filepath.Glob(filepath.Join(n.Dir, history.FilePrefix+pattern))
		for _, file := range files {
			if info, err := os.Stat(file); err == nil {
				sizes[file] = info.Size()
			}
		}
		for _, size := range sizes {
			sum += size
		}
		return sum
	}
	watch := func(d time.Duration) int64 {
		for began := time.Now(); time.Since(began) < d; time.Sleep(200 * time.Millisecond) {
			written("*")
		}
		return written("*")
	}
	for began := time.Now(); written("ledger.*") == 0; time.Sleep(time.Second) {
		if time.Since(began) > 10*time.Minute {
			b.Fatal("the node has recorded no loss")
		}
	}
	before := watch(time.Minute)
	b.ReportMetric(float64(before)/1e6, "first-MB")
	b.ReportMetric(float64(watch(time.Minute)-before)/1e6, "then-MB/min")
}
