package mirror

import (
	"maps"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// overrides returns what a client takes for the overrides of a topic here.
func (s *site) overrides(topic, clientID string) map[string]string {
	s.t.Helper()
	client := kadm.NewClient(s.fresh.Client(testkit.Superuser, kgo.ClientID(clientID)))
	described, err := client.DescribeTopicConfigs(s.t.Context(), topic)
	s.must(err)
	s.must(described[0].Err)
	found := map[string]string{}
	for _, c := range described[0].Configs {
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			found[c.Key] = c.MaybeValue()
		}
	}
	return found
}

func TestAMovedTopicHasTheOverridesThatWereDeclared(t *testing.T) {
	t.Parallel()
	s := newSite(t, rig.Spec{Settings: []string{"log.retention.hours=720"}}, rig.Spec{})
	declared := map[string]string{"segment.ms": "604800000"} // which equals the default
	s.old.CreateTopic("orders", 1, "segment.ms=604800000")
	s.send(s.old, "orders", "first")
	const remedy = "config set --cluster log.retention.ms=2592000000"
	s.tm("mirror check old --topics orders").wants(0, remedy)
	s.run("orders")
	s.awaitFollowing("orders")
	if got := s.overrides("orders", "terraform"); len(got) != 2 || got["retention.ms"] != "2592000000" {
		t.Errorf("the mirror has %v, want the declared override and the old retention", got)
	}

	s.untilCode(0, "change plan cutover orders --mirror old %s", briefly).wants(0, "DEFAULTS").lacks("KAFKAJS")
	s.tm("change run change-cutover-orders --all").wants(2, "DEFAULTS", remedy)
	s.tm(remedy).wants(0)
	s.tm("change run change-cutover-orders --all").wants(0)
	if got := s.overrides("orders", "terraform"); !maps.Equal(got, declared) {
		t.Errorf("the topic has %v, want %v", got, declared)
	}

	if got := s.overrides("orders", "tidemark-cli"); got["mirror.lineage"] == "" {
		t.Errorf("released commands find no lineage in %v", got)
	}
	named := "client.id=ops\nbootstrap.servers=" + s.fresh.Login(testkit.Superuser).Bootstrap()
	s.must(os.WriteFile(s.path("contexts/named.properties"), []byte(named), 0o600))
	s.tm("topic describe orders --context named").wants(0, "mirror.lineage")
	s.tm("config unset --topic orders mirror.lineage segment.ms").wants(0)
	s.tm("topic describe orders").wants(0).lacks("mirror.lineage")
}

func TestAMirrorGoesByTheDefaultsOfTheBrokersAndNotOfTheController(t *testing.T) {
	t.Parallel()
	s := newSite(t, rig.Spec{}, rig.Spec{Settings: quickSettings(1), Nodes: []rig.NodeSpec{
		{Roles: rig.Controller, Settings: []string{"log.roll.hours=1"}},
		{Roles: rig.Broker, Settings: []string{"log.retention.hours=24", "log.cleanup.policy=compact,delete"}},
	}})
	s.old.CreateTopic("orders", 1)
	s.tm("mirror check old --topics orders").wants(0, "config set --cluster log.retention.ms=604800000")
	s.run("orders")
	s.awaitFollowing("orders")
	want := map[string]string{"cleanup.policy": "delete", "retention.ms": "604800000"}
	if got := s.overrides("orders", "terraform"); !maps.Equal(got, want) {
		t.Errorf("the mirror has %v, want %v", got, want)
	}
}

// kafkaJSAssignor has the name of the default assignor of KafkaJS.
type kafkaJSAssignor struct{ kgo.GroupBalancer }

func (kafkaJSAssignor) ProtocolName() string { return "RoundRobinAssigner" }

func TestThePlanOfACutoverWarnsOfKafkaJS(t *testing.T) {
	t.Parallel()
	s := mirrorOf(t, "orders")
	for group, sign := range map[string]kgo.Opt{
		"by-assignor": kgo.Balancers(kafkaJSAssignor{kgo.RoundRobinBalancer()}),
		"by-id":       kgo.ClientID("kafkajs"),
		"java":        kgo.Balancers(kgo.RoundRobinBalancer()),
	} {
		member := s.old.Client(testkit.Superuser, kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), sign)
		s.must(member.PollFetches(t.Context()).Err())
	}
	s.untilCode(0, "change plan cutover orders --mirror old %s", briefly).wants(0, "KAFKAJS: by-assignor, by-id$", "retries: 0")
}
