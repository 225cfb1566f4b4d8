package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestNodeThatCouldNotLogInToTheOthersDoesNotStart(t *testing.T) {
	const (
		node = "listeners=BROKERS://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093\nlistener.security.protocol.map=BROKERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\n" +
			"sasl.enabled.mechanisms=PLAIN\n"
		cluster = "controller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.1:9193\n"
		entry   = "listener.name.brokers.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a=\"hush\""
		plain   = "sasl.mechanism.inter.broker.protocol=PLAIN\n"
		own     = ` username="a" password="hush";`
	)
	for text, want := range map[string]string{
		node + cluster + plain + entry + own: "",
		node + entry + ";":                   "", // alone, it has nobody to log in to
		node + cluster + entry + own:         "nodes do not log in with GSSAPI",
		node + cluster + plain + entry + ";": "listener.name.brokers.plain.sasl.jaas.config: needs username",
		node + cluster + "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256\n" + entry + own: "is not among the sasl.enabled.mechanisms",
		"process.roles=broker\nnode.id=3\nlisteners=PLAINTEXT://127.0.0.1:9092\ncontroller.listener.names=CONTROLLER\n" + cluster +
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT": "sasl.mechanism.controller.protocol",
	} {
		_, err := LoadServer(ServerSources{FileName: "server.properties", File: []byte(text)})
		if got := fmt.Sprint(err); (err == nil) != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("%s\ngives %v, want %q", text, err, want)
		}
	}
}

func TestMereBrokerNeedsNoKeyToReachControllersByTLS(t *testing.T) {
	c, err := LoadServer(ServerSources{Set: []string{
		"process.roles=broker", "node.id=2", "listeners=PLAINTEXT://127.0.0.1:9092", "controller.listener.names=CONTROLLER",
		"controller.quorum.voters=1@127.0.0.1:9093", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
		"listener.name.controller.ssl.truststore.type=PEM", "listener.name.controller.ssl.truststore.location=ca.pem",
	}})
	if err != nil || len(c.Warnings) > 0 || c.TLS["CONTROLLER"].Truststore.Location != "ca.pem" {
		t.Errorf("%v, warnings %q, %+v", err, c.Warnings, c.TLS)
	}
}

func TestTransitionCanOnlyEndAtRunTime(t *testing.T) {
	for _, tc := range []struct {
		source Source
		value  string
		ok     bool
	}{{SourceDynamicDefaultBroker, "false", true}, {SourceDynamicDefaultBroker, "true", false}, {SourceDynamicBroker, "false", false}} {
		if err := ValidateBroker(nil, Layer{Source: tc.source, Values: map[string]string{"security.transition": tc.value}}); (err == nil) != tc.ok {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}
