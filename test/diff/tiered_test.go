package diff

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// The special timestamps of ListOffsets.
const (
	latest          = -1
	earliest        = -2
	largestTime     = -3
	earliestLocal   = -4
	latestTiered    = -5
	earliestPending = -6
)

const tieredOn = "remote.storage.enable=true "

// TestTieredStorageAgainstKafka compares a bucket in a directory with Kafka's plug-in for tests, LocalTieredStorage.
// Kafka uploads whole segments and Tidemark slices, so the tiered ends are compared only by their order.
func TestTieredStorageAgainstKafka(t *testing.T) {
	testkit.NeedSoak(t)
	b := startTiered(t)
	t.Run("settings of new topics", b.compareNewTieredTopics)
	t.Run("changes of settings", b.compareTieredChanges)
	t.Run("offsets and records", b.compareTieredOffsets)
}

func startTiered(t *testing.T) *both {
	testkit.NeedJava(t)
	jar, err := exec.CommandContext(t.Context(), "bash", testkit.PeerScript(), "tiered-plugin").Output()
	if err != nil {
		t.Fatalf("the jar with Kafka's plug-in: %v", err)
	}
	soon := []string{"remote.log.manager.task.interval.ms=200", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=200"}
	kafka := testkit.StartKafka(t, append([]string{
		"remote.log.storage.system.enable=true",
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"remote.log.storage.manager.class.path=" + strings.TrimSpace(string(jar)), "rsm.config.dir=" + t.TempDir(),
		"remote.log.metadata.manager.listener.name=PLAINTEXT",
		"rlmm.config.remote.log.metadata.topic.replication.factor=1", "rlmm.config.remote.log.metadata.topic.min.isr=1",
		"rlmm.config.remote.log.metadata.topic.num.partitions=1",
	}, soon...)...)
	args := []string{"--set", "remote.log.storage.url=file://" + t.TempDir(), "--set", "remote.log.slice.bytes=4096"}
	for _, setting := range soon {
		args = append(args, "--set", setting)
	}
	ours := testkit.StartServer(t, "", args...)
	b := &both{ours: newSide(t, "tidemark", ours.Bootstrap()), kafka: newSide(t, "kafka", kafka.Bootstrap())}
	b.ours.begin("tiered-")
	b.kafka.begin("tiered-")
	return b
}

// same sends a request to both brokers, and fails if they answer differently.
func (b *both) same(t *testing.T, what string, build func(*side) kmsg.Request) {
	t.Helper()
	if d := b.step(0, step{what: what, build: build}); d != nil {
		t.Errorf("%s\n  tidemark\n    %s\n  kafka\n    %s", what, strings.Join(short(d.ours), "\n    "), strings.Join(short(d.kafka), "\n    "))
	}
}

// eachSetting reads KEY=VALUE pairs that are separated by spaces. A key alone has a nil value.
func eachSetting(settings string, use func(key string, value *string)) {
	for pair := range strings.FieldsSeq(settings) {
		if key, value, has := strings.Cut(pair, "="); has {
			use(key, &value)
		} else {
			use(key, nil)
		}
	}
}

func creation(topic, settings string, validateOnly bool) func(*side) kmsg.Request {
	return func(s *side) kmsg.Request {
		wanted := kmsg.CreateTopicsRequestTopic{Topic: s.topic(topic), NumPartitions: 1, ReplicationFactor: 1}
		eachSetting(settings, func(key string, value *string) {
			wanted.Configs = append(wanted.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: value})
		})
		return &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, ValidateOnly: validateOnly, Topics: []kmsg.CreateTopicsRequestTopic{wanted}}
	}
}

// change sets some settings of a topic, and deletes those without a value.
func change(topic, settings string) func(*side) kmsg.Request {
	return func(s *side) kmsg.Request {
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: s.topic(topic)}
		eachSetting(settings, func(key string, value *string) {
			c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value}
			if value == nil {
				c.Op = kmsg.IncrementalAlterConfigOpDelete
			}
			r.Configs = append(r.Configs, c)
		})
		return &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
	}
}

func replacement(topic, settings string) func(*side) kmsg.Request {
	return func(s *side) kmsg.Request {
		r := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: s.topic(topic)}
		eachSetting(settings, func(key string, value *string) {
			r.Configs = append(r.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: key, Value: value})
		})
		return &kmsg.AlterConfigsRequest{Version: 2, Resources: []kmsg.AlterConfigsRequestResource{r}}
	}
}

func description(topic string) func(*side) kmsg.Request {
	return func(s *side) kmsg.Request {
		return &kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: s.topic(topic)},
		}}
	}
}

