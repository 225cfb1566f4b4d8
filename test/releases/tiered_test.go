package releases

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestATopicThatWasTieredGoesBackToTheThirdRelease begins with a single node, which the URL puts at the level that
// tiering needs.
func TestATopicThatWasTieredGoesBackToTheThirdRelease(t *testing.T) {
	testkit.NeedSoak(t)
	t.Parallel()
	const topic, records = "clicks", 40
	dir := t.TempDir()
	s := openSite(t, testkit.Binary(t), dir, "remote.log.storage.url=file://"+t.TempDir(),
		"remote.log.manager.task.interval.ms=50", "log.retention.check.interval.ms=50")
	testkit.CreateTopic(t, s.cl, topic, 1, "remote.storage.enable=true", "local.retention.bytes=3000",
		"internal.segment.bytes=1024", "compression.type=uncompressed")
	for i := range records {
		s.send(topic, fmt.Sprint(i), bytes.Repeat([]byte("v"), 400))
	}
	testkit.Await(t, "a local start above 0", func(ctx context.Context) error {
		starts, err := s.admin.ListLocalLogStartOffsets(ctx, topic)
		if starts[topic][0].Offset <= 0 {
			return errors.Join(err, errors.New("all records are local"))
		}
		return nil
	})
	s.run(4, "cluster downgrade --to 1")
	altered, err := s.admin.AlterTopicConfigs(patient(t), []kadm.AlterConfig{
		{Name: "remote.storage.enable", Value: new("false")}, {Name: "remote.log.delete.on.disable", Value: new("true")},
	}, topic)
	must(t, err)
	must(t, altered[0].Err)
	s.run(0, "cluster downgrade --to 1")
	starts, err := s.admin.ListStartOffsets(patient(t), topic)
	must(t, errors.Join(err, starts.Error()))
	start := starts[topic][0].Offset
	if start <= 0 || start >= records {
		t.Fatalf("the topic begins at %d", start)
	}
	s.server.Stop()

	s = openSite(t, releases[2].binary(t), dir)
	s.send(topic, fmt.Sprint(records), nil)
	for i, r := range s.read(topic, records+1-int(start)) {
		if want := start + int64(i); r.Offset != want || string(r.Key) != fmt.Sprint(want) {
			t.Fatalf("the third release has record %s at offset %d, want %d", r.Key, r.Offset, want)
		}
	}
}
