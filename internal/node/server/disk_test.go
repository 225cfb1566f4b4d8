package server

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// singly returns a client that reports the broker's first answer to a record.
func singly(t *testing.T, n *node, topic string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(n.out.find(t, `clients +(\S+)`)), kgo.DefaultProduceTopic(topic),
		kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// TestAdminAnswersDuringTheStart: recovery may take long. Whoever probes the process
// meanwhile learns that it lives, and what it does.
func TestAdminAnswersDuringTheStart(t *testing.T) {
	release := make(chan struct{})
	fsys := errfs.Wrap(vfs.OS(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if strings.HasSuffix(op.Path, "recovery-point-offset-checkpoint") {
			<-release
		}
		return nil
	}})
	n, admin := startEarly(t, fsys, t.TempDir())
	defer n.end(t)
	awaitStatus(t, admin+"/healthz", http.StatusOK)
	awaitStatus(t, admin+"/metrics", http.StatusOK)
	if body := awaitStatus(t, admin+"/readyz", http.StatusServiceUnavailable); !strings.Contains(body, "starting: ") {
		t.Errorf("not ready because of %q", body)
	}
	close(release)
	awaitStatus(t, admin+"/readyz", http.StatusOK)
}

// startEarly starts a node and returns as soon as its admin port is open.
func startEarly(t *testing.T, fsys vfs.FS, dir string) (n *node, admin string) {
	t.Helper()
	addr := fmt.Sprintf("127.0.0.1:%d", testkit.FreePort(t))
	cfg, err := config.LoadServer(config.ServerSources{Flags: config.Flags{DataDir: dir, Listen: "127.0.0.1:0", Admin: addr}})
	if err != nil {
		t.Fatal(err)
	}
	n = runNode(cfg, fsys)
	for {
		if c, err := net.Dial("tcp", addr); err == nil {
			c.Close()
			return n, "http://" + addr
		}
		select {
		case err := <-n.done:
			t.Fatalf("the server ended with %v", err)
		case <-time.After(time.Millisecond):
		}
	}
}

// needsSpace matches the operations that fail on a full disk. A write into a part of a file
// that exists already needs no space, and recovery does that to the end of each log.
func needsSpace(op errfs.Op) bool {
	if op.Kind != errfs.Write {
		return op.Kind == errfs.Create
	}
	f, err := os.Stat(op.Path)
	return err != nil || op.Offset+int64(op.SizeBytes) > f.Size()
}

// TestFullDiskIsSeen: an operator finds a full disk in the log and at /readyz, and a start
// that fails for it names it.
func TestFullDiskIsSeen(t *testing.T) {
	t.Parallel() // its last start waits for a timeout
	full := errfs.NoSpace()
	fsys, dir := errfs.Wrap(vfs.OS(), errfs.Hooks{Before: full.Before}), t.TempDir()
	n := startNodeOn(t, fsys, dir)
	oneTopic(t, n.out.find(t, `clients +(\S+)`))
	cl, admin := singly(t, n, "t"), n.out.find(t, `admin +(http://[^/]+)`)
	if err := cl.ProduceSync(t.Context(), kgo.StringRecord("before")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	full.Fill()
	for range 10 {
		if err := cl.ProduceSync(t.Context(), kgo.StringRecord("refused")).FirstErr(); !errors.Is(err, kerr.KafkaStorageError) {
			t.Fatalf("on a full disk: %v", err)
		}
	}
	if body := awaitStatus(t, admin+"/readyz", http.StatusServiceUnavailable); !strings.Contains(body, "full") {
		t.Errorf("not ready because of %q", body)
	}
	n.logs.find(t, `(the disk is full)`)
	n.logs.mu.Lock()
	if lines := strings.Count(n.logs.buf.String(), "the disk is full"); lines != 1 {
		t.Errorf("%d lines say so", lines)
	}
	n.logs.mu.Unlock()
	full.Off()
	awaitStatus(t, admin+"/readyz", http.StatusOK)
	if err := cl.ProduceSync(t.Context(), kgo.StringRecord("after")).FirstErr(); err != nil {
		t.Errorf("with space again: %v", err)
	}
	n.end(t)

	// Fault scenario D9: the start waits until the metadata log has space. Then the node
	// serves what is there, although the rest of the disk is still full.
	full.On(syscall.ENOSPC, needsSpace)
	n, admin = startEarly(t, fsys, dir)
	for !strings.Contains(awaitStatus(t, admin+"/readyz", http.StatusServiceUnavailable), "is full") {
	}
	full.On(syscall.ENOSPC, func(op errfs.Op) bool { return needsSpace(op) && !strings.Contains(op.Path, "__cluster_metadata") })
	cl = singly(t, n, "t", kgo.ConsumeTopics("t"))
	if r := cl.PollRecords(t.Context(), 1).Records(); len(r) != 1 || string(r[0].Value) != "before" {
		t.Errorf("after the start: %v", r)
	}
	full.Off()
	awaitStatus(t, admin+"/readyz", http.StatusOK)
	if err := cl.ProduceSync(t.Context(), kgo.StringRecord("later")).FirstErr(); err != nil {
		t.Errorf("after the start: %v", err)
	}
	n.end(t)

	full.On(syscall.ENOSPC, needsSpace)
	n = startNodeOn(t, fsys, dir, "initial.broker.registration.timeout.ms=6000")
	if err := <-n.done; !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a start on a full disk ended with %v", err)
	}
}

