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

func TestSpringsLoginIsUsedOrReported(t *testing.T) {
	const (
		boot, binder, streams = "spring.kafka.", "spring.cloud.stream.kafka.binder.", "spring.cloud.stream.kafka.streams.binder."
		plain                 = "x.PlainLoginModule"
	)
	keys := func(prefix, user string) string {
		return prefix + "jaas.loginModule=" + plain + "\n" + prefix + "jaas.options.username=" + user + "\n" + prefix + "jaas.options.password=" + secret + "\n"
	}
	entry := func(prefix, user string) string {
		return prefix + jaasKey + "=" + plain + " required username=" + user + " password=" + secret + ";\n"
	}
	for _, c := range []struct{ text, user, note string }{
		{keys(boot, "ann") + boot + "jaas.enabled=true", "ann", ""},
		{keys(binder, "ann"), "ann", ""},
		{strings.Replace(keys(binder, "ann"), "loginModule", "login_module", 1), "ann", ""},
		{keys(streams, "ann"), "ann", "streams client"},
		{keys(binder, "ann") + keys(boot, "bob") + boot + "jaas.enabled=false", "ann", ""},
		{entry(binder+"configuration.", "ann") + entry(boot+"properties.", "bob"), "ann", ""},
		{entry(binder+"producerProperties.", "ann"), "ann", "producer client"},
		{entry(binder+"consumer-properties.", "ann"), "ann", "consumer client"},
		{entry(binder+"configuration.", "ann") + keys(binder, "bob"), "ann", "sasl.jaas.config takes precedence"},
		{"sasl.mechanism=PLAIN\nsasl.username=ann\nsasl.password=" + secret + "\n" + keys(boot, "bob"), "ann", "jaas.enabled is not true"},
		{keys(binder, "ann") + entry("spring.cloud.stream.kafka.bindings.in.consumer.configuration.", "bob"), "ann", "bindings.in"},
		{keys(binder, "ann") + keys("spring.cloud.stream.binders.b.environment."+binder, "bob"), "ann", "settings (3)"},
		{keys(binder, "ann") + "#---\nspring.config.activate.on-profile=prod\n" + keys(binder, "bob"), "ann", "settings (3)"},
		{keys(binder, "ann") + boot + "producer.acks=${SHOP_UNSET}\nserver.ssl.key-store=a", "ann", "acks is ignored"},
	} {
		f := mustRead(t, boot+"security.protocol=SASL_PLAINTEXT\n"+c.text)
		got, err := greeting(t, f)
		notes := strings.Join(f.Notes, "\n")
		if err != nil || got != "\x00"+c.user+"\x00"+secret || len(f.Notes) != min(len(c.note), 1) || !strings.Contains(notes, c.note) || strings.Contains(notes, secret) {
			t.Errorf("%s\n%q, %v, notes %q", c.text, got, err, f.Notes)
		}
	}
}

func TestEveryJAASOptionOfSpringIsPassedOn(t *testing.T) {
	got, err := ClientValues(testkit.WriteFile(t, "application.yml", []byte(
		"spring.cloud.stream.kafka.binder.jaas:\n  loginModule: x.IAMLoginModule\n  options: {awsProfileName: shop}")))
	if want := `x.IAMLoginModule required awsProfileName="shop";`; err != nil || got[jaasKey] != want {
		t.Errorf("%v, %v", got, err)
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
