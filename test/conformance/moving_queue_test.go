package conformance

import (
	"context"
	"slices"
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