// TestReadOnlyFileSystem is fault scenario D10: the file system of one data directory turns
// read-only. Its partitions are offline, and the others go on.
func TestReadOnlyFileSystem(t *testing.T) {
	var readOnly errfs.Switch
	good, bad := t.TempDir(), t.TempDir()
	n := startNodeOn(t, errfs.Wrap(vfs.OS(), errfs.Hooks{Before: readOnly.Before}), "", "log.dirs="+good+","+bad, "num.partitions=2")
	defer func() { n.stop(); <-n.done }() // not a clean stop
	cl := singly(t, n, "t", kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	send := func(partition int32) error {
		return cl.ProduceSync(t.Context(), &kgo.Record{Partition: partition, Value: []byte("v")}).FirstErr()
	}
	if err := errors.Join(send(0), send(1)); err != nil {
		t.Fatal(err)
	}
	lost := int32(0)
	if _, err := os.Stat(filepath.Join(bad, "t-0")); err != nil {
		lost = 1
	}
	readOnly.On(syscall.EROFS, func(op errfs.Op) bool { return op.Kind.Changes() && strings.HasPrefix(op.Path, bad) })
	if err := send(lost); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("the partition on the read-only file system answers %v", err)
	}
	if err := send(1 - lost); err != nil {
		t.Errorf("the other partition answers %v", err)
	}
	if body := awaitStatus(t, n.out.find(t, `admin +(http://[^/]+)`)+"/readyz", http.StatusServiceUnavailable); !strings.Contains(body, "read-only") {
		t.Errorf("not ready because of %q", body)
	}
	awaitSeries(t, n.out.find(t, `admin +(http://[^/]+)`), fmt.Sprintf("tidemark_data_directory_offline{dir=%q} 1", bad))
}

// TestFailedMetadataSyncIsCounted does without Run, which would close the admin listener
// right after the failure.
func TestFailedMetadataSyncIsCounted(t *testing.T) {
	cfg, err := config.LoadServer(config.ServerSources{Flags: config.Flags{DataDir: "/a", Listen: "127.0.0.1:0", Admin: "127.0.0.1:0"}})
	if err != nil {
		t.Fatal(err)
	}
	var broken errfs.Switch
	out := newScreen()
	s := newServer(cfg, Options{Out: out, fs: errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: broken.Before})})
	defer s.abandon()
	if err := s.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	admin := out.find(t, `admin +(http://[^/]+)`)
	awaitSeries(t, admin, `tidemark_fsync_errors_total{log="metadata"} 0`)
	broken.On(syscall.EIO, func(op errfs.Op) bool {
		return op.Kind == errfs.Sync && strings.Contains(op.Path, "__cluster_metadata") && strings.HasSuffix(op.Path, ".log")
	})
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.Topics = 4, []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}
	testkit.Dial(t, out.find(t, `clients +(\S+)`)).Send(req)
	awaitSeries(t, admin, `tidemark_fsync_errors_total{log="metadata"} 1`)
	awaitSeries(t, admin, `tidemark_fsync_errors_total{log="data"} 0`)
}
