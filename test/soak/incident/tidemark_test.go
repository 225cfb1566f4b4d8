package incident

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// servers are the nodes of a Tidemark cluster, in the order of their ids.
type servers []*testkit.Server

func startTidemark(t *testing.T) servers {
	var all servers
	port := testkit.FreePorts(t, 6)
	for i := range 3 {
		file := testkit.WriteFile(t, "server.properties", fmt.Appendf(nil, `process.roles=broker,controller
node.id=%d
listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:%d,2@127.0.0.1:%d,3@127.0.0.1:%d
log.dirs=%s
%s
`, i+1, port+i, port+3+i, port+3, port+4, port+5, t.TempDir(), strings.Join(settings, "\n")))
		testkit.Run(t, testkit.Binary(t), "cluster", "format", "--config", file, "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg")
		all = append(all, testkit.NewNode(t, file, "127.0.0.1", port+i))
		if err := all[i].Spawn(); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range all {
		if err := s.Await(patience); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func (all servers) Bootstrap() string {
	var addrs []string
	for _, s := range all {
		addrs = append(addrs, s.Bootstrap())
	}
	return strings.Join(addrs, ",")
}

func (all servers) Kill(node int) { all[node-1].Kill() }
func (all servers) Up(node int)   { all[node-1].Start() }
