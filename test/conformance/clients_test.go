package conformance

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

const records = 500

var wantSum = records * (records + 1) / 2

// numbered returns the value of record i; the programs in clients/ write the same. Most clients
// leave out a compression that saves nothing. With the zeros, every codec shortens even a batch of
// one record.
func numbered(i int) string { return fmt.Sprintf("%0200d", i) }

// client produces and consumes numbered records with another library. consume may be nil
// for libraries that can read only in groups.
type client struct {
	name    string
	codecs  []string
	produce func(t *testing.T, bootstrap, topic, codec string)
	consume func(t *testing.T, bootstrap, topic string) int
}

var allCodecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

func TestForeignClients(t *testing.T) {
	s := testkit.StartServer(t, "", "--set", "group.initial.rebalance.delay.ms=0")
	clients := []client{
		{"franz-go", allCodecs, kgoProduce, kgoConsume},
		goClient(t, "sarama", allCodecs),
		goClient(t, "kafkago", allCodecs),
		kcat(t),
		confluentPython(t),
		confluentJS(t),
		kafkaJS(t),
	}
	topicOf := func(c client, codec string) string { return "clients-" + c.name + "-" + codec }
	for _, c := range clients {
		for _, codec := range c.codecs {
			t.Run(c.name+"/produce/"+codec, func(t *testing.T) {
				topic := topicOf(c, codec)
				newTopic(t, s.Bootstrap(), topic)
				c.produce(t, s.Bootstrap(), topic, codec)
				wantCodec(t, s, topic, codec)
				if got := kgoConsume(t, s.Bootstrap(), topic); got != wantSum {
					t.Errorf("franz-go reads a sum of %d, want %d", got, wantSum)
				}
			})
		}
	}
	for _, c := range clients {
		if c.consume == nil {
			continue
		}
		for _, codec := range allCodecs {
			t.Run(c.name+"/consume/"+codec, func(t *testing.T) {
				if got := c.consume(t, s.Bootstrap(), topicOf(clients[0], codec)); got != wantSum {
					t.Errorf("%s reads a sum of %d, want %d", c.name, got, wantSum)
				}
			})
		}
	}
}

// TestLibrdkafkaAdmin uses every call of the admin clients of the newest librdkafka. That
// includes listing all topics, where librdkafka sends extra bytes after the last field.
func TestLibrdkafkaAdmin(t *testing.T) {
	s := testkit.StartServer(t, "", "--set", "group.initial.rebalance.delay.ms=0")
	t.Run("python", func(t *testing.T) {
		if python, ok := testkit.Python(t); ok {
			command(t, "", python, filepath.Join(clientsDir(), "confluent.py"), "admin", s.Bootstrap(), "admin-python", "none", "10")
		}
	})
	t.Run("javascript", func(t *testing.T) {
		if env, ok := testkit.Node(t); ok {
			command(t, "", "env", env, "node", filepath.Join(clientsDir(), "confluent.js"), "admin", s.Bootstrap(), "admin-javascript", "none", "10")
		}
	})
}

func newTopic(t *testing.T, bootstrap, topic string) {
	t.Helper()
	testkit.CreateTopic(t, testkit.ClientOf(t, bootstrap), topic, 1)
}

// wantCodec checks that all records reach the segment, in batches with the codec they were sent with. Small
// appends get there with the next checkpoint.
func wantCodec(t *testing.T, s *testkit.Server, topic, codec string) {
	t.Helper()
	testkit.Await(t, "the segment of "+topic, func(context.Context) error {
		data, err := os.ReadFile(filepath.Join(s.Dir, topic+"-0", "00000000000000000000.log"))
		if err != nil {
			return err
		}
		stored := 0
		for b, err := range record.Batches(data) {
			if err != nil {
				return err
			}
			stored += int(b.Count())
			if got := allCodecs[b.Codec()]; got != codec {
				t.Fatalf("%s: the batch at offset %d, %d records, is stored as %s, was sent as %s", topic, b.BaseOffset(), b.Count(), got, codec)
			}
		}
		if stored != records {
			return fmt.Errorf("it has %d records, want %d", stored, records)
		}
		return nil
	})
}

func kgoProduce(t *testing.T, bootstrap, topic, codec string) {
	t.Helper()
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(codecs[codec]))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var recs []*kgo.Record
	for i := 1; i <= records; i++ {
		recs = append(recs, kgo.StringRecord(numbered(i)))
	}
	if err := cl.ProduceSync(ctx, recs...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func kgoConsume(t *testing.T, bootstrap, topic string) int {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
		topic: {0: kgo.NewOffset().AtStart()},
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	sum, n := 0, 0
	for n < records && ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			v, err := strconv.Atoi(string(r.Value))
			if err != nil {
				t.Errorf("offset %d reads %q", r.Offset, r.Value)
			}
			sum += v
			n++
		})
	}
	return sum
}

