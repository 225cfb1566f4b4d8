package server

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// TestUnregisterAController (KIP-1312): one that runs registers again, and one that has stopped stays away.
func TestUnregisterAController(t *testing.T) {
	t.Parallel()
	c := newCluster(t, combined, combined, combined)
	c.set = []string{c.staticVoters(0, 1, 2)}
	c.format(config.Format{}, 0, 1, 2)
	c.start(0, 1, 2)
	leader := c.awaitQuorum(0, 0)
	other := (leader + 1) % 3
	unregister := func(codes ...kerrors.Code) {
		t.Helper()
		askUntil(c, leader, &kmsg.UnregisterControllerRequest{ControllerID: int32(other)}, func(r *kmsg.UnregisterControllerResponse) bool {
			return slices.Contains(codes, kerrors.Code(r.ErrorCode))
		})
	}
	unregister(kerrors.None, kerrors.InvalidRequest) // it may have become the active one
	unregister(kerrors.None, kerrors.InvalidRequest)
	c.stop(other)
	unregister(kerrors.ControllerIDNotRegistered)
}
