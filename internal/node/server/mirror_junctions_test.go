package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

func TestMirrorBesideOtherFeatures(t *testing.T) {
	t.Parallel()
	source := startSide(t, sourceClusterID, rig.Spec{Registry: true}, 1, nil)
	disk := vfs.NewMem()
	full := errfs.NoSpace()
	pair := newMirrorPair(t, source, rig.Spec{Registry: true, Settings: []string{
		"log.dirs=/data,/second", "log.cleaner.backoff.ms=20", "share.coordinator.state.topic.num.partitions=1",
	}}, 1, func(c *cluster) { c.disks[0] = errfs.Wrap(disk, errfs.Hooks{Before: full.Before}) })
	pair.run("a-thousand-new-producers-are-no-duplicates", dropsNoLocalProducer)
	pair.run("new-partitions-get-no-commit", commitsNoStart)
	pair.run("compaction-here-is-no-divergence", compactsTheCopy)
	pair.run("a-move-to-another-disk-starts-again-too", movesWhileStartingAgain)
	pair.run("dead-letters-wait-for-the-promotion", delaysDeadLetters)
	pair.run("the-registry-is-read-only-until-the-promotion", servesMirroredSchemas)
	pair.run("the-rate-limits-the-copy", limitsTheRate)
	pair.run("a-full-disk-only-delays-the-copy", func(p *mirrorPair, topic string) {
		p.mirror(topic, p.source.create(topic, onFirstBroker, nil), mirroring.Following)
		p.target.awaitCopy(topic, 0)
		full.On(syscall.ENOSPC, func(op errfs.Op) bool { return op.Kind == errfs.Write && strings.Contains(op.Path, topic) })
		p.source.write(topic, 2, 5, "v")
		if r := p.target.awaitLink(topic, mirroring.LinkBlocked); r.End != 0 || r.SourceEnd == 0 {
			p.t.Errorf("%+v", r)
		}
		full.Off()
		p.target.awaitCopy(topic, 10)
		p.wantCopy(topic)
	})
	pair.run("a-committed-copy-survives-a-power-cut", func(p *mirrorPair, topic string) {
		p.mirror(topic, p.source.create(topic, onFirstBroker, nil), mirroring.Following)
		p.source.write(topic, 3, 5, "v")
		p.target.awaitCopy(topic, 15)
		left := disk.CrashClone(vfs.CrashOptions{})
		p.target.stop(0)
		p.target.disks[0] = left
		p.writeClientFile("old") // so that nothing is copied again
		p.target.start(0)
		p.wantCopy(topic)
	})
}

// sendFirstBatches lets the producers with the ids from 0 on send the sequence 0.
func (s side) sendFirstBatches(topic string, producers int64) {
	found, err := s.admin.ListTopics(s.t.Context(), topic)
	s.must(err)
	var senders sync.WaitGroup
	for id := range producers {
		senders.Go(func() {
			resp, err := s.kafka.Broker(0).Request(s.t.Context(), &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{{
				Topic: topic, TopicID: found[topic].ID, Partitions: []kmsg.ProduceRequestTopicPartition{
					{Records: batchOf(record.BuilderOptions{HasProducer: true, ProducerID: id}, 1, "v")},
				},
			}}})
			if err != nil || resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode != 0 {
				s.t.Errorf("producer %d: %+v, %v", id, resp, err)
			}
		})
	}
	senders.Wait()
}

func dropsNoLocalProducer(p *mirrorPair, topic string) {
	const producers = 1000
	p.mirror(topic, p.source.create(topic, onFirstBroker, nil), mirroring.Following)
	p.source.sendFirstBatches(topic, producers)
	p.target.awaitCopy(topic, producers)
	p.target.setState(topic, "")
	p.target.sendFirstBatches(topic, producers)
	if l := p.target.logOf(0, topic); len(l.batches) != 2*producers {
		p.t.Errorf("%d of %d batches are there", len(l.batches), 2*producers)
	}
}