// command runs a program and returns its standard output.
func command(t *testing.T, stdin, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin = strings.NewReader(stdin)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", name, strings.Join(args, " "), err, out, stderr.String())
	}
	return strings.TrimSpace(string(out))
}

func sumOf(t *testing.T, out string) int {
	t.Helper()
	sum := 0
	for _, line := range strings.Fields(out) {
		v, err := strconv.Atoi(line)
		if err != nil {
			t.Fatalf("read %q", line)
		}
		sum += v
	}
	return sum
}

func clientsDir() string { return filepath.Join(testkit.Root(), "test", "conformance", "clients") }

// buildClient builds a program in clients/, and returns its path.
func buildClient(t *testing.T, name string) string {
	t.Helper()
	bin := filepath.Join(t.TempDir(), name)
	cmd := exec.Command("go", "build", "-o", bin, "./"+name)
	cmd.Dir = clientsDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", name, err, out)
	}
	return bin
}

// goClient builds and runs a client in clients/.
func goClient(t *testing.T, name string, codecs []string) client {
	t.Helper()
	bin := buildClient(t, name)
	return client{name, codecs,
		func(t *testing.T, bootstrap, topic, codec string) {
			command(t, "", bin, "produce", bootstrap, topic, codec, strconv.Itoa(records))
		},
		func(t *testing.T, bootstrap, topic string) int {
			return sumOf(t, command(t, "", bin, "consume", bootstrap, topic, "none", strconv.Itoa(records)))
		},
	}
}

// need looks for a program. If it is missing, it says how to install it.
func need(t *testing.T, program, install string) bool {
	t.Helper()
	if _, err := exec.LookPath(program); err == nil {
		return true
	}
	testkit.LeftOut(t, program, install)
	return false
}

// kcat is Debian's kcat with an old librdkafka (2.0), the old client of case C004.
func kcat(t *testing.T) client {
	if !need(t, "kcat", "apt-get install kcat") {
		return client{name: "kcat"}
	}
	var numbers strings.Builder
	for i := 1; i <= records; i++ {
		fmt.Fprintln(&numbers, numbered(i))
	}
	return client{"kcat", allCodecs,
		func(t *testing.T, bootstrap, topic, codec string) {
			command(t, numbers.String(), "kcat", "-b", bootstrap, "-P", "-t", topic, "-p", "0", "-z", codec)
		},
		func(t *testing.T, bootstrap, topic string) int {
			return sumOf(t, command(t, "", "kcat", "-b", bootstrap, "-C", "-t", topic, "-o", "beginning", "-e", "-q"))
		},
	}
}

// confluentPython is the newest librdkafka, used from Python.
func confluentPython(t *testing.T) client {
	python, ok := testkit.Python(t)
	if !ok {
		return client{name: "confluent-kafka"}
	}
	script := filepath.Join(clientsDir(), "confluent.py")
	return client{"confluent-kafka", allCodecs,
		func(t *testing.T, bootstrap, topic, codec string) {
			command(t, "", python, script, "produce", bootstrap, topic, codec, strconv.Itoa(records))
		},
		func(t *testing.T, bootstrap, topic string) int {
			return sumOf(t, command(t, "", python, script, "consume", bootstrap, topic, "none", strconv.Itoa(records)))
		},
	}
}

// confluentJS is the same library, used from Node.js.
func confluentJS(t *testing.T) client {
	env, ok := testkit.Node(t)
	if !ok {
		return client{name: "confluent-kafka-javascript"}
	}
	run := func(t *testing.T, args ...string) string {
		return command(t, "", "env", append([]string{env, "node", filepath.Join(clientsDir(), "confluent.js")}, args...)...)
	}
	return client{"confluent-kafka-javascript", allCodecs,
		func(t *testing.T, bootstrap, topic, codec string) {
			run(t, "produce", bootstrap, topic, codec, strconv.Itoa(records))
		},
		func(t *testing.T, bootstrap, topic string) int {
			return sumOf(t, run(t, "consume", bootstrap, topic, "none", strconv.Itoa(records)))
		},
	}
}

// kafkaJS produces with the codecs that need no native code. It can consume only in
// groups.
func kafkaJS(t *testing.T) client {
	env, ok := testkit.Node(t)
	if !ok {
		return client{name: "kafkajs"}
	}
	return client{"kafkajs", []string{"none", "gzip", "snappy"},
		func(t *testing.T, bootstrap, topic, codec string) {
			command(t, "", "env", env, "node", filepath.Join(clientsDir(), "kafkajs.js"), "produce", bootstrap, topic, codec, strconv.Itoa(records))
		}, nil,
	}
}
