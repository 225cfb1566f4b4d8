package admin

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// lag lets broker 0, which is asked first, give an old answer to requests with a key until the result is called.
func lag(fake *kfake.Cluster, key kmsg.Key, old func(kmsg.Request) kmsg.Response) (catchUp func()) {
	var caughtUp atomic.Bool
	fake.ControlKey(key.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		if fake.CurrentNode() != 0 || caughtUp.Load() {
			return nil, nil, false
		}
		return old(req), nil, true
	})
	return func() { caughtUp.Store(true) }
}

// carryOut applies a plan that must be needed.
func carryOut(t *testing.T, p *Plan, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	if p.Needless != "" {
		t.Fatalf("the plan is needless: %s", p.Needless)
	}
	if err := p.Apply(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestABrokerThatIsBehindDoesNotKeepAQuotaFromBeingSet(t *testing.T) {
	const producers, consumers = "producer_byte_rate", "consumer_byte_rate"
	for name, set := range map[string]map[string]float64{
		"it has all limits": {producers: 1000},
		"it has one of two": {producers: 1000, consumers: 4000},
	} {
		t.Run(name, func(t *testing.T) {
			fake, cl := startFake(t, kfake.NumBrokers(2))
			r := cluster.New(cl, 0)
			catchUp := lag(fake, kmsg.DescribeClientQuotas, func(req kmsg.Request) kmsg.Response {
				resp := req.ResponseKind().(*kmsg.DescribeClientQuotasResponse)
				resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{{
					Entity: []kmsg.DescribeClientQuotasResponseEntryEntity{{Type: "client-id", Name: new("app")}},
					Values: []kmsg.DescribeClientQuotasResponseEntryValue{{Key: producers, Value: 1000}},
				}}
				return resp
			})
			app := NewEntity("", "app", "")
			p, err := PlanQuota(t.Context(), r, app, set, nil)
			carryOut(t, p, err)
			catchUp()
			if p, err := PlanQuota(t.Context(), r, app, set, nil); err != nil || p.Needless == "" {
				t.Errorf("the second plan is %+v, %v", p, err)
			}
		})
	}
}

func TestABrokerThatIsBehindDoesNotKeepASettingFromBeingChanged(t *testing.T) {
	const name, value = "retention.ms", "604800001"
	fake, cl := startFake(t, kfake.NumBrokers(2), kfake.SeedTopics(1, "orders"))
	r := cluster.New(cl, 0)
	catchUp := lag(fake, kmsg.DescribeConfigs, func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders",
			Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: name, Value: new(value), Source: kmsg.ConfigSourceDynamicTopicConfig}},
		}}
		return resp
	})
	change := cluster.Change{Set: map[string]string{name: value}}
	p, err := PlanSettings(t.Context(), r, time.Minute, cluster.OfTopic("orders"), change)
	carryOut(t, p, err)
	catchUp()
	if p, err := PlanSettings(t.Context(), r, time.Minute, cluster.OfTopic("orders"), change); err != nil || p.Needless == "" {
		t.Errorf("the second plan is %+v, %v", p, err)
	}
}

func TestASettingOfAllBrokersIsChangedUnlessEachOfThemHasIt(t *testing.T) {
	const name, value = "log.retention.ms", "604800001"
	for behind := range int32(2) {
		fake, cl := startFake(t, kfake.NumBrokers(2))
		fake.ControlKey(kmsg.DescribeConfigs.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			fake.KeepControl()
			has := kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: new("1000"), Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig}
			if fake.CurrentNode() == behind {
				has.Value = new(value)
			}
			resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
			resp.Resources = []kmsg.DescribeConfigsResponseResource{{Configs: []kmsg.DescribeConfigsResponseResourceConfig{has}}}
			return resp, nil, true
		})
		p, err := PlanSettings(t.Context(), cluster.New(cl, 0), time.Minute, OfBroker(""), cluster.Change{Set: map[string]string{name: value}})
		if err != nil || p.Needless != "" {
			t.Errorf("broker %d is behind, and the plan is %+v, %v", behind, p, err)
		}
	}
}
