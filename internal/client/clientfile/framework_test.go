package clientfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestAFileThatNamesBrokersIsUsedOrSaysWhyNot(t *testing.T) {
	t.Setenv("SHOP_BROKERS", "env:1")
	t.Setenv("SHOP_EMPTY", "")
	const properties, yml = "application.properties", "application.yml"
	for _, c := range []struct{ name, text, brokers, why string }{
		{properties, "spring.kafka.bootstrap-servers=a:1,b:2", "a:1,b:2", ""},
		{properties, "spring.kafka.bootstrapServers=a:1\nserver.port=80\ndebug=true", "a:1", ""},
		{properties, "spring.kafka.bootstrap-servers[0]=a:1\nspring.kafka.bootstrap-servers[1]=b:2", "a:1,b:2", ""},
		{properties, "spring.kafka.properties[bootstrap.servers]=a:1", "a:1", ""},
		{properties, "spring.kafka.producer.bootstrap-servers=a:1,b\nspring.kafka.consumer.bootstrap-servers=B:9092, a:1", "B:9092, a:1", ""},
		{properties, "spring.cloud.stream.kafka.binder.brokers=a,b:2\nspring.cloud.stream.kafka.binder.defaultBrokerPort=1", "a:1,b:2", ""},
		{properties, "kafka.bootstrap.servers=a:1", "a:1", ""},
		{properties, "bootstrap.servers=a:1\nspring.kafka.producer.bootstrap-servers=b:2", "a:1", ""},
		{properties, "spring.kafka.bootstrap-servers=${shop.brokers:a:1}", "env:1", ""},
		{properties, "spring.kafka.bootstrap-servers=${SHOP_UNSET:${app.brokers}}\napp.brokers=a:1", "a:1", ""},
		{yml, "spring:\n  kafka:\n    bootstrap-servers:\n      - a:1\n      - b:2\n", "a:1,b:2", ""},
		{"pipe", "spring:\n  kafka:\n    bootstrap-servers: a:1\n---\nspring.config.activate.on-profile: x\nserver.port: 1", "a:1", ""},
		{yml, "bootstrap.servers: a:1\nacks=all", "a:1", ""},
		{yml, "info:\r\n  version: @project.version@ # Maven\r\n  tags:\r\n  - @a@-@b@\r\nspring.kafka.bootstrap-servers: a:1", "a:1", ""},

		{properties, "spring.kafka.producer.bootstrap-servers=a:1\nspring.kafka.consumer.bootstrap-servers=b:2", "", "different brokers"},
		{properties, "kafka.bootstrap.servers=a:1\n%prod.kafka.bootstrap.servers=b:2", "", "different brokers"},
		{properties, "spring.kafka.bootstrap-servers=${SHOP_UNSET}", "", "placeholder"},
		{yml, "spring:\n  kafka:\n    bootstrap-servers: @shop.brokers@\n", "", "placeholder"},
		{properties, "spring.kafka.bootstrap-servers=${SHOP_EMPTY:a:1}", "", "placeholder"},
		{properties, "spring.kafka.bootstrap-servers=${a}\na=${a}", "", "placeholder"},
		{properties, "spring.kafka.bootstrap-servers=${h}:1\nh=a\n#---\nspring.config.activate.on-profile=prod\nh=b", "", "profile"},
		{yml, "server.port: 1\n---\nspring:\n  profiles: prod\n  kafka.bootstrap-servers: a:1", "", "profile"},
		{properties, "spring.kafka.bootstrap-server=a:1\nspring.kafka.client-id=x", "", "spring.kafka.bootstrap-server names"},
		{properties, "acks=all\nproducer.bootstrap.servers=a:1", "", "producer.bootstrap.servers names"},
		{properties, "acks=all\nbootstrapServers=a:1", "", "bootstrapServers names"},
		{properties, "acks=all\nbootstrap.controllers=a:1", "", "bootstrap.controllers names"},
		{properties, "config.providers=e\nconfig.providers.e.class=EnvVarConfigProvider\nbootstrap.servers=${e:SHOP_EMPTY}", "", "empty"},
		{properties, "spring.application.name=shop", "", "no Kafka client setting"},
		{properties, "shop.endpoint=a:1", "", "no Kafka client setting"},

		{properties, "", "", ""},
		{properties, "acks=all\nshop.min.brokers=3", "", ""},
		{properties, "spring.kafka.producer.acks=all", "", ""},
	} {
		f, err := Reading{}.Read(testkit.WriteFile(t, c.name, []byte(c.text)))
		switch {
		case err != nil:
			t.Errorf("%q: %v", c.text, err)
		case f.Bootstrap != c.brokers || (f.NoBrokers == nil) != (c.why == "") || c.why != "" && !strings.Contains(f.NoBrokers.Error(), c.why):
			t.Errorf("%q: brokers %q, %v; want %q, %q", c.text, f.Bootstrap, f.NoBrokers, c.brokers, c.why)
		}
	}
}

