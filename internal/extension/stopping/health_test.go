package stopping

import (
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
)

// reporting returns brokers from 1 on, each of which cannot connect to some others.
func reporting(unreachable ...[]int32) (nodes []Node) {
	for i, ids := range unreachable {
		nodes = append(nodes, Node{ID: int32(i + 1), Broker: true, Health: replicahealth.Report{Known: true, LimitMs: 500, Unreachable: ids}})
	}
	return nodes
}

func TestAnUnhealthyBrokerMayStopAndTheOthersMustWait(t *testing.T) {
	slow := reporting(nil, nil, nil)
	slow[0].Health.Disks = []replicahealth.Disk{{Sync: replicahealth.Delay{TypicalMs: 3000, WorstMs: 3000}}}
	all := []int32{1, 2, 3}
	partitions := slices.Values([]Partition{{Topic: "t", Replicas: all, ISR: all, MinISR: 2}})
	for want, nodes := range map[string][]Node{
		"node 1 is unreachable from broker 3": reporting(nil, []int32{1}, []int32{1}),
		"node 1 has a slow disk":              slow,
		"node 3 is unreachable from broker 1": reporting([]int32{2, 3}, nil, nil),
	} {
		if v := Judge(nodes, partitions, &nodes[0], "me"); !v.Yes(false) {
			t.Errorf("%s, and node 1 may not stop: %v", want, v.Waits)
		}
		if v := Judge(nodes, partitions, &nodes[1], "me"); len(v.Waits) != 1 || !strings.Contains(v.Waits[0], want) {
			t.Errorf("%s, and node 2 waits for %q", want, v.Waits)
		}
		if len(Unhealthy(nodes)) == 0 {
			t.Errorf("%s, and no broker is unhealthy", want)
		}
	}
}

func TestBrokersThatAreEquallySlowMayStop(t *testing.T) {
	nodes := reporting(nil, nil, nil)
	for i := range nodes {
		nodes[i].Health.Disks = []replicahealth.Disk{{Sync: replicahealth.Delay{TypicalMs: 700, WorstMs: 900}}}
	}
	all := []int32{1, 2, 3}
	if v := Judge(nodes, slices.Values([]Partition{{Replicas: all, ISR: all, MinISR: 2}}), &nodes[0], "me"); !v.Yes(false) || len(Unhealthy(nodes)) > 0 {
		t.Errorf("node 1 waits for %q, and %v are unhealthy", v.Waits, Unhealthy(nodes))
	}
}

func TestOnlyAPresentProblemMakesABrokerUnhealthy(t *testing.T) {
	for name, tc := range map[string]struct {
		disk   replicahealth.Disk
		fenced bool
		want   string
	}{
		"a short pause":          {disk: replicahealth.Disk{StuckMs: 3000}},
		"a disk that was slow":   {disk: replicahealth.Disk{Sync: replicahealth.Delay{WorstMs: 3000}}},
		"fenced for a hung disk": {replicahealth.Disk{StuckMs: 9000}, true, "has a hung disk (no write finished for 9 s)"},
	} {
		nodes := reporting(nil, nil, nil)
		nodes[0].Fenced, nodes[0].Health.Disks = tc.fenced, []replicahealth.Disk{tc.disk}
		got := ""
		for _, s := range Unhealthy(nodes) {
			got += s.String()
		}
		if got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
