package conformance

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// beginQueue creates the topic jobs with the records 0 to 5, and the share group workers at its start.
func beginQueue(t *testing.T, bootstrap string) {
	t.Helper()
	tidemark(t, "", "topic", "create", "jobs", "--partitions", "1", "-b", bootstrap)
	tidemark(t, "0\n1\n2\n3\n4\n5\n", "produce", "jobs", "-b", bootstrap)
	cl, err := kgo.NewClient(kgo.SeedBrokers(bootstrap))
	noError(t, err)
	defer cl.Close()
	testkit.Await(t, "the queue", func(ctx context.Context) error {
		resp, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: "jobs", Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1),
		}}}).RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// workQueue expects exactly these records. It accepts some of them, and releases the others when it leaves.
func workQueue(t *testing.T, bootstrap string, want []string, accept ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	noError(t, err)
	defer cl.Close()
	var got []string
	fetches := cl.PollFetches(ctx)
	noError(t, fetches.Err())
	for r := range fetches.RecordsAll() {
		if got = append(got, string(r.Value)); slices.Contains(accept, string(r.Value)) {
			r.Ack(kgo.AckAccept)
		}
	}
	if noError(t, cl.FlushAcks(ctx)); !slices.Equal(got, want) {
		t.Errorf("the queue has %v, want %v", got, want)
	}
}

// Java's client joins a share group and accepts records, and Kafka's tool describes, resets and deletes it.
func TestKafkaShareTools(t *testing.T) {
	testkit.NeedJava(t)
	peers := []peer{{name: "tidemark", bootstrap: testkit.StartServer(t, "").Bootstrap()}}
	if testkit.Soak() {
		peers = append(peers, peer{name: "kafka", bootstrap: testkit.StartKafka(t).Bootstrap()})
	}
	for _, p := range peers {
		beginQueue(t, p.bootstrap)
		steps := [][]string{
			{`(?s)0\n1\n2\n3\n4\n5\n.*total of 6`, "console-share-consumer", "--topic", "jobs", "--max-messages", "6"},
			{`workers +jobs +0 +6 +0`, "share-groups", "--describe"},
		}
		if testkit.Soak() {
			steps = append(steps, [][]string{
				{`workers +jobs +0 +0`, "share-groups", "--reset-offsets", "--topic", "jobs", "--to-earliest", "--execute"},
				{`workers +jobs +0 +0 +6`, "share-groups", "--describe"},
				{`Empty +0`, "share-groups", "--describe", "--state"},
				{`jobs +Successful`, "share-groups", "--delete-offsets", "--topic", "jobs"},
				{`was successful`, "share-groups", "--delete"},
			}...)
		}
		for _, step := range steps {
			if out := tool(t, "", p, step[1], append(step[2:], "--group", "workers")...); !regexp.MustCompile(step[0]).MatchString(out) {
				t.Fatalf("%s on %s does not print %s:\n%s", strings.Join(step[1:], " "), p.name, step[0], out)
			}
		}
	}
}
