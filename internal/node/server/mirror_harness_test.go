package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/mirrorsource"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirrorfetch"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

const sourceClusterID = "c291cmNlLW9mLW1pcnJvcg"

func openMirrorSource(path string) (mirrorfetch.Client, error) {
	client, err := mirrorsource.Open(path)
	if err != nil {
		return nil, err
	}
	return client, nil
}

// side is one of two clusters, as one test sees it. Node 0 is its only voter, and never stops.
type side struct {
	*cluster
	kafka *kgo.Client
	admin *kadm.Client
}

// in returns the side for a subtest.
func (s side) in(t *testing.T) side {
	c := *s.cluster
	c.t = t
	s.cluster = &c
	return s
}

func (s side) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// startSide starts a cluster of so many brokers. prepare, unless nil, is called before it is formatted.
func startSide(t *testing.T, id string, spec rig.Spec, brokers int, prepare func(*cluster)) side {
	spec.Nodes = rig.WithRoles(append([]rig.Roles{combined}, slices.Repeat([]rig.Roles{"broker"}, brokers-1)...)...)
	spec.Settings = append(spec.Settings, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
		"replica.fetch.backoff.ms=20")
	c := newClusterOf(t, spec)
	if prepare != nil {
		prepare(c)
	}
	ids := []int{0, 1, 2}[:brokers]
	c.format(config.Format{ClusterID: id}, ids...)
	c.start(ids...)
	s := side{cluster: c, kafka: testkit.ClientOf(t, c.clientAddr(0))}
	s.admin = kadm.NewClient(s.kafka)
	for _, id := range ids {
		c.awaitMetadata(id, brokers, 0)
	}
	return s
}

// mirrorPair is a source, which the target knows as "old", and that target.
type mirrorPair struct {
	t              *testing.T
	source, target side
	sourcesDir     string
}

func newMirrorPair(t *testing.T, source side, spec rig.Spec, brokers int, prepare func(*cluster)) *mirrorPair {
	p := &mirrorPair{t: t, source: source, sourcesDir: t.TempDir()}
	p.writeClientFile("old", "bootstrap.servers="+source.clientAddr(0))
	spec.Settings = append(spec.Settings, "mirror.sources.dir="+p.sourcesDir)
	p.target = startSide(t, testClusterID, spec, brokers, prepare)
	return p
}

// run runs a subtest, which gets a topic name of its own.
func (p *mirrorPair) run(name string, test func(p *mirrorPair, topic string)) {
	p.t.Run(name, func(t *testing.T) {
		test(&mirrorPair{t: t, source: p.source.in(t), target: p.target.in(t), sourcesDir: p.sourcesDir}, name)
	})
}

func (p *mirrorPair) writeClientFile(source string, lines ...string) {
	path := filepath.Join(p.sourcesDir, mirroring.ClientFile(source))
	p.source.must(os.WriteFile(path+".new", []byte(strings.Join(lines, "\n")), 0o600))
	p.source.must(os.Rename(path+".new", path))
}

// create makes a topic with one partition, and returns when its leader serves it.
func (s side) create(topic string, replicas []int32, settings map[string]string) types.UUID {
	s.t.Helper()
	t := kmsg.CreateTopicsRequestTopic{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}
	for name, value := range settings {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, t)
	resp, err := s.kafka.Broker(0).RetriableRequest(s.t.Context(), req)
	s.must(err)
	made := resp.(*kmsg.CreateTopicsResponse).Topics[0]
	if made.ErrorCode != 0 {
		s.t.Fatalf("%s is not created: %s", topic, *made.ErrorMessage)
	}
	s.awaitReport(topic, "a leader", func(mirroring.Report) bool { return true })
	return made.TopicID
}

// mirror creates the mirror of a topic on all brokers of the target. Pairs of a name and a value may follow.
func (p *mirrorPair) mirror(topic string, id types.UUID, state mirroring.State, more ...string) {
	p.t.Helper()
	settings := mirroring.Settings{Source: "old", ID: mirroring.SourceID{ClusterID: sourceClusterID, TopicID: id}, State: state}.Values()
	for pair := range slices.Chunk(more, 2) {
		settings[pair[0]] = pair[1]
	}
	replicas := []int32{0}
	if len(p.target.nodes) == 3 {
		replicas = []int32{1, 2, 0}
	}
	p.target.create(topic, replicas, settings)
}

