package conformance

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestEveryClientReadsACompactedTopicWithManyEpochs: compaction leaves an empty batch for each leader epoch whose first
// records are replaced. Here these lie at the start of the log and in its middle, several in a row, and at the end of
// a segment. Every client must read each remaining record once.
func TestEveryClientReadsACompactedTopicWithManyEpochs(t *testing.T) {
	const topic, epochs = "epochs", 7
	s := testkit.StartServer(t, "", "--set", "group.initial.rebalance.delay.ms=0", "--set", "log.cleaner.backoff.ms=50")
	testkit.CreateTopic(t, testkit.ClientOf(t, s.Bootstrap()), topic, 1, "cleanup.policy=compact", "max.compaction.lag.ms=100")
	for range epochs / 2 {
		writeKeys(t, s, topic, records, records)
		s.Restart()
	}
	writeKeys(t, s, topic, 1, records/2)
	for range epochs / 2 {
		s.Restart()
		writeKeys(t, s, topic, records, records)
	}
	writeKeys(t, s, topic, records/2+1, records)
	awaitEmptyBatches(t, filepath.Join(s.Dir, topic+"-0"), epochs-2) // the first epoch needs none, and one has records

	readers := []client{
		{name: "franz-go", consume: kgoConsume}, goClient(t, "sarama", nil), goClient(t, "kafkago", nil), kcat(t),
		confluentPython(t), confluentJS(t), kafkaJSInAGroup(t), kafkaPython(t), {name: "java", consume: javaConsume},
	}
	for _, c := range readers {
		if c.consume == nil {
			continue // the machine lacks it, and the test has said so
		}
		t.Run(c.name, func(t *testing.T) {
			if got := c.consume(t, s.Bootstrap(), topic); got != wantSum {
				t.Errorf("it reads a sum of %d, want %d", got, wantSum)
			}
		})
	}
}

// writeKeys writes the numbered records from first to last, each with its number as the key.
func writeKeys(t *testing.T, s *testkit.Server, topic string, first, last int) {
	t.Helper()
	cl := testkit.ClientOf(t, s.Bootstrap(), kgo.DefaultProduceTopic(topic), kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchCompression(kgo.NoCompression())) // the tests install no codec for kafka-python
	defer cl.Close()
	var all []*kgo.Record
	for i := first; i <= last; i++ {
		all = append(all, kgo.KeyStringRecord(strconv.Itoa(i), numbered(i)))
	}
	if err := cl.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// awaitEmptyBatches waits until the segments in dir have one record for each key, and at least so many empty batches.
func awaitEmptyBatches(t *testing.T, dir string, wantEmpty int) {
	t.Helper()
	testkit.Await(t, "the cleaner", func(context.Context) error {
		files, _ := filepath.Glob(filepath.Join(dir, "*.log"))
		stored, empty := 0, 0
		for _, file := range files {
			data, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			for b, err := range record.Batches(data) {
				if err != nil {
					return err
				}
				stored += int(b.Count())
				if b.Count() == 0 {
					empty++
				}
			}
		}
		if stored != records || empty < wantEmpty {
			return fmt.Errorf("%s has %d records and %d empty batches", dir, stored, empty)
		}
		return nil
	})
}

func kafkaPython(t *testing.T) client {
	python, ok := testkit.Python(t)
	if !ok {
		return client{name: "kafka-python"}
	}
	return client{name: "kafka-python", consume: func(t *testing.T, bootstrap, topic string) int {
		return sumOf(t, command(t, "", python, filepath.Join(clientsDir(), "kafkapython.py"), bootstrap, topic, strconv.Itoa(records)))
	}}
}

func kafkaJSInAGroup(t *testing.T) client {
	env, ok := testkit.Node(t)
	if !ok {
		return client{name: "kafkajs"}
	}
	return client{name: "kafkajs", consume: func(t *testing.T, bootstrap, topic string) int {
		script := filepath.Join(clientsDir(), "kafkajs.js")
		return sumOf(t, command(t, "", "env", env, "node", script, "consume", bootstrap, topic, "none", strconv.Itoa(records)))
	}}
}

func javaConsume(t *testing.T, bootstrap, topic string) int {
	testkit.NeedJava(t)
	return sumOf(t, command(t, "", "env", "KAFKA_TOOL_OPTS="+testkit.ToolOpts, "bash", testkit.PeerScript(), "run", "console-consumer",
		"--bootstrap-server", bootstrap, "--topic", topic, "--partition", "0", "--offset", "earliest",
		"--max-messages", strconv.Itoa(records), "--timeout-ms", "120000"))
}