// compareNewTieredTopics tries every combination of some values of the settings that depend on each other.
func (b *both) compareNewTieredTopics(t *testing.T) {
	all := []string{"cleanup.policy=", "cleanup.policy=compact", "cleanup.policy=delete,compact", "cleanup.policy=delete,delete"}
	for _, unit := range []string{"ms", "bytes"} {
		for _, total := range []int{-2, -1, 0, 5} {
			for _, local := range []int{-3, -2, -1, 0, 5, 6} {
				for _, lag := range []int{-2, -1, 0, 5, 6} {
					settings := fmt.Sprintf("retention.%[1]s=%[2]d local.retention.%[1]s=%[3]d remote.copy.lag.%[1]s=%[4]d", unit, total, local, lag)
					all = append(all, settings, settings+" remote.log.copy.disable=true")
				}
			}
		}
	}
	for _, settings := range all {
		b.same(t, tieredOn+settings, creation("new", tieredOn+settings, true))
		b.same(t, settings, creation("new", settings, true))
	}
}

func (b *both) compareTieredChanges(t *testing.T) {
	const topic = "changed"
	b.same(t, "a topic", creation(topic, "", false))
	for _, settings := range []string{
		tieredOn + "cleanup.policy=compact", tieredOn, "cleanup.policy=compact", "remote.storage.enable=false", "remote.storage.enable",
		"local.retention.ms=5000", "retention.ms=4000", "remote.log.copy.disable=true", "local.retention.ms remote.log.copy.disable=true",
		"remote.log.copy.disable", "remote.log.delete.on.disable=true", "remote.storage.enable=false cleanup.policy=compact",
		tieredOn + "cleanup.policy", "remote.storage.enable", tieredOn,
	} {
		b.same(t, "a change of "+settings, change(topic, settings))
		b.same(t, "the settings after "+settings, description(topic))
	}
	for _, settings := range []string{
		"", "remote.storage.enable=false", tieredOn + "retention.ms=9000", "remote.storage.enable=false remote.log.delete.on.disable=true", tieredOn,
	} {
		b.same(t, "a replacement by "+settings, replacement(topic, settings))
		b.same(t, "the settings after "+settings, description(topic))
	}
	// This difference is deliberate.
	for s, want := range map[*side]kerrors.Code{b.ours: kerrors.InvalidConfig, b.kafka: kerrors.None} {
		resp := s.do(replacement(topic, "remote.log.delete.on.disable=true")(s)).(*kmsg.AlterConfigsResponse)
		if got := kerrors.Code(resp.Resources[0].ErrorCode); got != want {
			t.Errorf("%s answers %s to an AlterConfigs without the switch", s.name, got.Name())
		}
	}
}

func listing(topic string, timestamp int64) func(*side) kmsg.Request {
	return func(s *side) kmsg.Request {
		return &kmsg.ListOffsetsRequest{Version: 11, ReplicaID: -1, TimeoutMillis: 30_000, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: s.topic(topic), Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}},
		}}}
	}
}

