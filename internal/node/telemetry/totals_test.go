package telemetry

import "testing"

func TestABrokerCountsPartitionsAsKafkaDoes(t *testing.T) {
	three, four := []int32{1, 2, 3}, []int32{1, 2, 3, 4}
	for name, c := range map[string]struct {
		partition PartitionSample
		want      brokerTotals
	}{
		"on other brokers":          {PartitionSample{Replicas: three, InSync: 1}, brokerTotals{}},
		"a follower is missing":     {PartitionSample{IsReplica: true, Leads: true, Replicas: three, InSync: 2, AtMinISR: true}, brokerTotals{replicas: 1, leaders: 1, underReplicated: 1, atMinISR: 1}},
		"only the leader counts it": {PartitionSample{IsReplica: true, Replicas: three, InSync: 2}, brokerTotals{replicas: 1}},
		"both followers are missing": {
			PartitionSample{IsReplica: true, Leads: true, Replicas: three, InSync: 1, UnderMinISR: true},
			brokerTotals{replicas: 1, leaders: 1, underReplicated: 1, underMinISR: 1},
		},
		"a single replica": {PartitionSample{IsReplica: true, Leads: true, Replicas: three[:1], InSync: 1}, brokerTotals{replicas: 1, leaders: 1, atMinISR: 1}},
		"a move is no fault": {
			PartitionSample{IsReplica: true, Leads: true, Replicas: four, Adding: 1, Reassigning: true, InSync: 3},
			brokerTotals{replicas: 1, leaders: 1, reassigning: 1},
		},
		"a move hides no fault": {
			PartitionSample{IsReplica: true, Leads: true, Replicas: four, Adding: 1, Reassigning: true, InSync: 2},
			brokerTotals{replicas: 1, leaders: 1, reassigning: 1, underReplicated: 1},
		},
	} {
		var got brokerTotals
		got.add(c.partition)
		if got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestAReplicaThatIsBeingAddedDoesNotMakeItsPartitionUnderReplicated(t *testing.T) {
	for inSync, want := range map[int]float64{2: 0, 1: 1} {
		got := -1.0
		emitPartition(PartitionSample{Replicas: []int32{1, 2, 3}, Adding: 1, InSync: inSync}, func(m *metric, value float64, _ ...string) {
			if m == underReplicated {
				got = value
			}
		})
		if got != want {
			t.Errorf("with %d replicas in sync, the series is %v", inSync, got)
		}
	}
}