func commitsNoStart(p *mirrorPair, topic string) {
	const ordinary = "ordinary-and-growing"
	ctx := p.t.Context()
	p.mirror(topic, p.source.create(topic, onFirstBroker, nil), mirroring.Following)
	p.target.create(ordinary, onFirstBroker, nil)
	for _, name := range []string{topic, ordinary} {
		commitOne(p.t, p.target.kafka, name)
		grown, err := p.target.admin.UpdatePartitions(ctx, 2, name)
		p.target.must(errors.Join(err, grown.Error()))
	}
	testkit.Await(p.t, "the start of the ordinary topic's new partition", func(ctx context.Context) error {
		offsets, err := p.target.admin.FetchOffsets(ctx, "g")
		if _, ok := offsets.Lookup(topic, 1); ok {
			p.t.Fatal("the new partition of the mirror has a commit")
		}
		if _, ok := offsets.Lookup(ordinary, 1); !ok {
			return errors.Join(err, errors.New("it has none"))
		}
		return nil
	})
	second := func(good func(mirroring.Report) bool) {
		testkit.Await(p.t, "the new partition", func(ctx context.Context) error {
			if _, r, err := p.target.report(ctx, topic, 1); err != nil || !good(r) {
				return errors.Join(err, fmt.Errorf("%+v", r))
			}
			return nil
		})
	}
	second(func(r mirroring.Report) bool { return r.Hold == mirroring.OtherTopic })
	grown, err := p.source.admin.UpdatePartitions(ctx, 2, topic)
	p.source.must(errors.Join(err, grown.Error()))
	second(mirroring.Report.CaughtUp)
}

func compactsTheCopy(p *mirrorPair, topic string) {
	p.mirror(topic, p.source.create(topic, onFirstBroker, nil), mirroring.Following,
		"cleanup.policy", "compact", "max.compaction.lag.ms", "1")
	p.source.write(topic, 2, 5, "same key")
	p.target.awaitCopy(topic, 10)
	testkit.Until(p.t, "the last batch to be compacted", func() bool {
		batches := p.target.logOf(0, topic).batches
		return batches[len(batches)-1].Count() == 1
	})
	p.target.setState(topic, mirroring.Stopped)
	p.source.write(topic, 1, 5, "later")
	p.target.setState(topic, mirroring.Following)
	p.target.awaitCopy(topic, 15)
}

func (s side) setForBrokers(name, value string) {
	s.t.Helper()
	done, err := s.admin.AlterBrokerConfigs(s.t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}})
	s.must(err)
	s.must(done[0].Err)
}

// dirsOf returns the directory that has a partition, and the one to which it is moving.
func (s side) dirsOf(topic string) (present, future string) {
	dirs, err := s.admin.DescribeBrokerLogDirs(s.t.Context(), 0, kadm.TopicsSet{topic: {0: {}}})
	s.must(err)
	dirs.EachPartition(func(d kadm.DescribedLogDirPartition) {
		if d.IsFuture {
			future = d.Dir
		} else {
			present = d.Dir
		}
	})
	return present, future
}

func movesWhileStartingAgain(p *mirrorPair, topic string) {
	const rate = "replica.alter.log.dirs.io.max.bytes.per.second"
	p.mirror(topic, p.source.create(topic, onFirstBroker, nil), mirroring.Following)
	p.source.write(topic, 10, 5, "dropped")
	p.target.awaitCopy(topic, 50)
	p.target.setForBrokers(rate, "1") // one batch passes, and then the move waits
	p.target.setState(topic, mirroring.Stopped)
	from, _ := p.target.dirsOf(topic)
	to := map[string]string{"/data": "/second", "/second": "/data"}[from]
	_, err := p.target.admin.AlterBrokerReplicaLogDirs(p.t.Context(), 0, kadm.AlterReplicaLogDirsReq{to: {topic: {0: {}}}})
	p.target.must(err)
	p.source.write(topic, 4, 5, "kept")
	p.source.deleteBelow(topic, 57)
	p.target.setState(topic, mirroring.Following)
	p.target.awaitHold(topic, "GONE 7")
	p.target.setState(topic, mirroring.Starting)
	p.target.awaitCopy(topic, 70)
	if _, future := p.target.dirsOf(topic); future != to {
		p.t.Fatalf("the move to %s has not waited", to)
	}
	p.target.setForBrokers(rate, "100000000")
	testkit.Until(p.t, "the end of the move", func() bool {
		present, _ := p.target.dirsOf(topic)
		return present == to
	})
	p.source.write(topic, 1, 5, "on the new disk")
	p.wantCopy(topic)
}

