package cluster

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestFollowerReturnsWhileClientsUseAllConnections(t *testing.T) {
	const limit = 40
	c := newCluster(t, layout{settings: fmt.Sprintf("max.connections=%d\n", limit) + impatient})
	c.createTopic("ledger", 1)
	leader := c.leader("ledger")
	follower := c.others(leader)[0]
	follower.Stop()
	for range 2 * limit {
		testkit.Dial(t, leader.Node.Addr(outside)).Send(kmsg.NewPtrApiVersionsRequest())
	}
	c.start(follower)
	c.await("the follower to be in sync", func(ctx context.Context) error {
		all, err := c.partitions(ctx, follower)
		if p := all["ledger"]; err == nil && (len(p) == 0 || len(p[0].ISR) < 3) {
			return fmt.Errorf("the partition is %+v", p)
		}
		return err
	})
}
