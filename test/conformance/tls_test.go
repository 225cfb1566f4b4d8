package conformance

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// secure is a server with a second listener for TLS, and the way of a client into it.
type secure struct {
	*testkit.Server
	login rig.Login
}

func startSecure(t *testing.T, clientCert bool) *secure {
	t.Helper()
	c := testkit.Start(t, rig.Spec{Listeners: []rig.Listener{{Protocol: rig.Plaintext}, {Protocol: rig.SSL, ClientCert: clientCert}}})
	return &secure{c.Nodes[0], c.LoginAt("SSL", "somebody")}
}

// flags returns the flags of Kafka's tools and of ours, and those of kcat.
func (s *secure) flags(t *testing.T) (java, kcat []string) {
	return []string{"--bootstrap-server", s.login.Bootstrap(), "--command-config", testkit.WriteProperties(t, s.login.Properties()...)},
		[]string{"-F", testkit.WriteProperties(t, s.login.Librdkafka()...)}
}

// runBriefly runs a command for at most a minute and returns its output.
func runBriefly(t *testing.T, stdin, name string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), "KAFKA_TOOL_OPTS="+testkit.ToolOpts)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// TestTLSClients: Kafka's console tools, kcat, franz-go and our own command line write
// and read over TLS, with a client certificate if the listener requires one.
func TestTLSClients(t *testing.T) {
	testkit.NeedJava(t)
	for _, auth := range []string{"none", "required"} {
		own := auth == "required"
		s := startSecure(t, own)
		flags, ssl := s.flags(t)
		roundTrip := func(name, want string, produce, consume []string) {
			t.Run(auth+"/"+name, func(t *testing.T) {
				topic := strings.ReplaceAll(name, " ", "-")
				newTopic(t, s.Bootstrap(), topic)
				fill := func(args []string) []string {
					out := make([]string, len(args))
					for i, a := range args {
						out[i] = strings.ReplaceAll(a, "TOPIC", topic)
					}
					return out
				}
				p, c := fill(produce), fill(consume)
				if out, err := runBriefly(t, want+"\n", p[0], p[1:]...); err != nil {
					t.Fatalf("produce: %v\n%s", err, out)
				}
				out, err := runBriefly(t, "", c[0], c[1:]...)
				if err != nil || !strings.Contains(out, want) {
					t.Fatalf("consume: %v\n%s", err, out)
				}
			})
		}
		java := func(tool string, args ...string) []string {
			return slices.Concat([]string{"bash", testkit.PeerScript(), "run", tool, "--topic", "TOPIC"}, flags, args)
		}
		roundTrip("java", "from java", java("console-producer"), java("console-consumer", "--from-beginning", "--max-messages", "1", "--timeout-ms", "30000"))
		if need(t, "kcat", "apt-get install kcat") {
			kcat := func(args ...string) []string { return append(append([]string{"kcat"}, ssl...), args...) }
			roundTrip("kcat", "from kcat", kcat("-P", "-t", "TOPIC"), kcat("-C", "-t", "TOPIC", "-o", "beginning", "-e", "-q"))
		}
		cli := func(args ...string) []string {
			return slices.Concat([]string{testkit.Binary(t)}, flags, args)
		}
		roundTrip("tidemark", "from tidemark", cli("produce", "TOPIC"), cli("consume", "TOPIC", "--count", "1", "--from", "start"))
		t.Run(auth+"/franz-go", func(t *testing.T) { franzOverTLS(t, s) })
		if own {
			t.Run(auth+"/without a certificate", func(t *testing.T) { refusedWithout(t, *s) })
		}
	}
}

