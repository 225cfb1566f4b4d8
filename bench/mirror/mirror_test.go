package mirror

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/internal/cli/app/contexts"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

const (
	topic       = "history"
	partitions  = 8
	recordBytes = 1 << 10
	records     = 2 << 20
	batchBytes  = 64 << 10
	// mirrorMakerTime bounds how long MirrorMaker is watched.
	mirrorMakerTime = time.Minute
	// fullJVM leaves the optimizing compiler on, which tests turn off.
	fullJVM = "-Xmx1g -XX:+UseG1GC"
)

// clusters are the source, and a Tidemark of a controller, the broker that copies, and one that follows later.
type clusters struct {
	b          *testing.B
	old, fresh *testkit.Cluster
	dir        string // has the client file of the source, for brokers and commands
}

// BenchmarkFirstCopy does one round, whatever -benchtime says.
func BenchmarkFirstCopy(b *testing.B) {
	testkit.NeedJava(b)
	c := clusters{b: b, dir: b.TempDir()}
	single := []string{"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1", "default.replication.factor=1"}
	c.old = testkit.Start(b, rig.Spec{System: rig.Kafka, JVM: fullJVM, Settings: single})
	c.must(os.WriteFile(filepath.Join(c.dir, "old.properties"), []byte("bootstrap.servers="+c.old.Bootstrap()), 0o600))
	c.fresh = testkit.Start(b, rig.Spec{
		Nodes:    rig.WithRoles(rig.Controller, rig.Broker, rig.Broker),
		Settings: append(single, "min.insync.replicas=1", "mirror.sources.dir="+c.dir),
	})
	c.fresh.Nodes[2].Stop()
	c.writeHistory()

	mirrorRate, mirrorMiB := c.mirror()
	followerMiB := c.follow()
	_, err := c.admin().DeleteTopic(b.Context(), topic)
	c.must(err)
	mirrorMakerRate := c.mirrorMaker()

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(mirrorRate, "mirror-MiB/s")
	b.ReportMetric(mirrorMakerRate, "mirrormaker-MiB/s")
	b.ReportMetric(mirrorRate/mirrorMakerRate, "mirror/mirrormaker")
	b.ReportMetric(mirrorMiB, "mirror-MiB")
	b.ReportMetric(followerMiB, "follower-MiB")
	b.ReportMetric(mirrorMiB/followerMiB, "mirror/follower")
}

func (c *clusters) must(errs ...error) {
	c.b.Helper()
	if err := errors.Join(errs...); err != nil {
		c.b.Fatal(err)
	}
}

// admin returns a client that knows only the broker which always runs.
func (c *clusters) admin() *kadm.Client {
	return kadm.NewClient(testkit.ClientOf(c.b, c.fresh.Nodes[1].Bootstrap()))
}

