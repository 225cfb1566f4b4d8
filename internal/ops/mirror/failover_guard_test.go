package mirror

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestAFailoverLeavesAStartingMirrorAloneWhileAReplicaIsOutOfSync(t *testing.T) {
	topic := Topic{Name: "orders", Mirror: mirroring.Settings{State: mirroring.Starting}, Partitions: []Partition{{}, {OutOfSync: true}}}
	run := failing{Failover: Failover{Here: fakePair(t).Here, Timeout: time.Minute}}
	if err := run.advance(t.Context(), topic); !errors.Is(err, errStartedApart) {
		t.Errorf("the failover goes on: %v", err)
	}
	topic.Mirror.State = mirroring.Following
	if mayHaveStartedApart(topic) {
		t.Error("a mirror that has caught up once must fail over with a broker down")
	}
}

// reassigning returns a cluster in which orders/0 has one replica, and a reassignment is adding a second.
func reassigning(t *testing.T) *cluster.Reader {
	t.Helper()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	cl := testkit.NewClient(t, kgo.SeedBrokers(fake.ListenAddrs()...))
	layout, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	layout.Topics[0].Partitions[0].Replicas = []int32{0, 1}
	fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		switch resp := req.ResponseKind().(type) {
		case *kmsg.MetadataResponse:
			*resp = *layout
			resp.Version = req.GetVersion()
			return resp, nil, true
		case *kmsg.ListPartitionReassignmentsResponse:
			move := kmsg.ListPartitionReassignmentsResponseTopicPartition{Replicas: []int32{0, 1}, AddingReplicas: []int32{1}}
			resp.Topics = append(resp.Topics, kmsg.ListPartitionReassignmentsResponseTopic{Topic: "orders"})
			resp.Topics[0].Partitions = append(resp.Topics[0].Partitions, move)
			return resp, nil, true
		}
		return nil, nil, false
	})
	return cluster.New(cl, time.Minute)
}

func TestAReplicaThatIsBeingAddedIsNeitherMissingNorCounted(t *testing.T) {
	here := reassigning(t)
	topic := Topic{Name: "orders", Mirror: mirroring.Settings{State: mirroring.Starting}, Partitions: []Partition{{OutOfSync: true}}}
	run := failing{Failover: Failover{Here: here, Timeout: time.Minute}}
	if err := run.advance(t.Context(), topic); !errors.Is(err, errReassigning) {
		t.Errorf("the failover says: %v", err)
	}
	if replicas, gaps := readReplicas(t.Context(), here, []string{"orders"}); replicas["orders"].Factor != 1 {
		t.Errorf("the topic has %v, with the gaps %v", replicas, gaps)
	}
}
