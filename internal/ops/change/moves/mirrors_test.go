package moves

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/change/loop"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func TestABalanceKeepsMirrorsOffABrokerWithoutSources(t *testing.T) {
	t.Run("without the setting", func(t *testing.T) { balanceMirrors(t, "") })
	t.Run("without the client file", func(t *testing.T) { balanceMirrors(t, mirroring.SourcesDirSetting) })
}

// balanceMirrors plans a balance onto broker 1, which has one setting and no client file.
func balanceMirrors(t *testing.T, setting string) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(2))
	must(t, err)
	defer fake.Close()
	cl, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...))
	must(t, err)
	defer cl.Close()
	has := map[string]string{"0": mirroring.SourcesDirSetting, "1": setting, "mirrored": mirroring.SourceSetting}
	fake.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		for _, r := range req.(*kmsg.DescribeConfigsRequest).Resources {
			resp.Resources = append(resp.Resources, kmsg.DescribeConfigsResponseResource{
				ResourceType: r.ResourceType, ResourceName: r.ResourceName,
				Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: has[r.ResourceName], Value: kmsg.StringPtr("old")}},
			})
		}
		return resp, nil, true
	})
	fake.ControlKey(int16(kmsg.DescribeLogDirs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeLogDirsResponse)
		resp.UnknownTags.Set(mirroring.SourceTag, []byte([]string{"", "no such file"}[fake.CurrentNode()]))
		return resp, nil, true
	})
	r := &staged.Survey{Dirs: []cluster.Dir{{Broker: 0}, {Broker: 1}}}
	r.Layout.Brokers = []cluster.Broker{{ID: 0}, {ID: 1}}
	for _, name := range []string{"mirrored", "plain"} {
		topic := cluster.Topic{Name: name}
		for id := range int32(6) {
			topic.Partitions = append(topic.Partitions, cluster.Partition{ID: id, Replicas: []int32{0}, ISR: []int32{0}})
		}
		r.Layout.Topics = append(r.Layout.Topics, topic)
	}
	if gaps := readMirrors(t.Context(), loop.Tools{Cluster: cluster.New(cl, time.Minute), Timeout: time.Minute}, r); len(gaps) > 0 {
		t.Fatal(gaps)
	}
	p := &staged.Plan{Kind: staged.Balance, Placement: &staged.Placement{FillPercent: 100}}
	must(t, p.Place(r))
	var moved []string
	for _, m := range p.Placement.Moves {
		moved = append(moved, m.Topic)
	}
	if !slices.Equal(slices.Compact(moved), []string{"plain"}) || len(p.Placement.Notes) != 1 {
		t.Errorf("the plan has %+v", p.Placement)
	}
}