func delaysDeadLetters(p *mirrorPair, topic string) {
	const letters = "dlq.mirrored"
	ctx := p.t.Context()
	p.mirror(letters, p.source.create(letters, onFirstBroker, nil), mirroring.Following, "errors.deadletterqueue.group.enable", "true")
	p.target.create(topic, onFirstBroker, nil)
	p.target.write(topic, 1, 1, "rejected")
	_, err := p.target.kafka.Request(ctx, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")}, {Name: "errors.deadletterqueue.topic.name", Value: new(letters)},
		},
	}}})
	p.target.must(err)
	p.target.setState(letters, mirroring.Starting) // the broker has the group's settings when it has this
	worker := testkit.ClientOf(p.t, p.target.clientAddr(0), kgo.ShareGroup("workers"), kgo.ConsumeTopics(topic))
	testkit.Await(p.t, "the record", func(ctx context.Context) error {
		for r := range worker.PollFetches(ctx).RecordsAll() {
			r.Ack(kgo.AckReject)
			return worker.FlushAcks(ctx)
		}
		return errors.New("it has not come")
	})
	p.target.nodes[0].logs.find(p.t, `(a dead letter cannot be written.*is a mirror of old)`)
	p.wantCopyOf(replicaLog{}, letters)
	p.target.setState(letters, "")
	p.target.awaitReport(letters, "the letter", func(r mirroring.Report) bool { return r.HighWatermark == 1 })
}

func servesMirroredSchemas(p *mirrorPair, _ string) {
	ctx := p.t.Context()
	url := p.target.Nodes[0].RegistryURL()
	old := registryClient(p.t, p.source.Nodes[0].RegistryURL())
	ours := registryClient(p.t, url)
	first, err := old.CreateSchema(ctx, "first", fixedOf(1))
	p.source.must(err)
	found, err := p.source.admin.ListTopics(ctx, wire.SchemasTopic)
	p.source.must(err)
	mirror := func() {
		p.mirror(wire.SchemasTopic, types.UUID(found[wire.SchemasTopic].ID), mirroring.Following, "cleanup.policy", "compact")
		p.target.awaitReport(wire.SchemasTopic, "the schemas", func(r mirroring.Report) bool { return r.CaughtUp() })
	}
	mirror()
	// The registry's topic cannot be deleted, unless it is a mirror and has to be copied again.
	_, err = p.target.admin.DeleteTopic(ctx, wire.SchemasTopic)
	p.target.must(err)
	mirror()

	if again, err := ours.CreateSchema(ctx, "first", fixedOf(1)); err != nil || again.ID != first.ID {
		p.t.Errorf("a serializer that registers its schema gets %+v, %v", again, err)
	}
	wantAnswer(p.t, call(p.t, http.MethodPost, url+"/subjects/second/versions", `{"schema":"\"int\""}`, "Content-Type", "application/json"),
		"422", "42205", "read-only", "is a mirror of old")
	second, err := old.CreateSchema(ctx, "second", fixedOf(2))
	p.source.must(err)
	testkit.Await(p.t, "the second schema", func(ctx context.Context) error {
		_, err := ours.SchemaByID(ctx, second.ID)
		return err
	})
	p.target.setState(wire.SchemasTopic, "")
	if third, err := ours.CreateSchema(ctx, "third", fixedOf(3)); err != nil || third.ID != second.ID+1 {
		p.t.Errorf("after the promotion: %+v, %v", third, err)
	}
}

// limitsTheRate lets the first response use up the rate of several days.
func limitsTheRate(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, nil)
	p.source.write(topic, 3, 1, strings.Repeat("v", 200_000))
	p.target.setForBrokers(mirroring.RateSetting, "1")
	p.writeClientFile("slow", "bootstrap.servers="+p.source.clientAddr(0))
	p.mirror(topic, id, mirroring.Following, mirroring.SourceSetting, "slow")
	p.target.awaitReport(topic, "a first batch", func(r mirroring.Report) bool { return r.HighWatermark > 0 })
	fetched, err := testkit.Metric(p.t.Context(), p.target.adminOf(0), `tidemark_mirror_fetched_bytes_total{source="slow"}`)
	bytes, _ := strconv.ParseFloat(fetched, 64)
	if r := p.target.awaitLink(topic, mirroring.LinkUp); r.End != 1 || bytes > 300_000 {
		p.t.Errorf("%+v, after %s bytes: %v", r, fetched, err)
	}
	p.target.setForBrokers(mirroring.RateSetting, "0")
	p.target.awaitCopy(topic, 3)
}
