package traffic

import (
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/trafficreport"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// threeZones spreads the MiB/s of some topics over three brokers, which replicate them directly.
func threeZones(topics map[string]float64) (brokers []Broker) {
	for _, rack := range []string{"a", "b", "c"} {
		b := Broker{Rack: rack, Topics: map[string]Flows{}}
		for topic, rate := range topics {
			b.Topics[topic] = Flows{Producers: Flow{Unknown: rate * mib / 3}, Replication: Flow{CrossZone: 2 * rate * mib / 3}}
		}
		brokers = append(brokers, b)
	}
	return brokers
}

func TestOnlyTopicsThatWouldCostLessAreSuggestedForTheBucket(t *testing.T) {
	for name, tc := range map[string]struct {
		topics map[string]float64
		want   []string
		saving string
	}{
		"the guide's bill":     {map[string]float64{"orders": 20, "tiny": 0.01, types.ConsumerOffsetsTopic: 5}, []string{"orders"}, "$1,845"},
		"only together":        {map[string]float64{"a": 1.5, "b": 1.4}, []string{"a", "b"}, "$113"},
		"requests cost more":   {topics: map[string]float64{"a": 1.6}},
		"packs would be small": {topics: map[string]float64{"a": 1}},
	} {
		got := Price(coverage.Of(threeZones(tc.topics)), ListPrices()).Payoff
		if (got == nil) != (tc.want == nil) || got != nil && (!slices.Equal(got.Topics, tc.want) || Dollars(got.Saving) != tc.saving) {
			t.Errorf("%s: %+v", name, got)
		}
	}
	if got := Price(coverage.Of(threeZones(map[string]float64{"orders": 20}), coverage.Gap{}), ListPrices()).Payoff; got != nil {
		t.Errorf("from a partial reading: %+v", got)
	}
}

func TestTheBucketsRequestsArePartOfTheTotal(t *testing.T) {
	first, second := countersAt(0), countersAt(10)
	for i := range second {
		second[i].PackPuts, second[i].PackGets = 40, 80
		orders := &second[i].Topics[0]
		orders.UsesBucket = true
		orders.ViaBucketBytes, orders.Replicated, orders.Consumed = orders.Replicated.CrossZone, trafficreport.Flow{}, trafficreport.Flow{}
	}
	r, _ := reportOf(first, second)
	if r.Bucket.Cost.String() != "$180" || r.Total.Cost.String() != "$180 to $788" || r.Total.ViaBucket != 24*mib || r.Payoff != nil {
		t.Errorf("bucket %v, total %v, %+v", r.Bucket.Cost, r.Total.Cost, r)
	}
}

func TestATopicThatSkipsItsBucketIsNamedWithTheCause(t *testing.T) {
	for hasFailed, cause := range map[bool]string{false: "less than 128 KiB", true: "has failed recently"} {
		first, second := countersAt(0), countersAt(10)
		for i := range second {
			second[i].Topics[0].UsesBucket, second[i].PackFault = true, hasFailed
		}
		r, _ := reportOf(first, second)
		notes := strings.Join(r.Notes(), " ")
		if r.Payoff != nil || !strings.Contains(notes, "despite replication.path=bucket: orders.") || !strings.Contains(notes, cause) {
			t.Errorf("the notes are %s", notes)
		}
	}
}

func TestOnlyBusyPartitionsWithSmallBatchesWouldBeThrottled(t *testing.T) {
	first, second := countersAt(0), countersAt(10)
	first[0].Partitions = []trafficreport.Partition{{Partition: 1, ProducedBytes: 500 * mib, Batches: 500}}
	second[0].Partitions = []trafficreport.Partition{
		{Partition: 0, ProducedBytes: 10 * mib, Batches: 640},
		{Partition: 1, ProducedBytes: 520 * mib, Batches: 500 + 1280},
		{Partition: 2, ProducedBytes: 50 * mib, Batches: 100}, // large batches
		{Partition: 3, ProducedBytes: mib, Batches: 10_000},   // tiny batches, which would fill up
	}
	brokers, _ := coverage.Seen(Between(coverage.Of(first), coverage.Of(second)))
	count, worst, w := Throttled(brokers)
	if count != 2 || worst != 1 || w.BatchBytes() != 16<<10 || Rate(w.BucketLimit()) != "229 KiB/s" {
		t.Errorf("%d partitions, the worst is %d with %+v", count, worst, w)
	}
}
