package cluster

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func TestShowsWhatIsMissing(t *testing.T) {
	partition := func(n, leader int32, elr []int32, isr ...int32) cluster.Partition {
		return cluster.Partition{ID: n, Leader: leader, Replicas: []int32{1, 2, 3}, ISR: isr, ELR: elr}
	}
	var out strings.Builder
	show(&app.App{Out: &out}, description{
		Brokers: []cluster.Broker{{ID: 1, Host: "a", Port: 1}}, Fenced: []cluster.Broker{{ID: 2, Host: "b", Port: 1}},
		Quorum: &cluster.Quorum{
			Leader: 1, HighWatermark: 10, Voters: []int32{1, 9},
			Replicas: []cluster.QuorumReplica{{ID: 1, LogEnd: 11}, {ID: 9, LogEnd: -1, Address: "c:2"}, {ID: 2, LogEnd: 4}},
		},
		Partitions: summarize([]cluster.Topic{{Name: "t", Partitions: []cluster.Partition{
			partition(0, 1, nil, 1, 2, 3), partition(1, 1, nil, 1, 3), partition(2, 1, []int32{2}, 1), partition(3, -1, []int32{2, 3}),
			partition(4, 1, nil, 1, 2),
		}}}, map[string]int{"t": 2}, []cluster.Move{{Topic: "t", Partition: 4, Adding: []int32{3}}}),
	})
	const want = `
NODE ADDRESS RACK ROLES METADATA-LAG
1 a:1 - broker, active controller 0
2 b:1 - fenced broker 6
9 c:2 - controller that does not follow -
1 topic with 5 partitions, internal ones included: under-replicated 3, below min ISR 1, without a leader 1
PARTITION LEADER ISR BEHIND ELR STATE
t/3 - - 1,2,3 2,3 no leader
t/2 1 1 2,3 2 below min ISR
t/1 1 1,3 2 - serves`
	words := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	if !strings.HasSuffix(words(out.String()), words(want)) {
		t.Errorf("got\n%swant%s", &out, want)
	}
}

func TestTheTopicsOfUsersComeBeforeInternalOnes(t *testing.T) {
	behind := []cluster.Partition{{Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}}}
	topics := []cluster.Topic{{Name: "__consumer_offsets", Internal: true, Partitions: behind}, {Name: "orders", Partitions: behind}}
	if got := summarize(topics, nil, nil).Lacking; len(got) != 2 || got[0].Topic != "orders" {
		t.Errorf("%+v", got)
	}
}
