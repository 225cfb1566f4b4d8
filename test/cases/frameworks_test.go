package cases

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// These programs are too large to run in every test. The cases do what they rely on.

func init() {
	register("Flink", inEachDialect(caseFlink))
	register("KsqlDB", caseKsqlDB)
	register("Debezium", caseDebezium)
	register("SchemaRegistry", caseSchemaRegistry)
}

// Flink keeps producer id and epoch in a checkpoint. After a failure another process
// commits with them, perhaps more than once. Then it aborts the transactions of later
// checkpoints: it tries their ids in turn, until one is new.
func caseFlink(t *testing.T, p *txnProducer) {
	checkpoint := func(n int) *txnProducer { return p.start(fmt.Sprint(p.id, "-", n)) }
	p.write("saved")
	checkpoint(1).write("lost")
	checkpoint(2).write("lost")
	for range 2 {
		restored := *p
		restored.c = testkit.Dial(t, p.c.C.RemoteAddr().String())
		restored.mustEnd(commits)
	}
	for n := 1; n <= 3; n++ {
		wantEqual(t, fmt.Sprint("epoch 0 for checkpoint ", n), checkpoint(n).epoch == 0, n == 3)
	}
	p.wantCommitted("saved")
}

// All servers of ksqlDB share a transactional id as a lock on the command topic. Each
// statement starts a producer, reads the topic to its end, and commits one record.
func caseKsqlDB(t *testing.T, b broker) {
	p := newTxnProducer(t, b, kafka40, unique(t, "service"))
	p.topic = createCheckedTopic(t, b, "cleanup.policy", "delete", "retention.ms", "-1", "unclean.leader.election.enable", "false", "min.insync.replicas", "1")
	for _, statement := range []string{"create", "insert", "drop"} {
		slower := p.start(p.id)
		slower.write("overtaken")
		p = p.start(p.id)
		_, position := p.read(kgo.ReadCommitted())
		wantEqual(t, "position of the command reader", position, endOffset(t, p.c, p.topic))
		p.write(statement)
		wantEqual(t, "commit of the slower server", slower.end(commits), kerrors.ProducerFenced)
		p.mustEnd(commits)
	}
	p.wantCommitted("create insert drop")
}

// Debezium writes its schema history with acks=1, and reads until it has seen the offset
// before the log end. So the broker must add nothing of its own to the log.
func caseDebezium(t *testing.T, b broker) {
	topic := createCheckedTopic(t, b, "cleanup.policy", "delete", "retention.ms", "9223372036854775807", "retention.bytes", "-1")
	c := testkit.Dial(t, b.Bootstrap())
	for i := range int64(3) {
		ddl := fmt.Sprint("create table t", i)
		resp := testkit.Do(c, produceRequest(11, 1, topic, batch(t, plain(), rec{value: ddl})), kmsg.NewPtrProduceResponse())
		wantCode(t, "Produce", resp.Topics[0].Partitions[0].ErrorCode, 0)
		testkit.Until(t, "the log ends behind the record", func() bool { return endOffset(t, c, topic) == i+1 })
		wantEqual(t, "the last record", string(recordAt(t, c, topic, i).Value), ddl)
	}
}

// Schema Registry elects its leader in a group with a protocol of its own. The leader
// writes a record without a value, with no retries, and waits until it has read it.
func caseSchemaRegistry(t *testing.T, b broker) {
	group, identity := unique(t, "g"), `{"host":"registry-1","port":8081}`
	c := committer(t, b, group)
	req := joinRequest(3, group, "", nil)
	req.SessionTimeoutMillis, req.ProtocolType = 300_000, "sr"
	req.Protocols[0].Name, req.Protocols[0].Metadata = "v0", []byte(identity)
	j := testkit.Do(c, req, kmsg.NewPtrJoinGroupResponse())
	wantCode(t, "JoinGroup", j.ErrorCode, 0)
	wantEqual(t, "the candidate", string(j.Members[0].ProtocolMetadata), identity)
	j.ProtocolType = &req.ProtocolType
	wantSync(t, c, c.Send(syncRequest(group, j, nil, map[string][]byte{j.MemberID: []byte(identity)})), identity)

	topic := createCheckedTopic(t, b, "cleanup.policy", "compact")
	builder := record.NewBuilder(plain())
	builder.Append(1, []byte(`{"keytype":"NOOP","magic":0}`), nil)
	noop, err := builder.Build()
	wantEqual(t, "build", err, nil)
	for range 2 {
		written := produce(t, c, 11, topic, noop)
		wantCode(t, "Produce", written.ErrorCode, 0)
		wantEqual(t, "the value is null", recordAt(t, c, topic, written.BaseOffset).Value == nil, true)
	}
}

// createCheckedTopic creates a topic with one partition. The programs refuse to start
// unless its settings come back letter for letter.
func createCheckedTopic(t *testing.T, b broker, configs ...string) string {
	topic, c := unique(t, "t"), testkit.Dial(t, b.Bootstrap())
	createTopic(t, b, topic, 1, configs...)
	for i := 0; i < len(configs); i += 2 {
		wantEqual(t, configs[i], *describeConfigs(t, c, kmsg.ConfigResourceTypeTopic, topic, configs[i:i+1]).Configs[0].Value, configs[i+1])
	}
	return topic
}

func recordAt(t *testing.T, c *testkit.RawConn, topic string, offset int64) *kgo.Record {
	t.Helper()
	answer := fetch(t, c, topic, offset, 0)
	got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset}, &answer, kgo.DefaultDecompressor(), nil)
	if len(got.Records) == 0 || got.Records[0].Offset != offset {
		t.Fatalf("no record at %d: %+v", offset, got)
	}
	return got.Records[0]
}
