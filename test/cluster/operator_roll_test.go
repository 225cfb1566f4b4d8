package cluster

import (
	"context"
	"fmt"
	"os/exec"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// rollCluster changes tidemark.version and restarts all nodes, some by a kill. It accepts the outages of
// partitions with few replicas.
func rollCluster(o *operator) *node {
	config, command := o.kit.ConfigOf(testkit.Superuser), pick(o.random, "upgrade", "downgrade")
	o.tell("cluster %s, and roll", command)
	if command == "downgrade" {
		o.endTiering()
	} else {
		o.resumeTiering()
	}
	o.changeLevel(command)
	killed := o.anyNode()
	testkit.StartRoll(o.t, "--command-config", config, "--accept").Finish(func(id int) {
		n := o.machines()[id-1]
		o.tell("the roll restarts node %d", id)
		if n == killed {
			n.Kill()
		} else {
			n.Stop()
		}
		o.start(n)
	})
	return killed
}

// changeLevel runs "cluster upgrade" or "cluster downgrade".
func (o *operator) changeLevel(command string) {
	config := o.kit.ConfigOf(testkit.Superuser)
	if len(o.separate) > 0 && !*open { // a downgrade asks each controller, whose listener takes only certificates
		config = testkit.WriteProperties(o.t, o.kit.LoginAt(rig.InternalListener, testkit.Superuser).Properties()...)
	}
	o.await("cluster "+command, func(ctx context.Context) error {
		if out, err := exec.CommandContext(ctx, testkit.Binary(o.t), "cluster", command, "--command-config", config).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}
