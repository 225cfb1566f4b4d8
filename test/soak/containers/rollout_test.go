package containers

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestTroubleWithReplicationAndARolloutByHand(t *testing.T) {
	r := newRelease(t, "{security: {secret: tidemark-keys}, schemaRegistryListener: ':8081'}")
	admin := r.makeKeys(3)
	r.upgrade(3)
	r.load = startLoad(t, 3, admin...)
	r.readWhileNoPodIsInSync(admin)
	r.rollByHand()
	r.load.check()
}

// readWhileNoPodIsInSync keeps all followers from fetching. A new consumer must find the pods, and none may be evicted.
func (r *release) readWhileNoPodIsInSync(admin []kgo.Opt) {
	r.t.Log("no pod is in sync")
	producer := testkit.NewClient(r.t, append(admin, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(),
		kgo.DefaultProduceTopic("spread"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))...)
	defer producer.Close()
	_, err := kadm.NewClient(producer).CreateTopic(r.t.Context(), 3, 3, map[string]*string{"min.insync.replicas": new("1")}, "spread")
	must(r.t, err)
	write := func() {
		for partition := range int32(3) {
			must(r.t, producer.ProduceSync(r.t.Context(), &kgo.Record{Partition: partition}).FirstErr())
		}
	}
	write()
	r.whileNotFetching([]int{1, 2, 3}, func() {
		write()
		testkit.Until(r.t, "node 1 to fall behind", func() bool {
			out, _ := run(onMachine("curl", "-s", "--max-time", "30", "http://"+r.host(1)+":9644/readyz?in-sync"))
			return strings.Contains(out, "not ready")
		})
		r.awaitField("statefulset/tidemark", "{.status.readyReplicas}", "1")
		r.awaitField("pdb/tidemark", "{.status.disruptionsAllowed}", "0")
		time.Sleep(6 * time.Second) // three probes, for the mistake
		r.awaitField("pod/"+pod(1), readiness, "True")
		consumer := testkit.NewClient(r.t, append(admin, kgo.ConsumeTopics("spread"))...)
		defer consumer.Close()
		testkit.Await(r.t, "a record", func(ctx context.Context) error { return someRecord(ctx, consumer) })
	})
	r.awaitReady(3)
}

// rollByHand follows values.yaml. The rollout must stop no pod while another is down.
func (r *release) rollByHand() {
	r.t.Log("OnDelete, and cluster roll")
	roll := func(flags ...string) error {
		args := []string{
			testkit.Binary(r.t), "cluster", "roll", "--exec", "kubectl -n " + r.namespace + " delete pod tidemark-{id}",
			"-b", net.JoinHostPort(r.service(), "9092"), "--command-config", r.adminProperties, "--timeout", "1m",
		}
		_, err := run(onMachine(append(args, flags...)...))
		return err
	}
	before := r.uids(1, 2)
	must(r.t, r.tryUpgrade("updateStrategy: OnDelete", "settings: {log.retention.hours: 24}"))
	r.whileEvicted(3, func() { r.wantRefusal(roll("--nodes", "1", "--wait", "5s"), "node 1 may not stop") })
	r.awaitField("statefulset/tidemark", "{.status.readyReplicas} ready, {.status.updatedReplicas} new", "3 ready, 1 new")
	if r.uids(1, 2) != before {
		r.t.Fatal("a pod has been replaced before its turn")
	}
	must(r.t, roll())
	r.awaitField("statefulset/tidemark", "{.status.readyReplicas} ready, {.status.updatedReplicas} new", "3 ready, 3 new")
}
