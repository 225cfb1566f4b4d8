package why

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestAGroupThatIsRefusedIsNotToldToStartItsConsumer(t *testing.T) {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	c.ControlKey(kmsg.DescribeGroups.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		req := r.(*kmsg.DescribeGroupsRequest)
		if !apis.HasTag(&req.UnknownTags, groupreport.RebalancesTag) {
			return nil, nil, false
		}
		g := kmsg.DescribeGroupsResponseGroup{Group: req.Groups[0]}
		history := groupreport.History{NoMemory: g.Group != "stopped"}
		g.UnknownTags.Set(groupreport.RebalancesTag, history.Bytes())
		return &kmsg.DescribeGroupsResponse{Version: req.Version, Groups: []kmsg.DescribeGroupsResponseGroup{g}}, nil, true
	})
	cl := testkit.ClientOf(t, c.ListenAddrs()[0])
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	b := &bench{t, c.ListenAddrs()[0], kadm.NewClient(cl)}
	b.commit("refused", 0, nil)
	b.commit("stopped", 0, nil)
	b.want(1, "why new", "no memory left")
	if out := b.want(0, "why refused", "no memory left"); strings.Contains(out, "start the consumer") {
		t.Error(out)
	}
	if out := b.want(0, "why stopped"); strings.Contains(out, "memory") {
		t.Error(out)
	}
}
