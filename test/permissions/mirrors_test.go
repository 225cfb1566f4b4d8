package permissions

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

var mirrorSettings = mirroring.Settings{
	Source: "old", ID: mirroring.SourceID{ClusterID: "other", TopicID: types.UUID{0: 7}}, State: mirroring.Following,
}.Values()

// mirrors has an owner who may do everything to topics, and change the settings of the cluster.
func (s *scene) mirrors(t *testing.T) {
	const owner, plain, copied = "owner", "owned-plain", "owned-mirror"
	raised := s.ask(testkit.Superuser, forClients, &kmsg.UpdateFeaturesRequest{Version: 1, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: formats.Feature, MaxVersionLevel: formats.LevelOf(formats.Mirrors), UpgradeType: 1},
	}})
	wantCode(t, "the upgrade", raised.(*kmsg.UpdateFeaturesResponse).ErrorCode, kerrors.None)
	s.CreateTopic(plain, 1)
	wantCode(t, "the super user", s.createMirror(testkit.Superuser, forClients, copied), kerrors.None)
	s.Grant(entry(owner, acl.Allow, acl.All, acl.Topic, "owned-*"), entry(owner, acl.Allow, acl.AlterConfigs, acl.Cluster, ""),
		entry(owner, acl.Allow, acl.Create, acl.Cluster, ""))

	for _, mode := range []string{"observe", "enforce"} {
		s.setMode(t, owner, mode)
		for _, listener := range listeners {
			at := mode + " on " + listener + ": "
			const denied = kerrors.ClusterAuthorizationFailed
			wantCode(t, at+"a new mirror", s.createMirror(owner, listener, "owned-new"), denied)
			wantCode(t, at+"making a mirror", s.changeMirror(owner, listener, plain, kmsg.IncrementalAlterConfigOpSet), denied)
			wantCode(t, at+"a promotion", s.changeMirror(owner, listener, copied, kmsg.IncrementalAlterConfigOpDelete), denied)
			wantCode(t, at+"AlterConfigs with the settings", s.replaceSettings(owner, listener, plain, mirrorSettings), kerrors.InvalidConfig)
			wantCode(t, at+"AlterConfigs without them", s.replaceSettings(owner, listener, copied, nil), kerrors.None)
		}
	}
	s.awaitMirror(t, owner, plain, func(r mirroring.Report) bool { return r.State == "" })
	// The reason may name files and addresses, so it is for those who may describe the cluster.
	s.awaitMirror(t, owner, copied, func(r mirroring.Report) bool { return r.Link == mirroring.LinkNoClientFile && r.Detail == "" })

	s.Grant(entry(owner, acl.Allow, acl.Alter, acl.Cluster, ""))
	s.awaitMirror(t, owner, copied, func(r mirroring.Report) bool { return r.Detail != "" })
	wantCode(t, "a new mirror with Alter", s.createMirror(owner, forClients, "owned-new"), kerrors.None)
	wantCode(t, "a stop with Alter", s.stopMirror(owner, copied), kerrors.None)
	wantCode(t, "a promotion with Alter", s.changeMirror(owner, forClients, copied, kmsg.IncrementalAlterConfigOpDelete), kerrors.None)
	s.awaitMirror(t, owner, copied, func(r mirroring.Report) bool { return r.State == "" })
}

func (s *scene) createMirror(user, listener, topic string) int16 {
	t := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}
	for name, value := range mirrorSettings {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	resp := s.ask(user, listener, &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{t}})
	return resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode
}

func (s *scene) changeMirror(user, listener, topic string, op kmsg.IncrementalAlterConfigOp) int16 {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for name, value := range mirrorSettings {
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: op, Value: &value})
	}
	resp := s.ask(user, listener, &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}})
	return resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
}

func (s *scene) stopMirror(user, topic string) int16 {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	r.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: mirroring.StateSetting, Value: new(string(mirroring.Stopped))}}
	resp := s.ask(user, forClients, &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}})
	return resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
}

func (s *scene) replaceSettings(user, listener, topic string, settings map[string]string) int16 {
	r := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for name, value := range settings {
		r.Configs = append(r.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	resp := s.ask(user, listener, &kmsg.AlterConfigsRequest{Version: 2, Resources: []kmsg.AlterConfigsRequestResource{r}})
	return resp.(*kmsg.AlterConfigsResponse).Resources[0].ErrorCode
}

func (s *scene) askReport(user, topic string) kmsg.ListOffsetsResponseTopicPartition {
	p := kmsg.ListOffsetsRequestTopicPartition{CurrentLeaderEpoch: -1, Timestamp: -1}
	p.UnknownTags.Set(mirroring.Tag, nil)
	req := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}},
	}}
	return s.ask(user, forClients, req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
}

func (s *scene) awaitMirror(t *testing.T, user, topic string, good func(mirroring.Report) bool) {
	t.Helper()
	testkit.Await(t, "the report on "+topic, func(context.Context) error {
		answer := s.askReport(user, topic)
		tag, _ := apis.FindTag(&answer.UnknownTags, mirroring.Tag)
		r, err := mirroring.ParseReport(tag)
		if err == nil && !good(r) {
			return fmt.Errorf("it is %+v", r)
		}
		return err
	})
}
