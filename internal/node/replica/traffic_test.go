package replica

import (
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/extension/trafficreport"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// trafficRig leads one partition in rack a. It has three batches of 1,000 bytes, which broker 2 in rack b does not hold up.
func trafficRig(t testing.TB) *leaderRig {
	r := newLeaderRig(t, func(*rig) {})
	r.apply(sharedPartition(0, self, false, false))
	r.write(3)
	return r
}

func (r *leaderRig) fetchAndCount(in *FetchInput) {
	results := r.fetchAll(in)
	r.m.CountFetched(in, results)
	release(results)
}

func consumerIn(rack, id string) *FetchInput {
	in := consumerFetch(0, fetchPart(first, 0))
	in.RackID, in.Client = rack, Client{ID: id, Host: "10.0.0.1"}
	return in
}

func TestTrafficIsCountedByTheZoneOfItsReceiver(t *testing.T) {
	r := trafficRig(t)
	for _, rack := range []string{"a", "b", "b", "", "nowhere"} {
		r.fetchAndCount(consumerIn(rack, "app"))
	}
	tool := consumerIn("", "tool")
	tool.Client.Unlisted = true
	r.fetchAndCount(tool)
	r.m.CountShared(first, 5)
	r.fetchAndCount(followerFetch(0, fetchPart(first, 1)))
	p := r.m.table.Load().get("t", 0)
	r.apply(brokerIn(3, "a"), brokerIn(4, ""))
	p.countDirect(3, 30)
	p.countDirect(4, 40)
	p.countViaBucket(70)
	r.apply(brokerIn(5, "c"))
	r.fetchAndCount(consumerIn("c", "app"))

	got := r.m.Traffic("t")
	want := []trafficreport.Topic{{
		Name: "t", Generation: got.Topics[0].Generation, ProducedBytes: 3000, ViaBucketBytes: 70,
		Replicated: trafficreport.Flow{SameZone: 30, CrossZone: 2000, Unknown: 40},
		Consumed:   trafficreport.Flow{SameZone: 3000, CrossZone: 9000, Unknown: 9005},
	}}
	if diff := cmp.Diff(want, got.Topics); diff != "" {
		t.Error(diff)
	}
	named := map[string]trafficreport.Flow{}
	for _, c := range got.Consumers {
		named[c.ClientID+"@"+c.Rack] = c.Consumed
	}
	wantNamed := map[string]trafficreport.Flow{
		"app@b": {CrossZone: 6000}, "app@c": {CrossZone: 3000}, "app@": {Unknown: 3000}, "app@nowhere": {Unknown: 3000},
	}
	if diff := cmp.Diff(wantNamed, named); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]trafficreport.Partition{{ProducedBytes: 3000, Batches: 3}}, got.Partitions); diff != "" {
		t.Error(diff)
	}
	if got.Rack != "a" {
		t.Errorf("got %+v", got)
	}
}

func TestABrokerWithoutARackAttributesNoTraffic(t *testing.T) {
	r := trafficRig(t)
	r.apply(brokerIn(self, ""))
	r.fetchAndCount(consumerIn("b", "app"))
	r.fetchAndCount(followerFetch(0, fetchPart(first, 0)))
	unknown := trafficreport.Flow{Unknown: 3000}
	if got := r.m.Traffic("").Topics[0]; got.Consumed != unknown || got.Replicated != unknown {
		t.Errorf("got %+v", got)
	}
}

func TestATopicsTrafficGetsANewGenerationWithItsReplicas(t *testing.T) {
	r := trafficRig(t)
	before := r.m.Traffic("").Topics[0].Generation
	if again := r.m.Traffic("").Topics[0].Generation; again != before {
		t.Errorf("%d became %d", before, again)
	}
	r.apply(sharedPartition(1, self, false, false))
	if r.m.Traffic("").Topics[0].Generation == before {
		t.Error("it has not changed")
	}
}

func TestOnlyIdleConsumersAreEvictedFromTheTrafficTable(t *testing.T) {
	var table brokerTraffic
	count := func(id string, nowMs int64) (listed bool) {
		in := consumerIn("b", id)
		in.nowMs = nowMs
		table.countConsumer(in, "t", otherZone, 1)
		return table.consumers[trafficreport.ConsumerID{Topic: "t", ClientID: truncateName(id), Host: "10.0.0.1", Rack: "b"}] != nil
	}
	for i := range trafficreport.MaxConsumers {
		count(strconv.Itoa(i), 0)
	}
	count("0", consumerIdleMs/2)
	if count("late", consumerIdleMs/2) {
		t.Error("the table has outgrown its limit")
	}
	if !count(strings.Repeat("x", 30_000), consumerIdleMs) || len(table.consumers) != 2 {
		t.Errorf("%d consumers are left, want the active and the new one", len(table.consumers))
	}
}

func TestCountingAFetchAllocatesNothing(t *testing.T) {
	r := trafficRig(t)
	in := consumerIn("b", "app")
	results := r.fetchAll(in)
	defer release(results)
	if n := testing.AllocsPerRun(100, func() { r.m.CountFetched(in, results) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkCountFetched(b *testing.B) {
	r := trafficRig(b)
	in := consumerIn("b", "app")
	results := r.fetchAll(in)
	defer release(results)
	for b.Loop() {
		r.m.CountFetched(in, results)
	}
}

// Every broker follows that topic, and cannot be given a client.rack.
func TestReadersOfTheLossesTopicAreNotNamed(t *testing.T) {
	r := trafficRig(t)
	r.topic(types.LossesTopic, topicID(2), 1, 0)
	results := []FetchResult{{TP: tpID(types.LossesTopic, topicID(2), 0)}}
	results[0].Records.AppendBytes([]byte("batch"))
	defer release(results)
	r.m.CountFetched(consumerIn("", "broker-2-txn"), results)
	if got := r.m.Traffic(""); len(got.Consumers) > 0 || len(got.Topics) != 2 {
		t.Errorf("the report names %+v, and counts %+v", got.Consumers, got.Topics)
	}
}