// set changes settings of a topic, given as pairs. An empty value deletes one.
func (s side) set(topic string, pairs ...string) {
	s.t.Helper()
	var changes []kadm.AlterConfig
	for pair := range slices.Chunk(pairs, 2) {
		change := kadm.AlterConfig{Name: pair[0], Value: &pair[1]}
		if pair[1] == "" {
			change = kadm.AlterConfig{Name: pair[0], Op: kadm.DeleteConfig}
		}
		changes = append(changes, change)
	}
	done, err := s.admin.AlterTopicConfigs(s.t.Context(), changes, topic)
	s.must(err)
	if done[0].Err != nil {
		s.t.Fatalf("%v: %s", done[0].Err, done[0].ErrMessage)
	}
}

// setState returns the first report in which the leader obeys the state. The empty one promotes the topic.
func (s side) setState(topic string, state mirroring.State) mirroring.Report {
	s.t.Helper()
	if state == "" {
		s.set(topic, mirroring.StateSetting, string(mirroring.Stopped))
		s.set(topic, mirroring.SourceSetting, "", mirroring.SourceIDSetting, "", mirroring.StateSetting, "")
	} else {
		s.set(topic, mirroring.StateSetting, string(state))
	}
	return s.awaitReport(topic, "the state "+string(state), func(r mirroring.Report) bool { return r.State == state })
}

func listOffsetsOf(topic string, partition int32, timestamp int64) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
		{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: timestamp},
	}}}
	return req
}

// report asks each broker that runs, and returns the leader and its report.
func (s side) report(ctx context.Context, topic string, partition int32) (leader int, r mirroring.Report, err error) {
	req := listOffsetsOf(topic, partition, -1)
	req.Topics[0].Partitions[0].UnknownTags.Set(mirroring.Tag, nil)
	for id, n := range s.nodes {
		if n == nil {
			continue
		}
		resp, err := s.kafka.Broker(id).Request(ctx, req)
		if err != nil {
			continue
		}
		if tag, ok := apis.FindTag(&resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].UnknownTags, mirroring.Tag); ok {
			r, err = mirroring.ParseReport(tag)
			return id, r, err
		}
	}
	return 0, r, errors.New("no broker leads it")
}

func (s side) awaitReport(topic, what string, good func(mirroring.Report) bool) (r mirroring.Report) {
	s.t.Helper()
	testkit.Await(s.t, what+" for "+topic, func(ctx context.Context) (err error) {
		if _, r, err = s.report(ctx, topic, 0); err == nil && !good(r) {
			return fmt.Errorf("the report is %+v", r)
		}
		return err
	})
	return r
}

func (s side) awaitCopy(topic string, end int64) mirroring.Report {
	s.t.Helper()
	return s.awaitReport(topic, fmt.Sprint("a copy up to ", end), func(r mirroring.Report) bool { return r.CaughtUp() && r.End == end })
}

func (s side) awaitHold(topic, hold string) mirroring.Report {
	s.t.Helper()
	return s.awaitReport(topic, "the hold "+hold, func(r mirroring.Report) bool { return r.HoldText() == hold })
}

func (s side) awaitLink(topic string, link mirroring.Link) mirroring.Report {
	s.t.Helper()
	return s.awaitReport(topic, "the link "+string(link), func(r mirroring.Report) bool { return r.Link == link })
}

func (s side) leaderOf(topic string) (leader *kgo.Broker) {
	s.t.Helper()
	testkit.Await(s.t, "the leader of "+topic, func(ctx context.Context) error {
		id, _, err := s.report(ctx, topic, 0)
		leader = s.kafka.Broker(id)
		return err
	})
	return leader
}

// batchOf returns a batch whose records have the same key and value.
func batchOf(o record.BuilderOptions, records int, value string) record.Batch {
	b := record.NewBuilder(o)
	for range records {
		b.Append(time.Now().UnixMilli(), []byte("key"), []byte(value))
	}
	batch, _ := b.Build()
	return batch
}

