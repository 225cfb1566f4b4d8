package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// screen collects a server's output, so that tests can wait for a line.
type screen struct {
	mu  sync.Mutex
	buf bytes.Buffer
	new chan struct{}
}

func newScreen() *screen { return &screen{new: make(chan struct{}, 1)} }

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case s.new <- struct{}{}:
	default:
	}
	return s.buf.Write(p)
}

// find waits until the output matches and returns the first group.
func (s *screen) find(t *testing.T, pattern string) string {
	t.Helper()
	re := regexp.MustCompile(pattern)
	deadline := time.After(testkit.Patience)
	for {
		s.mu.Lock()
		m := re.FindStringSubmatch(s.buf.String())
		s.mu.Unlock()
		if m != nil {
			return m[1]
		}
		select {
		case <-s.new:
		case <-deadline:
			t.Fatalf("the server did not print %s", pattern)
		}
	}
}

// node is a server that runs in the test's process.
type node struct {
	out  *screen
	logs *screen
	stop context.CancelFunc
	done chan error
}

func startNode(t *testing.T, dir string, set ...string) *node {
	t.Helper()
	return startNodeOn(t, vfs.OS(), dir, set...)
}

func startNodeOn(t *testing.T, fsys vfs.FS, dir string, set ...string) *node {
	t.Helper()
	cfg, err := config.LoadServer(config.ServerSources{
		Set: set, Flags: config.Flags{DataDir: dir, Listen: "127.0.0.1:0", Admin: "127.0.0.1:0"},
	})
	if err != nil {
		t.Fatal(err)
	}
	return runNode(cfg, fsys)
}

func runNode(cfg config.ServerConfig, fsys vfs.FS) *node {
	ctx, cancel := context.WithCancel(context.Background())
	n := &node{out: newScreen(), logs: newScreen(), stop: cancel, done: make(chan error, 1)}
	go func() {
		n.done <- Run(ctx, cfg, Options{
			Out: n.out, Logger: slog.New(slog.NewTextHandler(n.logs, nil)), Version: "test", OpenMirrorSource: openMirrorSource, fs: fsys,
		})
	}()
	return n
}

func (n *node) end(t *testing.T) {
	t.Helper()
	n.stop()
	if err := <-n.done; err != nil {
		t.Fatalf("the server ended with %v", err)
	}
}

func TestStartProduceStopStart(t *testing.T) {
	dir := t.TempDir()
	n := startNode(t, dir)
	cluster, clients := n.out.find(t, `cluster +(\S+)`), n.out.find(t, `clients +(\S+)`)
	cl, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	cl.Close()
	admin := n.out.find(t, `admin +(http://[^/]+)`)
	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		resp, err := http.Get(admin + path)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("GET %s: %v, %v", path, resp, err)
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if path == "/metrics" && !strings.Contains(string(body), `tidemark_acked_not_durable_bytes 0`) {
			t.Errorf("strict durability shows acknowledged bytes that are not durable:\n%s", body)
		}
	}
	second := startNode(t, dir)
	if err := <-second.done; err == nil {
		t.Error("a second server started on the same directory")
	}
	n.end(t)

	n = startNode(t, dir)
	if again := n.out.find(t, `cluster +(\S+)`); again != cluster {
		t.Errorf("cluster id %s became %s", cluster, again)
	}
	n.end(t)
}

func TestDirectoryOfAnotherNodeIsRefused(t *testing.T) {
	dir := t.TempDir()
	n := startNode(t, dir, "node.id=7")
	n.out.find(t, `node +(7)`)
	n.end(t)
	other := startNode(t, dir, "node.id=8")
	if err := <-other.done; err == nil || !strings.Contains(err.Error(), "node") {
		t.Errorf("node 8 on the directory of node 7: %v", err)
	}
}

func TestTakenPortIsRefusedBeforeAnythingIsWritten(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	addr := taken.Addr().String()
	for want, flags := range map[string]config.Flags{
		"address already in use": {Listen: addr, Admin: "none"},
		"admin listener":         {Listen: "127.0.0.1:0", Admin: addr},
	} {
		flags.DataDir = filepath.Join(t.TempDir(), "data")
		cfg, err := config.LoadServer(config.ServerSources{Flags: flags})
		if err != nil {
			t.Fatal(err)
		}
		err = Run(t.Context(), cfg, Options{})
		if !errors.Is(err, syscall.EADDRINUSE) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
		if _, err := os.Stat(flags.DataDir); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: the data directory was touched: %v", want, err)
		}
	}
}

