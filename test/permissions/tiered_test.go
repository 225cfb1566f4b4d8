package permissions

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// restores has a keeper who may do everything to topics. This cluster has no bucket, so a request that is allowed
// gets INVALID_CONFIG from the controller.
func (s *scene) restores(t *testing.T) {
	const keeper, restore = "keeper", "AAAAAAAAAAAAAAAAAAAAAg/3"
	s.Grant(entry(keeper, acl.Allow, acl.All, acl.Topic, "kept-*"), entry(keeper, acl.Allow, acl.AlterConfigs, acl.Cluster, ""),
		entry(keeper, acl.Allow, acl.Create, acl.Cluster, ""))
	for _, mode := range []string{"observe", "enforce"} {
		s.setMode(t, keeper, mode)
		for _, listener := range listeners {
			at := mode + " on " + listener + ": "
			wantCode(t, at+"a restore", s.createTiered(keeper, listener, restore), kerrors.ClusterAuthorizationFailed)
			wantCode(t, at+"an empty value", s.createTiered(keeper, listener, ""), kerrors.InvalidConfig)
		}
	}
	s.Grant(entry(keeper, acl.Allow, acl.Alter, acl.Cluster, ""))
	wantCode(t, "a restore with Alter", s.createTiered(keeper, forClients, restore), kerrors.InvalidConfig)
}

// setMode returns when authorizer.mode holds for a user who has no permissions for the other party's topic.
func (s *scene) setMode(t *testing.T, user, mode string) {
	_, err := s.Admin().AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "authorizer.mode", Value: &mode}})
	if err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the mode "+mode, func() bool {
		return (s.askReport(user, s.theirs.topic).ErrorCode == 0) == (mode == "observe")
	})
}

func (s *scene) createTiered(user, listener, restore string) int16 {
	t := kmsg.CreateTopicsRequestTopic{
		Topic: "kept-new", NumPartitions: 1, ReplicationFactor: 1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: tiering.EnableSetting, Value: new("true")}, {Name: tiering.RestoreSetting, Value: &restore},
		},
	}
	resp := s.ask(user, listener, &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{t}})
	return resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode
}
