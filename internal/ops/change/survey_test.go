package change

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
)

func TestAPlanSaysThatItCannotThrottle(t *testing.T) {
	tools := connect(t, "a", func(c *kfake.Cluster) {
		c.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
			for _, r := range req.(*kmsg.DescribeConfigsRequest).Resources {
				resp.Resources = append(resp.Resources, kmsg.DescribeConfigsResponseResource{
					ResourceType: r.ResourceType, ResourceName: r.ResourceName, ErrorCode: kerr.ClusterAuthorizationFailed.Code,
				})
			}
			return resp, nil, true
		})
	})
	read, err := tools.Cluster.Layout(t.Context(), nil)
	must(t, err)
	layout, _ := read.Seen()
	p := &staged.Plan{Kind: staged.Replicas, Placement: &staged.Placement{}}
	must(t, inquire(t.Context(), p, tools, &layout))
	if pl := p.Placement; pl.Throttle || !slices.ContainsFunc(pl.Notes, func(n string) bool { return strings.Contains(n, "full speed") }) {
		t.Errorf("the plan has %+v", pl)
	}
}