func (s *side) offsetAt(topic string, timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	return s.do(listing(topic, timestamp)(s)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
}

// fetching asks for one batch.
func fetching(topic string, offset int64) func(*side) kmsg.Request {
	return func(s *side) kmsg.Request {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.FetchOffset = offset
		wanted.PartitionMaxBytes = 1
		req := kmsg.NewPtrFetchRequest()
		req.Version = 12
		req.MaxWaitMillis = 500
		req.MinBytes = 1
		req.Topics = []kmsg.FetchRequestTopic{{Topic: s.topic(topic), Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
		return req
	}
}

// tieredTimes are the timestamps of the batches, after baseMs. They are not in order, and the largest is an early one.
func tieredTimes() (times []int64) {
	for i := range int64(40) {
		times = append(times, i*1000)
	}
	times[5] = 2500
	times[9] = 30_500
	times[14] = 90_000
	return times
}

// producing sends a batch of two records, which are 100 ms apart.
func producing(topic string, timeMs int64) func(*side) kmsg.Request {
	return func(s *side) kmsg.Request {
		builder := record.NewBuilder(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
		builder.Append(baseMs+timeMs, nil, bytes.Repeat([]byte("a"), 400))
		builder.Append(baseMs+timeMs+100, nil, bytes.Repeat([]byte("b"), 400))
		batch, err := builder.Build()
		if err != nil {
			s.t.Fatal(err)
		}
		return &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: s.topic(topic), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
		}}
	}
}

func (b *both) compareTieredOffsets(t *testing.T) {
	const topic, localFrom, deletedBelow = "offsets", 60, 7
	special := []int64{latest, earliest, largestTime, earliestLocal, latestTiered, 0}
	b.same(t, "a topic", creation(topic, tieredOn+"internal.segment.bytes=3000 remote.log.copy.disable=true", false))
	b.sameOffsets(t, topic, "without records", special)
	b.differentOffsets(t, topic, earliestPending, 0, -1) // Kafka names only a record that exists
	for _, timeMs := range tieredTimes() {
		b.same(t, "a batch", producing(topic, timeMs))
	}
	b.sameOffsets(t, topic, "before the first upload", append(special, earliestPending))

	b.same(t, "uploads", change(topic, "remote.log.copy.disable local.retention.bytes=1"))
	b.awaitLocalStart(t, topic, localFrom)
	b.compareTieredReads(t, topic, "with tiered records")
	b.same(t, "DeleteRecords", func(s *side) kmsg.Request {
		return &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: s.topic(topic), Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: deletedBelow}}},
		}}
	})
	b.compareTieredReads(t, topic, "after DeleteRecords")

	b.same(t, "the end of tiering", change(topic, "remote.storage.enable=false remote.log.delete.on.disable=true"))
	for _, s := range []*side{b.ours, b.kafka} {
		testkit.Await(t, "the log start of "+s.name+" at its local start", func(context.Context) error {
			if start, local := s.offsetAt(topic, earliest), s.offsetAt(topic, earliestLocal); start.Offset != local.Offset || start.Offset < localFrom {
				return fmt.Errorf("they are %+v and %+v", start, local)
			}
			return nil
		})
	}
	b.sameOffsets(t, topic, "after the end of tiering", []int64{latest, latestTiered, earliestPending})
}

func (b *both) sameOffsets(t *testing.T, topic, when string, timestamps []int64) {
	t.Helper()
	for _, timestamp := range timestamps {
		b.same(t, fmt.Sprintf("ListOffsets for %s %s", clock(timestamp), when), listing(topic, timestamp))
	}
}

// differentOffsets checks a deliberate difference.
func (b *both) differentOffsets(t *testing.T, topic string, timestamp, wantOurs, wantKafka int64) {
	t.Helper()
	ours := b.ours.offsetAt(topic, timestamp)
	kafka := b.kafka.offsetAt(topic, timestamp)
	if ours.Offset != wantOurs || kafka.Offset != wantKafka {
		t.Errorf("ListOffsets for %d gives %+v and on Kafka %+v, want %d and %d", timestamp, ours, kafka, wantOurs, wantKafka)
	}
}

func (b *both) awaitLocalStart(t *testing.T, topic string, least int64) {
	for _, s := range []*side{b.ours, b.kafka} {
		testkit.Await(t, "the local start of "+s.name, func(context.Context) error {
			if got := s.offsetAt(topic, earliestLocal); got.Offset < least {
				return fmt.Errorf("it is %+v", got)
			}
			return nil
		})
	}
}

func (b *both) compareTieredReads(t *testing.T, topic, when string) {
	b.differentOffsets(t, topic, largestTime, 29, 79) // Kafka looks only at its local segments
	timestamps := []int64{latest, earliest, 0}
	for _, timeMs := range []int64{0, 50, 2500, 3050, 3101, 8101, 20_000, 30_550, 30_601, 39_000, 90_100, 90_101} {
		timestamps = append(timestamps, baseMs+timeMs)
	}
	b.sameOffsets(t, topic, when, timestamps)
	for _, offset := range []int64{0, 6, 7, 8, 31, 79, 81} {
		b.same(t, fmt.Sprintf("a fetch of offset %d %s", offset, when), fetching(topic, offset))
	}
	for _, s := range []*side{b.ours, b.kafka} {
		testkit.Await(t, "the order of the offsets of "+s.name, func(context.Context) error { // uploads may go on
			var offsets []int64
			for _, timestamp := range []int64{earliest, earliestLocal, earliestPending, latest} {
				got := s.offsetAt(topic, timestamp)
				if got.ErrorCode != 0 || got.LeaderEpoch != 0 || got.Timestamp != -1 {
					return fmt.Errorf("%d gives %+v", timestamp, got)
				}
				offsets = append(offsets, got.Offset)
			}
			if last := s.offsetAt(topic, latestTiered); !slices.IsSorted(offsets) || last.Offset+1 != offsets[2] || last.LeaderEpoch != 0 {
				return fmt.Errorf("the starts and ends are %v, and the last tiered record is %+v", offsets, last)
			}
			return nil
		})
	}
}
