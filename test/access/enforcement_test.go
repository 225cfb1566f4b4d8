package access

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

func TestANodeWithoutItsAuthorizerFailsTheChecks(t *testing.T) {
	t.Parallel()
	c := testkit.Start(t, rig.Spec{Nodes: make([]rig.NodeSpec, 2), Security: &rig.Security{Users: []string{"ann"}}, Settings: small})
	root := personOf(t, c, testkit.Superuser)
	root.types(0, "tidemark cluster describe", "!ACLs")

	node := c.Nodes[1]
	set := func(setting string) {
		node.Node.Settings = append(node.Node.Settings, setting)
		if err := node.Node.Write(); err != nil {
			t.Fatal(err)
		}
	}
	node.Stop()
	set("authorizer.class.name=")
	root.types(1, `"$BIN" server --check --config `+node.Node.Config(), "authorizer.class.name is not set", "security.allow.open")

	set("security.allow.open=true")
	node.Start()
	for _, check := range []string{"cluster describe --check", "security status"} {
		root.types(2, "tidemark "+check, "node 2 (no authorizer)")
	}
}
