package releases

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// TestANewClusterGoesToTheSecondRelease needs the levels of Kafka 4.3, as docs/reference/upgrade.md says.
// "cluster downgrade" tells the operator of any other.
func TestANewClusterGoesToTheSecondRelease(t *testing.T) {
	testkit.NeedSoak(t)
	t.Parallel()
	cluster := func(s *testkit.Server, code int, text string, args ...string) {
		t.Helper()
		got := execute(t, "", testkit.Binary(t), append([]string{"--bootstrap-server", s.Bootstrap(), "cluster"}, args...)...)
		if got.code != code || !strings.Contains(got.out+got.complaints, text) {
			t.Fatalf("cluster %v: %+v, want exit code %d and %q", args, got, code, text)
		}
	}
	cluster(testkit.StartServer(t, ""), 0, "do not start at metadata.version 33", "downgrade")

	c := testkit.NewCluster(t, rig.Spec{})
	s := c.Nodes[0]
	cluster(s, 0, "is formatted", "format", "--config", s.Node.Config(), "--release-version", "4.3")
	cluster(s, 1, "formatted already, with metadata.version 30", "format", "--config", s.Node.Config(), "--release-version", "4.4")
	s.Start()
	c.CreateTopic("kept", 1)
	cluster(s, 4, "needs 33", "unregister", "7", "--controller", "--yes")
	cluster(s, 4, "is a voter", "unregister", "1", "--controller", "--yes")
	cluster(s, 0, "", "features", "set", "share.version=0", "streams.version=0", "--yes")
	s.Stop()
	s.Program = releases[1].binary(t)
	s.Start()
	testkit.AwaitLeaders(t, newClient(t, s.Bootstrap()), "kept")
}
