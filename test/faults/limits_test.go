package faults

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestSlowConnections opens 5,000 connections that send half a frame and then nothing.
// Memory must stay bounded, and a healthy client must be served.
func TestSlowConnections(t *testing.T) {
	const conns = 5000
	var lim unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &lim); err != nil {
		t.Fatal(err)
	}
	lim.Cur = lim.Max
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &lim); err != nil || lim.Max < conns+500 {
		t.Fatalf("this test needs %d open files, the limit is %d (ulimit -Hn)", conns+500, lim.Max)
	}
	s := testkit.StartServer(t, "")
	newTopic(t, s.Bootstrap(), "healthy", 1)
	before := rss(t, s.Pid())
	for i := range conns {
		c, err := net.DialTimeout("tcp", s.Bootstrap(), 10*time.Second)
		if err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
		t.Cleanup(func() { c.Close() })
		// The size field says 64 MiB. Only a few bytes of a Produce header follow.
		if _, err := c.Write([]byte{4, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 1}); err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
	}
	cl := producer(t, s.Bootstrap(), "healthy")
	for n := range 20 {
		if err := send(cl, n, 100); err != nil {
			t.Fatalf("with %d slow connections: %v", conns, err)
		}
	}
	rise := rss(t, s.Pid()) - before
	t.Logf("%d slow connections take %d KiB each", conns, rise/conns/1024)
	if rise > 160<<20 {
		t.Errorf("memory rose by %d MiB", rise>>20)
	}
	s.Stop()
}

// TestNeverReads: clients request megabytes again and again and never read a response.
// The memory for their responses must stay bounded, and other clients must be served.
func TestNeverReads(t *testing.T) {
	s := testkit.StartServer(t, "")
	const topic = "unread"
	newTopic(t, s.Bootstrap(), topic, 1)
	cl := producer(t, s.Bootstrap(), topic)
	for n := range 20 {
		if err := send(cl, n, 900_000); err != nil {
			t.Fatal(err)
		}
	}
	before := rss(t, s.Pid())
	for range 50 {
		c := testkit.Dial(t, s.Bootstrap())
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.MaxBytes, req.SessionEpoch = 12, 50<<20, -1
		rt := kmsg.NewFetchRequestTopic()
		rt.Topic = topic
		rp := kmsg.NewFetchRequestTopicPartition()
		rp.PartitionMaxBytes = 50 << 20
		rt.Partitions = append(rt.Partitions, rp)
		req.Topics = append(req.Topics, rt)
		for i := range int32(200) {
			if err := c.C.SetWriteDeadline(time.Now().Add(20 * time.Millisecond)); err != nil {
				t.Fatal(err)
			}
			if _, err := c.C.Write(c.Frame(req, i)); err != nil {
				break // the server reads no more requests
			}
		}
	}
	for n := range 20 {
		if err := send(cl, 100+n, 100); err != nil {
			t.Fatalf("beside clients that never read: %v", err)
		}
	}
	if rise := rss(t, s.Pid()) - before; rise > 200<<20 {
		t.Errorf("memory rose by %d MiB", rise>>20)
	}
	s.Stop()
}

// TestFetchOfPartitionsThatDoNotExist: a few unknown partitions each get an error. A
// request with far more partitions than the cluster has ends its connection before it
// costs memory.
func TestFetchOfPartitionsThatDoNotExist(t *testing.T) {
	s := testkit.StartServer(t, "")
	fetch := func(partitions int) *kmsg.FetchRequest {
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.MaxBytes = 12, 1<<20
		rt := kmsg.NewFetchRequestTopic()
		rt.Topic, rt.Partitions = "nowhere", make([]kmsg.FetchRequestTopicPartition, partitions)
		for p := range rt.Partitions {
			rt.Partitions[p] = kmsg.NewFetchRequestTopicPartition()
			rt.Partitions[p].Partition = int32(p)
		}
		req.Topics = append(req.Topics, rt)
		return req
	}
	c := testkit.Dial(t, s.Bootstrap())
	resp := testkit.Do(c, fetch(10_000), kmsg.NewPtrFetchResponse())
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 10_000 || resp.Topics[0].Partitions[9999].ErrorCode != int16(kerrors.UnknownTopicOrPartition) {
		t.Errorf("10,000 partitions are answered with %.200v", resp)
	}
	c.Send(fetch(900_000))
	c.WantClosed(testkit.ReadTimeout)
}

// TestFileLimit runs the server with few file descriptors. When they are used up, new
// connections wait or are refused, but records and checkpoints are still written. After
// the connections are closed, everything works as before.
func TestFileLimit(t *testing.T) {
	dir := t.TempDir()
	s := testkit.StartServer(t, dir)
	newTopic(t, s.Bootstrap(), "files", 8)
	s.Stop()
	s.Wrap = []string{"prlimit", "--nofile=160:160"}
	s.Start()
	l := newLedger()
	stop := load(t, s.Bootstrap(), "files", 8, l)
	waitForAcks(t, l, 200)
	var conns []net.Conn
	for range 400 {
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		var d net.Dialer
		if c, err := d.DialContext(ctx, "tcp", s.Bootstrap()); err == nil {
			conns = append(conns, c)
		} else if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, unix.ECONNRESET) {
			t.Logf("dial: %v", err)
		}
		cancel()
	}
	before := l.count()
	waitForAcks(t, l, before+200)
	waitForCheckpoint(t, dir)
	for _, c := range conns {
		c.Close()
	}
	newTopic(t, s.Bootstrap(), "after", 2)
	cl := producer(t, s.Bootstrap(), "after")
	for n := range 5 {
		if err := send(cl, n, 10); err != nil {
			t.Fatal(err)
		}
	}
	stop()
	l.check(t, readAll(t, s.Bootstrap(), "files", 8))
	s.Stop()
}

// A log keeps its file open until it is fsynced, and its first fsync has to open another.
func TestMorePartitionsThanDescriptors(t *testing.T) {
	const partitions = 400
	s := testkit.StartServer(t, "")
	s.Wrap = []string{"prlimit", "--nofile=256:256"}
	s.Restart()
	newTopic(t, s.Bootstrap(), "wide", partitions)
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.Bootstrap()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DisableIdempotentWrite(), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	var records []*kgo.Record
	for p := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: "wide", Partition: p})
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// waitForCheckpoint waits until the recovery points have been written once more.
func waitForCheckpoint(t *testing.T, dir string) {
	t.Helper()
	written := func() time.Time {
		st, err := os.Stat(filepath.Join(dir, "recovery-point-offset-checkpoint"))
		if err != nil {
			t.Fatal(err)
		}
		return st.ModTime()
	}
	for last, deadline := written(), time.Now().Add(patience); !written().After(last); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("no checkpoint after %v", patience)
		}
	}
}