// send returns the first answer of a broker to a batch.
func (s side) send(to *kgo.Broker, topic string, batch record.Batch) kmsg.ProduceResponseTopicPartition {
	s.t.Helper()
	found, err := s.admin.ListTopics(s.t.Context(), topic)
	s.must(err)
	resp, err := to.Request(s.t.Context(), &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: found[topic].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}})
	s.must(err)
	return resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
}

// write appends so many batches of so many records.
func (s side) write(topic string, batches, records int, value string) {
	s.t.Helper()
	for range batches {
		testkit.Await(s.t, "a batch in "+topic, func(context.Context) error {
			code := kerrors.Code(s.send(s.leaderOf(topic), topic, batchOf(record.BuilderOptions{}, records, value)).ErrorCode)
			if code != kerrors.None {
				return code
			}
			return nil
		})
	}
}

func (s side) deleteBelow(topic string, offset int64) {
	s.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	done, err := s.admin.DeleteRecords(s.t.Context(), offsets)
	s.must(errors.Join(err, done.Error()))
}

// replicaLog is the log of one replica, with the records that are not committed.
type replicaLog struct {
	start, end int64
	batches    []record.Batch
}

func (s side) readReplica(ctx context.Context, broker int, topic string) (l replicaLog, err error) {
	const debugging = -2
	for timestamp, into := range map[int64]*int64{-2: &l.start, -1: &l.end} {
		req := listOffsetsOf(topic, 0, timestamp)
		req.ReplicaID = debugging
		resp, err := s.kafka.Broker(broker).Request(ctx, req)
		if err != nil {
			return l, err
		}
		*into = resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
	}
	found, err := s.admin.ListTopics(ctx, topic)
	for next := l.start; err == nil && next < l.end; {
		part := kmsg.NewFetchRequestTopicPartition()
		part.FetchOffset = next
		part.PartitionMaxBytes = 64 << 20
		req := kmsg.NewPtrFetchRequest()
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: found[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
		resp, err := s.kafka.Broker(broker).Request(ctx, req)
		if err != nil {
			return l, err
		}
		got := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if len(got.RecordBatches) == 0 {
			return l, fmt.Errorf("broker %d has nothing committed at %d: code %d", broker, next, got.ErrorCode)
		}
		for b, err := range record.Batches(got.RecordBatches) {
			if err != nil {
				return l, err
			}
			l.batches = append(l.batches, b)
			next = b.NextOffset()
		}
	}
	return l, err
}

// logOf returns the log of a topic on one broker.
func (s side) logOf(broker int, topic string) (l replicaLog) {
	s.t.Helper()
	testkit.Await(s.t, "the log of "+topic, func(ctx context.Context) (err error) {
		l, err = s.readReplica(ctx, broker, topic)
		return err
	})
	return l
}

// wantCopyOf waits until each broker of the target that runs has the bytes of a log, but for the two fields.
func (p *mirrorPair) wantCopyOf(want replicaLog, topic string) {
	p.t.Helper()
	copied := func(original, b record.Batch) bool {
		stamped := record.Batch(bytes.Clone(original))
		stamped.SetPartitionLeaderEpoch(b.PartitionLeaderEpoch())
		if stamped.HasProducerID() {
			stamped.SetProducerID(stamped.ProducerID() | 1<<62)
		}
		return bytes.Equal(stamped, b) && b.Verify() == nil
	}
	for id, n := range p.target.nodes {
		if n == nil {
			continue
		}
		testkit.Await(p.t, fmt.Sprint("the copy on broker ", id), func(ctx context.Context) error {
			got, err := p.target.readReplica(ctx, id, topic)
			if err == nil && (got.start != want.start || got.end != want.end || !slices.EqualFunc(want.batches, got.batches, copied)) {
				return fmt.Errorf("it has %d batches from %d to %d, and the source %d from %d to %d, or other ones",
					len(got.batches), got.start, got.end, len(want.batches), want.start, want.end)
			}
			return err
		})
	}
}

// wantCopy is wantCopyOf for the log that broker 0 of the source has now.
func (p *mirrorPair) wantCopy(topic string) {
	p.t.Helper()
	p.wantCopyOf(p.source.logOf(0, topic), topic)
}

func (s side) adminOf(id int) string { return s.nodes[id].out.find(s.t, `admin +http://([^/]+)`) }
