package admin

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/trafficreport"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// planBucketPath switches a topic that gets 1 MiB/s in some batches per second. With 0, the broker has no counters.
// An idle one has got that for one second, before the sample.
func planBucketPath(t *testing.T, batches int64, isIdle bool) *Plan {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	fake.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders",
			Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: "replication.path", Value: new("direct"), Source: kmsg.ConfigSourceDefaultConfig}},
		}}
		return resp, nil, true
	})
	var seconds atomic.Int64
	fake.ControlKey(int16(kmsg.DescribeLogDirs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeLogDirsResponse)
		if topic, _ := apis.FindTag(&req.(*kmsg.DescribeLogDirsRequest).UnknownTags, trafficreport.Tag); string(topic) == "orders" && batches > 0 {
			n := seconds.Add(1)
			report := trafficreport.Report{ClockMs: n * 1000, Partitions: []trafficreport.Partition{{ProducedBytes: n << 20, Batches: n * batches}}}
			if isIdle {
				report.Partitions[0] = trafficreport.Partition{ProducedBytes: 1 << 20, Batches: batches}
			}
			resp.UnknownTags.Set(trafficreport.Tag, report.Encode())
		}
		return resp, nil, true
	})
	cl, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	of, change := cluster.OfTopic("orders"), cluster.Change{Set: map[string]string{"replication.path": "bucket"}}
	if !MayHarm(of, change) {
		t.Error("config set would not plan this change")
	}
	p, err := WeighSettings(t.Context(), cluster.New(cl, time.Minute), time.Minute, of, change)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestASwitchToTheBucketWarnsOfSmallBatches(t *testing.T) {
	t.Parallel()
	p := planBucketPath(t, 64, false)
	for _, want := range []string{"orders/0", "1.0 MiB/s", "16 KiB", "229 KiB/s", "batch.size=", "linger.ms="} {
		if p.Harmless || !strings.Contains(strings.Join(p.Warnings, " "), want) {
			t.Errorf("no warning with %q: %+v", want, p)
		}
	}
}

func TestASwitchOfAnIdleTopicGoesByItsEarlierBatches(t *testing.T) {
	t.Parallel()
	if p := planBucketPath(t, 64, true); p.Harmless || !strings.Contains(strings.Join(p.Warnings, " "), "averaged 16 KiB") {
		t.Errorf("with small batches: %+v", p)
	}
	if p := planBucketPath(t, 2, true); !p.Harmless {
		t.Errorf("with large batches: %+v", p)
	}
}

func TestASwitchToTheBucketWithLargeBatchesJustRuns(t *testing.T) {
	t.Parallel()
	if p := planBucketPath(t, 10, false); !p.Harmless || len(p.Gaps) > 0 || len(p.Cautions) != 1 {
		t.Errorf("%+v", p)
	}
}

func TestASwitchToTheBucketSaysThatItCouldNotMeasure(t *testing.T) {
	t.Parallel()
	p := planBucketPath(t, 0, false)
	if _, counted := p.Numbers["throttled_partitions"]; counted || len(p.Gaps) == 0 || len(p.Doubts) == 0 {
		t.Errorf("%+v", p)
	}
}
