package incidents

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// tieredTopic has 200 records that are an hour old. At least the first 100 are only in the bucket. A group of the same
// name has committed 10.
func (s *site) tieredTopic(stem string) string {
	s.t.Helper()
	topic := s.topic(stem, 1, "remote.storage.enable=true", "local.retention.bytes=1", "internal.segment.bytes=1024")
	producer := s.client()
	for some := range slices.Chunk(ids("e", 200), 10) {
		s.sendWith(producer, topic, some, anHourOld)
	}
	s.commit(topic, topic, 1, 10)
	s.until(`"local_start": ?[12]\d\d,\s+"tiered_end": ?200`, "offsets %s --format json", topic)
	return topic
}

func TestToolsReadATieredTopicWholeOrNameTheStore(t *testing.T) {
	t.Parallel()
	bucket := filepath.Join(t.TempDir(), "bucket")
	if err := os.Mkdir(bucket, 0o700); err != nil {
		t.Fatal(err)
	}
	nodes := testkit.StartNodes(t, 1, append(settingsOf(1), "remote.log.storage.url=file://"+bucket,
		"remote.log.upload.interval.ms=50", "remote.log.manager.task.interval.ms=50")...)
	s := newSite(t, nodes.Bootstrap())
	s.awaitCluster(1)
	// The node must have nothing of the second topic in its cache when the store fails.
	read := s.tieredTopic("read")
	cold := s.tieredTopic("cold")

	s.until(`\d+ records only in the bucket, lag \d+, oldest at least 6\d min`, "why %s -v %s", read, unhurried).
		wants(0, `REMOTE \d+$`, `local start \d+, tiered end 200`).lacks("store fails")
	s.tm("lines %s --once --format json %s", read, unhurried).wants(0, `"word": ?"REMOTE"`)
	s.tm("reconcile %s --sent %[1]s.sent", read).wants(0)
	s.tm("topic describe %s", read).wants(0, "LOCAL-START +TIERED-END", ` 200 +ok$`)
	s.tm("evidence take before --topic %s %s", read, unhurried).wants(0)
	saved, err := os.ReadFile(s.path("before/partitions.ndjson"))
	s.must(err)
	answer{t: t, command: "evidence take", out: string(saved)}.wants(0, `"tiered_end":200`)
	previewsCountTheBucket(s, read)

	s.must(os.Rename(bucket, bucket+".away"))
	s.must(os.WriteFile(bucket, nil, 0o600)) // so that no upload makes a new directory
	s.send(cold, ids("late", 1))
	s.until("tiered storage|KAFKA_STORAGE_ERROR", "reconcile %s --sent %[1]s.sent --timeout 2s", cold).wants(3).lacks("LOST")
	s.until(`REMOTE \d+ \(unreadable\)`, "why %s -v --no-ages %s", cold, unhurried).wants(0, "(?i)the store fails.*: .+", "tiered check")
	s.tm("lines %s --once --no-ages %s", cold, unhurried).wants(2, "reads from the bucket fail")
	console := s.serve("console %s", unhurried)
	console.shows(fmt.Sprintf("/topic?name=%s&tab=partitions", cold), "Tiered size", "Tiered end", "Tiered storage is failing for 1 of 1")
	console.shows("/group?name="+cold, "local start ", "only in the bucket", "Tiered storage: ")
}

func previewsCountTheBucket(s *site, topic string) {
	s.t.Helper()
	atRisk := ` that ` + topic + ` has not committed`
	alter := "topic alter " + topic + " --dry-run "
	s.tm("%s --set local.retention.ms=1", alter).wants(0, "No record is lost").lacks("^!")
	s.tm("%s --set retention.ms=60000", alter).wants(0, "Already past that limit: 200 records", "190 records"+atRisk)
	s.tm("%s --set retention.ms=7200000", alter).wants(0, "No group would lose a record")
	s.tm("%s --set retention.bytes=1500", alter).wants(0, "Already past that limit", atRisk) // more than the disk has
	s.tm("%s --set retention.bytes=1000000", alter).wants(0, "No group would lose a record")
	s.tm("%s --unset remote.storage.enable --set remote.log.delete.on.disable=true", alter).
		wants(0, "the log may lose at most 200 records", "at most 190 records"+atRisk)
	s.tm("topic delete %s --dry-run", topic).wants(0, "The bucket has .*B of it").lacks("Incomplete")
}
