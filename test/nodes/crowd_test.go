package nodes

import (
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// crowd opens more connections than a node serves. It may reset them at any moment.
func crowd(t *testing.T, s *testkit.Server) {
	greeting := kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)
	for range 450 {
		if c, err := net.Dial("tcp", s.Bootstrap()); err == nil {
			t.Cleanup(func() { c.Close() })
			c.Write(greeting)
		}
	}
}

// Each node has one listener. The first runs out of descriptors, and the others reach max.connections.
func TestFollowersAndToolsGetInWhileClientsFillAllNodes(t *testing.T) {
	few := rig.NodeSpec{Settings: []string{"max.connections=20"}}
	c := testkit.NewCluster(t, rig.Spec{Nodes: []rig.NodeSpec{{}, few, few}, Settings: smallTopics})
	c.Nodes[0].Wrap = []string{"prlimit", "--nofile=512:512"}
	for _, s := range c.Nodes {
		if err := s.Node.Format(); err != nil {
			t.Fatal(err)
		}
	}
	c.Nodes.Start()
	c.CreateTopic("t", 3)
	c.Nodes[2].Stop()
	crowd(t, c.Nodes[0])
	crowd(t, c.Nodes[1])
	c.Nodes[2].Start()
	crowd(t, c.Nodes[2])
	awaitCommand(t, 0, []string{"-b", c.Nodes.Bootstrap(), "cluster", "describe", "--check"})
}