// TestUnregisterBroker (KIP-746): a broker forwards the request to the controller, which refuses an unknown id. If the
// only broker of a cluster is unregistered while it runs, it registers again, leads its partitions, and has all records.
func TestUnregisterBroker(t *testing.T) {
	t.Parallel()
	n := startNode(t, t.TempDir(), "broker.heartbeat.interval.ms=100")
	defer n.end(t)
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.out.find(t, `clients +(\S+)`)), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := cl.ProduceSync(t.Context(), kgo.StringRecord("before")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = 99
	refusal, err := req.RequestWith(t.Context(), cl)
	if err != nil || refusal.ErrorCode != kerr.BrokerIDNotRegistered.Code || *refusal.ErrorMessage != "Broker ID 99 is not currently registered" {
		t.Errorf("%+v, %v", refusal, err)
	}
	req.BrokerID = 1
	if resp, err := req.RequestWith(t.Context(), cl); err != nil || resp.ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r, err := cl.ProduceSync(ctx, kgo.StringRecord("after")).First()
	if err != nil || r.Offset != 1 {
		t.Errorf("after the broker was unregistered: %+v, %v", r, err)
	}
}

// TestOwnTopicStaysSmall commits the same offsets until 12 MB are written. The broker must
// clean its own topic at once, because a coordinator reads all of it before it serves.
func TestOwnTopicStaysSmall(t *testing.T) {
	t.Parallel()
	const partitions, commits = 20, 150
	dir := t.TempDir()
	n := startNode(t, dir)
	defer func() { n.end(t) }()
	client := func() *kadm.Client {
		cl, err := kgo.NewClient(kgo.SeedBrokers(n.out.find(t, `clients +(\S+)`)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return kadm.NewClient(cl)
	}
	adm := client()
	if _, err := adm.CreateTopic(t.Context(), partitions, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for i := range int64(commits) {
		var offsets kadm.Offsets
		for p := range int32(partitions) {
			offsets.Add(kadm.Offset{Topic: "t", Partition: p, At: i, LeaderEpoch: -1, Metadata: strings.Repeat("m", 4000)})
		}
		if err := adm.CommitAllOffsets(t.Context(), "g", offsets); err != nil {
			t.Fatal(err)
		}
	}
	size := func() (n int64) {
		files, _ := filepath.Glob(filepath.Join(dir, "__consumer_offsets-*", "*.log"))
		for _, f := range files {
			if info, err := os.Stat(f); err == nil {
				n += info.Size()
			}
		}
		return n
	}
	for end := time.Now().Add(time.Minute); size() > 5<<20; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the offsets of one group take %d bytes", size())
		}
	}
	n.end(t)
	n = startNode(t, dir)
	got, err := client().FetchOffsets(t.Context(), "g")
	if o, ok := got.Lookup("t", partitions-1); err != nil || !ok || o.At != commits-1 {
		t.Fatalf("after a restart: %+v, %v", o, err)
	}
}

// TestNotReadyWhileNothingCommits: while the disk does not fsync the metadata log, the
// node is not ready although the process runs. Afterwards it is ready again.
func TestNotReadyWhileNothingCommits(t *testing.T) {
	t.Parallel()
	var stall sync.RWMutex // held while the disk does not respond
	fsys := errfs.Wrap(vfs.OS(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.Sync && strings.Contains(op.Path, "__cluster_metadata-0") {
			stall.RLock()
			defer stall.RUnlock()
		}
		return nil
	}})
	n := startNodeOn(t, fsys, t.TempDir())
	defer n.end(t)
	admin := n.out.find(t, `admin +(http://[^/]+)`)
	await := func(path string, want int) {
		t.Helper()
		awaitStatus(t, admin+path, want)
	}
	await("/readyz", http.StatusOK)
	func() {
		stall.Lock()
		defer stall.Unlock()
		await("/readyz", http.StatusServiceUnavailable)
		await("/healthz", http.StatusOK)
	}()
	await("/readyz", http.StatusOK)
}

func awaitStatus(t *testing.T, url string, want int) (body string) {
	t.Helper()
	testkit.Await(t, fmt.Sprintf("status %d of %s", want, url), func(context.Context) error {
		resp, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		page, err := io.ReadAll(resp.Body)
		if body = string(page); resp.StatusCode != want {
			return fmt.Errorf("%s\n%s", resp.Status, body)
		}
		return err
	})
	return body
}

// awaitSeries waits until /metrics has the line. It gives up well before the minute after
// which a Fetch ends by itself.
func awaitSeries(t *testing.T, admin, line string) {
	t.Helper()
	for deadline := time.Now().Add(40 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		body := awaitStatus(t, admin+"/metrics", http.StatusOK)
		if strings.Contains(body, "\n"+line+"\n") {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the metrics lack %s:\n%s", line, body)
		}
	}
}