func TestSpringsNamesAreTranslated(t *testing.T) {
	t.Setenv("SHOP_PASSWORD", secret)
	path := testkit.WriteFile(t, "application.yml", []byte(`
spring:
  datasource: {password: other}
  kafka:
    bootstrap-servers: a:1
    security.protocol: SASL_SSL
    ssl: {trust-store-location: "classpath:ca.p12", keyStoreType: PEM}
    listener: {concurrency: 3}
    properties: {sasl.mechanism: PLAIN, schema.registry.url: "http://r", spring.json.trusted.packages: "*"}
    producer:
      acks: ${SHOP_ACKS:1}
      compression-type: ${SHOP_UNSET}
      properties.sasl.jaas.config: x.PlainLoginModule required username="w" password="${SHOP_PASSWORD}";
    consumer:
      isolation-level: read-committed
      properties: {sasl.mechanism: SCRAM-SHA-256, sasl.jaas.config: other}
`))
	got, err := ClientValues(path)
	want := map[string]string{
		"bootstrap.servers": "a:1", "security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "schema.registry.url": "http://r",
		"ssl.truststore.location": filepath.Join(filepath.Dir(path), "ca.p12"), "ssl.keystore.type": "PEM", "acks": "1",
		"isolation.level": "read_committed", jaasKey: `x.PlainLoginModule required username="w" password="` + secret + `";`,
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v: %s", err, diff)
	}
	if err := os.Unsetenv("SHOP_PASSWORD"); err != nil {
		t.Fatal(err)
	}
	if _, err := ClientValues(path); err == nil || !strings.Contains(err.Error(), jaasKey) {
		t.Errorf("a password without a value: %v", err)
	}
}

func TestSpringsJAASSettingsLogIn(t *testing.T) {
	f := mustRead(t, "spring.kafka.security.protocol=SASL_PLAINTEXT\nspring.kafka.jaas.enabled=true\n"+
		"spring.kafka.jaas.login-module=x.PlainLoginModule\nspring.kafka.jaas.options.username=ann\nspring.kafka.jaas.options.password=pw")
	if got, err := greeting(t, f); err != nil || got != "\x00ann\x00pw" || len(f.Notes) > 0 {
		t.Errorf("%q, %v, notes %q", got, err, f.Notes)
	}
}

// FuzzTranslation leaves out the step that opens the files which a text names.
func FuzzTranslation(f *testing.F) {
	f.Add(springYAML)
	f.Add(springProperties + "spring.kafka.admin.bootstrap-servers[0]=${a:${b}}\n#---\nspring.profiles=x\nb=${")
	f.Fuzz(func(t *testing.T, text string) {
		file := &File{}
		if _, err := file.load([]byte(text)); err == nil && file.NoBrokers != nil && file.s.get(bootstrapKeys...) != "" {
			t.Errorf("brokers, and %v", file.NoBrokers)
		}
	})
}