func (c *clusters) writeHistory() {
	c.old.CreateTopic(topic, partitions)
	cl := c.old.Client(testkit.Superuser, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(batchBytes),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	noise := make([]byte, 1<<20+recordBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // it never fails
	promise := kgo.AbortingFirstErrPromise(cl)
	for i := range records {
		at := i * 1021 % (1 << 20)
		cl.Produce(c.b.Context(), &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: noise[at : at+recordBytes]}, promise.Promise())
	}
	c.must(promise.Err())
	unix.Sync() // so that neither copy pays for writing the source's files
}

// copied returns how many records the topic has in Tidemark.
func copied(ctx context.Context, adm *kadm.Client) (n int64) {
	ends, _ := adm.ListEndOffsets(ctx, topic) // it may not exist yet
	ends.Each(func(o kadm.ListedOffset) {
		if o.Err == nil {
			n += o.Offset
		}
	})
	return n
}

// watch waits until done is true, and returns the peak of a node's memory meanwhile, without mapped files.
func (c *clusters) watch(node *testkit.Server, done func() bool) (peakMiB float64) {
	for began := time.Now(); !done(); time.Sleep(50 * time.Millisecond) {
		now, err := peer.StatusMiB(node.Pid(), "RssAnon")
		c.must(err)
		peakMiB = max(peakMiB, now)
		if time.Since(began) > 2*mirrorMakerTime {
			c.b.Fatal("the records do not arrive")
		}
	}
	return peakMiB
}

func rate(copied int64, took time.Duration) float64 {
	return float64(copied) * recordBytes / (1 << 20) / took.Seconds()
}

func (c *clusters) start(words ...string) *rig.Process {
	p := &rig.Process{}
	c.must(p.Exec(words...))
	c.b.Cleanup(func() {
		p.Kill()
		if c.b.Failed() {
			c.b.Log(p.Tail(30))
		}
	})
	return p
}

func (c *clusters) mirror() (mibPerSecond, peakMiB float64) {
	adm := c.admin()
	broker := c.fresh.Nodes[1]
	began := time.Now()
	run := c.start("env", contexts.EnvDir+"="+c.dir, testkit.Binary(c.b), "-b", broker.Bootstrap(), "mirror", "run", "old", "--topics", topic)
	defer run.Kill()
	peakMiB = c.watch(broker, func() bool { return copied(c.b.Context(), adm) == records })
	return rate(records, time.Since(began)), peakMiB
}

// follow gives the second broker a replica of each partition, and stops it again.
func (c *clusters) follow() (peakMiB float64) {
	adm := c.admin()
	follower := c.fresh.Nodes[2]
	follower.Start()
	defer follower.Stop()
	var moves kadm.AlterPartitionAssignmentsReq
	for p := range int32(partitions) {
		moves.Assign(topic, p, []int32{2, 3})
	}
	moved, err := adm.AlterPartitionAssignments(c.b.Context(), moves)
	c.must(err, moved.Error())
	return c.watch(follower, func() bool {
		left, err := adm.ListPartitionReassignments(c.b.Context(), kadm.TopicsSet{topic: allPartitions()})
		return err == nil && len(left[topic]) == 0
	})
}

func allPartitions() map[int32]struct{} {
	all := map[int32]struct{}{}
	for p := range int32(partitions) {
		all[p] = struct{}{}
	}
	return all
}

func (c *clusters) mirrorMaker() (mibPerSecond float64) {
	adm := c.admin()
	testkit.Until(c.b, "the end of the mirror", func() bool { return copied(c.b.Context(), adm) == 0 })
	settings := strings.Fields(fmt.Sprintf(`clusters=old,new old.bootstrap.servers=%s new.bootstrap.servers=%s
		old->new.enabled=true old->new.topics=%s tasks.max=%d
		replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
		new.producer.batch.size=524288 new.producer.linger.ms=5 new.producer.send.buffer.bytes=1048576
		old.consumer.max.poll.records=5000 old.consumer.receive.buffer.bytes=1048576
		emit.heartbeats.enabled=false emit.checkpoints.enabled=false sync.topic.acls.enabled=false
		offset-syncs.topic.location=target offset.lag.max=100000 offset.storage.partitions=1 status.storage.partitions=1
		replication.factor=1 offset-syncs.topic.replication.factor=1 checkpoints.topic.replication.factor=1
		heartbeats.topic.replication.factor=1 offset.storage.replication.factor=1 status.storage.replication.factor=1
		config.storage.replication.factor=1`, c.old.Bootstrap(), c.fresh.Nodes[1].Bootstrap(), topic, runtime.NumCPU()))
	p := c.start("env", "KAFKA_TOOL_OPTS="+fullJVM, "bash", testkit.PeerScript(), "run", "connect-mirror-maker",
		testkit.WriteProperties(c.b, settings...))
	defer p.Kill()
	var first, last int64
	c.watch(c.fresh.Nodes[1], func() bool {
		first = copied(c.b.Context(), adm)
		return first > 0
	})
	began := time.Now()
	c.watch(c.fresh.Nodes[1], func() bool {
		last = copied(c.b.Context(), adm)
		return last >= records || time.Since(began) > mirrorMakerTime
	})
	return rate(last-first, time.Since(began))
}
