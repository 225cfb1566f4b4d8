package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

var smallSegments = map[string]string{"internal.segment.bytes": "3000"}

// removeFiles removes the files of a directory for which goes is true.
func (s withBucket) removeFiles(broker int, dir string, goes func(name string) bool) {
	s.t.Helper()
	names, err := s.disks[broker].List(dir)
	s.must(err)
	for _, name := range names {
		if goes(name) {
			s.must(s.disks[broker].Remove(dir + "/" + name))
		}
	}
}

// freeLog removes the segments from first to last of a log, and every file beside the other ones.
func (s withBucket) freeLog(broker int, topic string, first, last int) {
	s.t.Helper()
	i := -1
	s.removeFiles(broker, "/data/"+topic+"-0", func(name string) bool {
		if !strings.HasSuffix(name, segment.LogSuffix) {
			return name != logdir.PartitionMetadataFile
		}
		i++
		return first <= i && i <= last
	})
}

func (s withBucket) awaitISR(topic string, size int) {
	s.t.Helper()
	s.awaitPartition(0, topic, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader >= 0 && len(p.ISR) == size })
}

func (s withBucket) awaitSameLog(broker int, topic string, want replicaLog) {
	s.t.Helper()
	testkit.Await(s.t, fmt.Sprint("broker ", broker, " to have all records of ", topic), func(ctx context.Context) error {
		got, err := s.readReplica(ctx, broker, topic)
		if err == nil && !reflect.DeepEqual(got, want) {
			err = fmt.Errorf("it has %d batches from %d on, want %d from %d on", len(got.batches), got.start, len(want.batches), want.start)
		}
		return err
	})
}

func (s withBucket) straysOn(broker int) []string {
	names, err := s.disks[broker].List("/data")
	s.must(err)
	return slices.DeleteFunc(names, func(name string) bool { return !log.IsStray(name) })
}

func TestFollowerFetchesWhatItLacksWhateverFilesAreGone(t *testing.T) {
	t.Parallel()
	s := startWithBucket(t, "gaps", 2)
	topics := []string{"first", "middle", "compacted", "deleted", "tiered"}
	settings := map[string]map[string]string{
		"compacted": {"internal.segment.bytes": "3000", "cleanup.policy": "compact", "min.compaction.lag.ms": "3600000"},
		"tiered":    onlyInBucket(),
	}
	for _, topic := range topics {
		if settings[topic] == nil {
			settings[topic] = smallSegments
		}
		s.create(topic, []int32{0, 1}, settings[topic])
		s.fill(topic, 12)
	}
	s.deleteBelow("deleted", 45)
	s.awaitOnlyInBucket(0, "tiered", 120)
	testkit.Await(t, "local retention on the follower", func(context.Context) error {
		if _, err := s.disks[1].Stat("/data/tiered-0/" + segment.FileName(0, segment.LogSuffix)); err == nil {
			return errors.New("it has its first segment")
		}
		return nil
	})
	s.stop(1)
	s.freeLog(1, "first", 0, 1)
	s.freeLog(1, "middle", 2, 3)
	s.freeLog(1, "compacted", 1, 1)
	s.freeLog(1, "deleted", 0, 2)
	s.freeLog(1, "tiered", -1, -1)
	s.removeFiles(1, "/data", func(name string) bool { return name == logdir.RecordFile || strings.HasSuffix(name, "checkpoint") })
	s.start(1)
	for _, topic := range topics {
		s.awaitISR(topic, 2)
		s.awaitSameLog(1, topic, s.logOf(0, topic))
	}
	if got := s.logOf(0, "first"); got.start != 0 || len(got.batches) != 12 || s.logOf(1, "tiered").start != 0 || len(s.straysOn(1)) > 0 {
		t.Errorf("the leader has %d batches from %d on; the follower has the strays %v", len(got.batches), got.start, s.straysOn(1))
	}
}

func TestLastLeaderGetsItsOldestRecordsBackFromAFollower(t *testing.T) {
	t.Parallel()
	s := startWithBucket(t, "gaps", 3)
	for _, topic := range []string{"one-lacks", "both-lack"} {
		s.create(topic, []int32{1, 2}, smallSegments)
		s.fill(topic, 12)
	}
	whole := s.logOf(1, "one-lacks")
	rest := s.logOf(1, "both-lack").batches
	s.stop(2)
	s.fill("one-lacks", 1)
	s.stop(1)
	s.freeLog(1, "one-lacks", 0, 1)
	s.freeLog(1, "both-lack", 0, 2)
	s.freeLog(2, "both-lack", 0, 0)

	s.start(1)
	s.awaitISR("one-lacks", 1)
	s.fill("one-lacks", 1)
	if got, err := s.readReplica(t.Context(), 1, "one-lacks"); err == nil || got.start != 0 || len(got.batches) > 0 {
		t.Errorf("alone, it serves %d batches from %d on: %v", len(got.batches), got.start, err)
	}

	s.start(2)
	s.awaitISR("one-lacks", 2)
	if got := s.logOf(1, "one-lacks"); got.start != 0 || len(got.batches) != 14 || !reflect.DeepEqual(got.batches[:12], whole.batches) {
		t.Errorf("it has %d batches from %d on", len(got.batches), got.start)
	}
	// Only the first segment is gone on both. They are equal then, and serve the rest.
	s.nodes[1].logs.find(t, `no other replica has them.*accept-loss.* partition=(both-lack-0) firstOffset=0 lastOffset=19`)
	s.awaitISR("both-lack", 2)
	if got := s.logOf(1, "both-lack"); got.start != 0 || !reflect.DeepEqual(got.batches, rest[2:]) {
		t.Errorf("of what both lack in part, it has %d batches from %d on", len(got.batches), got.start)
	}
	awaitStatus(t, "http://"+s.adminOf(2)+"/readyz?in-sync", http.StatusOK)
}

// Such a follower can never catch up, so it never becomes the whole copy that a compacted log would rather have.
func TestCompactedLeaderDoesNotWaitForAFollowerThatEndsInItsGap(t *testing.T) {
	t.Parallel()
	s := startWithBucket(t, "gaps", 3)
	compacted := map[string]string{"internal.segment.bytes": "3000", "cleanup.policy": "compact", "min.compaction.lag.ms": "3600000"}
	batchesOfFollower := map[string]int{"at-the-gap": 4, "in-the-gap": 5} // the third segment has the batches 4 and 5
	for topic, batches := range batchesOfFollower {
		s.create(topic, []int32{1, 2}, compacted)
		s.fill(topic, batches)
	}
	s.stop(2)
	for topic, batches := range batchesOfFollower {
		s.fill(topic, 12-batches)
	}
	s.stop(1)
	for topic := range batchesOfFollower {
		s.freeLog(1, topic, 2, 2)
	}
	s.start(1)
	s.start(2)
	for topic, batches := range batchesOfFollower {
		s.awaitISR(topic, 2)
		if got := s.logOf(1, topic); len(got.batches) != batches+6 {
			t.Errorf("%s has %d batches, want the %d of the follower and the last 6", topic, len(got.batches), batches)
		}
	}
}
