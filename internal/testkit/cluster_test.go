package testkit

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// TestSecuredClusterTellsUsersApart proves that the description's security is in force. If it
// were not, every test that builds on it would pass for nothing.
func TestSecuredClusterTellsUsersApart(t *testing.T) {
	OnEach(t, func(t *testing.T, system rig.System) {
		c := Start(t, rig.Spec{System: system, Nodes: rig.WithRoles(rig.Controller, rig.Broker), Security: &rig.Security{}})
		c.CreateTopic("orders", 1)
		c.AddUser("ann")
		write := func() error {
			return c.Client("ann", kgo.DisableIdempotentWrite()).ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()
		}
		if err := write(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("a write without an ACL: %v", err)
		}
		c.Allow("ann", kmsg.ACLResourceTypeTopic, "ord*", kadm.OpWrite)
		if err := write(); err != nil {
			t.Errorf("a write with an ACL: %v", err)
		}
		if err := c.Client("nobody").Ping(t.Context()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("the login of an unknown user: %v", err)
		}
	})
}
