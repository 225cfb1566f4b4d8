package cluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
)

func TestAStreamsGroupThatIsNotReadyAlwaysHasAnObstacle(t *testing.T) {
	for _, c := range []struct{ state, reason, want string }{
		{"NotReady", "Source topics a are missing.", "Source topics a"},
		{"NotReady", "", "Topics of its topology"},
		{"Stable", "", ""},
	} {
		g := kmsg.StreamsGroupDescribeResponseGroup{State: c.state}
		g.UnknownTags.Set(groupreport.StreamsStatusTag, []byte(c.reason))
		if got := obstacleOf(&g); !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s with the reason %q: got %q, want %q", c.state, c.reason, got, c.want)
		}
	}
}