func franzOverTLS(t *testing.T, s *secure) {
	newTopic(t, s.Bootstrap(), "franz")
	cl, err := kgo.NewClient(append(s.login.Options(), kgo.DefaultProduceTopic("franz"), kgo.ConsumeTopics("franz"))...)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := cl.ProduceSync(ctx, kgo.StringRecord("from franz-go")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if f := cl.PollFetches(ctx); f.Err() != nil || f.NumRecords() != 1 {
		t.Errorf("%d records, %v", f.NumRecords(), f.Err())
	}
}

// refusedWithout: if a client certificate is required, a client without one gets an error
// that names the reason.
func refusedWithout(t *testing.T, s secure) {
	s.login.KeyFile = ""
	flags, ssl := s.flags(t)
	out, err := runBriefly(t, "", testkit.Binary(t), append(flags, "cluster", "describe")...)
	if err == nil || !strings.Contains(out, "certificate required") {
		t.Errorf("tidemark: %v\n%s", err, out)
	}
	out, err = runBriefly(t, "", "bash", append([]string{testkit.PeerScript(), "run", "topics", "--list"}, flags...)...)
	if err == nil || !strings.Contains(out, "SslAuthenticationException") && !strings.Contains(out, "SSLHandshakeException") {
		t.Errorf("kafka-topics: %v\n%s", err, out)
	}
	if need(t, "kcat", "apt-get install kcat") {
		if out, err := runBriefly(t, "", "kcat", append(slices.Clone(ssl), "-L", "-m", "10")...); err == nil {
			t.Errorf("kcat was let in:\n%s", out)
		}
	}
}

// TestSendfileIsForPlaintext traces the system calls of a server. A plaintext fetch must
// use sendfile. The same fetch over TLS must not, but must go out in large writes.
func TestSendfileIsForPlaintext(t *testing.T) {
	testkit.NeedStrace(t)
	s := startSecure(t, false)
	newTopic(t, s.Bootstrap(), "big")
	fillTopic(t, s.Bootstrap(), "big", 16<<20)
	plain := traced(t, s, func() { drain(t, "big", 16<<20, kgo.SeedBrokers(s.Bootstrap())) })
	wrapped := traced(t, s, func() { drain(t, "big", 16<<20, s.login.Options()...) })
	t.Logf("plaintext: %+v; TLS: %+v", plain, wrapped)
	if plain.sendfileBytes < 12<<20 {
		t.Errorf("a plaintext fetch of 16 MiB moved %d bytes by sendfile", plain.sendfileBytes)
	}
	if wrapped.sendfileBytes != 0 {
		t.Errorf("a TLS fetch moved %d bytes by sendfile", wrapped.sendfileBytes)
	}
	if wrapped.writeBytes < 16<<20 || wrapped.writes > 16<<20/(32<<10) {
		t.Errorf("a TLS fetch of 16 MiB took %d writes of %d bytes together", wrapped.writes, wrapped.writeBytes)
	}
}

func fillTopic(t *testing.T, addr, topic string, size int) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	var records []*kgo.Record
	for range size / (64 << 10) {
		records = append(records, kgo.SliceRecord(make([]byte, 64<<10)))
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func drain(t *testing.T, topic string, size int, opts ...kgo.Opt) {
	t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchMaxPartitionBytes(4<<20), kgo.FetchMinBytes(1<<20))...)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for got := 0; got < size; {
		f := cl.PollFetches(ctx)
		if err := f.Err(); err != nil {
			t.Fatalf("after %d bytes: %v", got, err)
		}
		f.EachRecord(func(r *kgo.Record) { got += len(r.Value) })
	}
}

// calls counts the system calls with which a server sent.
type calls struct {
	sendfileBytes, writeBytes, sendfiles, writes int
}

var (
	sendfileLine = regexp.MustCompile(`sendfile(?:64)?(?:\(|.* resumed>).*= (\d+)$`)
	writeLine    = regexp.MustCompile(`(?:write|writev|sendto|sendmsg)(?:\(|.* resumed>).*= (\d+)$`)
)

// traced runs do while strace watches the server. If a call of another thread interrupts
// a call, strace prints it in two lines, and the result is in the second.
func traced(t *testing.T, s *secure, do func()) calls {
	t.Helper()
	path := filepath.Join(t.TempDir(), "trace")
	var said bytes.Buffer
	tracer := exec.Command("strace", "-f", "-qq", "-s", "0", "-o", path, "-e", "trace=sendfile,write,writev,sendto,sendmsg", "-p", strconv.Itoa(s.Pid()))
	tracer.Stderr = &said
	if err := tracer.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = tracer.Wait(); close(ended) }()
	deadline := time.Now().Add(time.Minute)
	for !watched(s.Pid()) {
		select {
		case <-ended:
			t.Log(said.String())
			testkit.Missing(t, "the right to trace a process", "run the tests as root, with ptrace allowed")
		default:
		}
		if time.Now().After(deadline) {
			t.Fatal("strace does not attach")
		}
		time.Sleep(time.Millisecond)
	}
	do()
	_ = tracer.Process.Signal(syscall.SIGINT)
	<-ended
	trace, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var out calls
	for line := range strings.Lines(string(trace)) {
		line = strings.TrimSpace(line)
		if m := sendfileLine.FindStringSubmatch(line); m != nil {
			n, _ := strconv.Atoi(m[1])
			out.sendfiles, out.sendfileBytes = out.sendfiles+1, out.sendfileBytes+n
		} else if m := writeLine.FindStringSubmatch(line); m != nil {
			n, _ := strconv.Atoi(m[1])
			out.writes, out.writeBytes = out.writes+1, out.writeBytes+n
		}
	}
	return out
}

// watched reports whether every thread of a process is traced.
func watched(pid int) bool {
	stats, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	for _, path := range stats {
		b, err := os.ReadFile(path)
		if err == nil && strings.Contains(string(b), "TracerPid:\t0\n") {
			return false
		}
	}
	return len(stats) > 0
}
