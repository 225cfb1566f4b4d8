package cluster

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func TestSaysWhyPartitionsHaveNoLeaderAndWhatToType(t *testing.T) {
	waiting := func(n int32, elr []int32, replicas ...int32) cluster.Partition {
		return cluster.Partition{ID: n, Leader: -1, Replicas: replicas, ELR: elr}
	}
	var out strings.Builder
	showLeaderless(&app.App{Out: &out}, &description{
		Brokers: []cluster.Broker{{ID: 1}, {ID: 2}},
		Partitions: summarize([]cluster.Topic{{Name: "t", Partitions: []cluster.Partition{
			waiting(0, nil, 1, 2), waiting(1, nil, 2, 1), waiting(2, []int32{3}, 1, 3, 4), waiting(3, nil, 1, 4, 3), waiting(4, nil, 3), waiting(5, nil, 1),
			{ID: 6, Leader: 1, Replicas: []int32{1, 3}, ISR: []int32{1}},
		}}}, nil, nil),
	})
	const elect = `, "tidemark cluster accept-loss --topic t" shows what is lost, and asks` + "\n"
	want := "no leader for t/0 and 1 more: all brokers are up, but no usable replica is known to have all records; their logs say why. If no disk can be repaired" + elect +
		"no leader for t/2: start broker 3, where all committed records are. If that cannot be done" + elect +
		"no leader for t/3: no replica that is up is known to have all records; start the brokers 3,4. If that cannot be done or does not help" + elect +
		"no leader for t/4: all replicas are down; start broker 3\n" +
		"no leader for t/5: the only replica is offline; see the log of broker 1\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
