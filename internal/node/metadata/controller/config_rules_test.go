package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// TestConfigRules: a change is checked against the settings that apply on this node, from
// all sources, and refused with Kafka's error code.
func TestConfigRules(t *testing.T) {
	o := testOptions(1)
	o.Static = config.Layer{Source: config.SourceStatic, Values: map[string]string{"log.segment.bytes": "2097152"}}
	w := newWorld(o, false)
	if err := w.append([]recordschema.MetadataRecord{
		&recordschema.ConfigRecord{ResourceType: int8(image.ResourceBroker), ResourceName: "", Name: "max.connections.per.ip.overrides", Value: kmsg.StringPtr("10.0.0.1:5")},
		&recordschema.ConfigRecord{ResourceType: int8(image.ResourceBroker), ResourceName: "1", Name: "log.cleaner.max.compaction.lag.ms", Value: kmsg.StringPtr("1000")},
	}); err != nil {
		t.Fatal(err)
	}
	topic, cluster, broker := image.Resource{Type: image.ResourceTopic, Name: "t"}, image.Resource{Type: image.ResourceBroker}, image.Resource{Type: image.ResourceBroker, Name: "1"}
	for _, tc := range []struct {
		r        image.Resource
		key, val string
		want     kerrors.Code
	}{
		{topic, "retention.ms", "1000", kerrors.None},
		{topic, "segment.bytes", "1000", kerrors.InvalidConfig},
		{topic, "no.such", "1", kerrors.InvalidConfig},
		{topic, "min.compaction.lag.ms", "2000", kerrors.InvalidConfig}, // above this broker's maximum
		{cluster, "log.retention.ms", "1000", kerrors.None},
		{cluster, "log.retention.ms", "0", kerrors.InvalidRequest},
		{cluster, "log.retention.ms", "many", kerrors.InvalidRequest},
		{cluster, "node.id", "2", kerrors.InvalidRequest},
		{cluster, "max.connections.per.ip", "0", kerrors.None}, // the files of the brokers may have overrides
		{broker, "max.connections.per.ip", "0", kerrors.None},
		{image.Resource{Type: image.ResourceGroup, Name: "g"}, "consumer.session.timeout.ms", "1", kerrors.InvalidConfig},
		{image.Resource{Type: image.ResourceClientMetrics, Name: "m"}, "interval.ms", "1", kerrors.InvalidRequest},
		{image.Resource{Type: image.ResourceBrokerLogger, Name: "1"}, "a", "INFO", kerrors.InvalidRequest},
	} {
		if err := w.core.checkConfigs(tc.r, map[string]string{tc.key: tc.val}); code(err) != tc.want {
			t.Errorf("%v %s=%s: %v, want %v", tc.r, tc.key, tc.val, err, tc.want)
		}
	}
	if !isList(image.ResourceTopic, "cleanup.policy") || isList(image.ResourceTopic, "retention.ms") {
		t.Error("cleanup.policy is a list and retention.ms is not")
	}
	if got := w.core.fixedConfig(image.ResourceTopic, "segment.bytes"); got != "2097152" {
		t.Errorf("segment.bytes comes from the static file, got %s", got)
	}
}

func code(err *kerrors.Error) kerrors.Code {
	if err == nil {
		return kerrors.None
	}
	return kerrors.CodeOf(err)
}
