package clientfile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

const (
	shopEntry  = `x.ScramLoginModule required username="shop" password="hunter2";`
	springYAML = "spring:\n  kafka:\n    bootstrap-servers: [a, b]\n    properties:\n      sasl.mechanism: SCRAM-SHA-512\n" +
		"      \"[sasl.jaas.config]\": >\n        " + shopEntry + "\n"
	springProperties = "server.port=80\nspring.kafka.properties.sasl.mechanism=SCRAM-SHA-512\nspring.kafka.properties.sasl.jaas.config=" + shopEntry + "\n"
)

func TestTheLoginsInTheFileOfAnApplication(t *testing.T) {
	const shop = "shop hunter2 SCRAM-SHA-512;"
	t.Setenv("MECHANISM", "SCRAM-SHA-512")
	for _, c := range []struct{ name, text, want string }{
		{"a.properties", "security.protocol=SASL_SSL\nssl.truststore.location=/no/such\nssl.truststore.password=${file:/no/such:pw}\n" +
			"sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=" + shopEntry, shop},
		{"a.conf", "sasl.mechanisms=plain\nsasl.username=ann\nsasl.password=a\\b\nssl.ca.location=/no/such", `ann a\b PLAIN;`},
		{"a.properties", "sasl.mechanism=SCRAM-SHA-512\n#---\nsasl.jaas.config=" + shopEntry, shop},
		{"a.properties", "config.providers=env\nconfig.providers.env.class=x.EnvVarConfigProvider\nsasl.mechanism=${env:MECHANISM}\n" +
			"sasl.jaas.config=" + shopEntry, shop},
		{"a.properties", springProperties, shop},
		{"a.properties", springProperties + "spring.kafka.consumer.group-id=x\n#---\nserver.port=81", shop},
		{"a.properties", springProperties + `spring.kafka.producer.properties[sasl.jaas.config]=x.ScramLoginModule required username="w" password="p";`,
			shop + "w p SCRAM-SHA-512;"},
		{"a.properties", "kafka.sasl.mechanism=SCRAM-SHA-512\nkafka.sasl.jaas.config=" + shopEntry, shop},
		{"a.yml", springYAML + "---\nserver: {port: 81}", shop},
		{"a.YAML", "base: &b {username: ann, password: other}\nspring.kafka.jaas:\n  enabled: true\n  login-module: x.PlainLoginModule\n" +
			"  options:\n    password: 0123\n    <<: *b", "ann 0123 PLAIN;"},
		{"a.yml", "spring.cloud.stream.kafka.streams.binder.jaas:\n  loginModule: x.PlainLoginModule\n  options: {username: ann, password: p}", "ann p PLAIN;"},

		{"a.properties", "listener.name.a.plain.sasl.jaas.config=" + shopEntry, ""},
		{"a.properties", "sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=x.ScramLoginModule required username=a password=b tokenauth=true;", ""},
		{"a.properties", "sasl.mechanism=GSSAPI\nsasl.jaas.config=x.Krb5LoginModule required;", ""},
		{"a.properties", "spring.kafka.properties.sasl.mechanism=PLAIN", ""},
		{"a.properties", "sasl.mechanism='PLAIN'\nsasl.jaas.config=" + shopEntry, "sasl.mechanism='PLAIN': must be"},
		{"a.properties", "sasl.jaas.conifg=" + shopEntry, "did you mean sasl.jaas.config"},
		{"a.properties", "sasl.jaas.config=" + shopEntry, "sasl.mechanism is missing"},
		{"a.properties", springProperties + "#---\n" + springProperties, "several of its profiles"},
		{"a.yml", springYAML + "---\n" + springYAML, "several of its profiles"},
		{"a.yml", "sasl.mechanism: PLAIN\nsasl.username: ann\nsasl.password: !vault hunter2", "the password is missing"},
		{"a.yml", "a: 1\nb: *hunter2", "it is not YAML"},
		{"a.yml", "a:\n\tb: 1", "line 2 is indented with a tab"},
		{"a.yml", "```yaml\na: 1", "line 1 is a Markdown fence"},
		{"a.yml", "a: &a {b: *a}", "nested too deeply"},
	} {
		logins, err := ReadLogins(testkit.WriteFile(t, c.name, []byte(c.text)))
		got := ""
		for _, l := range logins {
			got += fmt.Sprintf("%s %s %s;", l.User, l.Password, l.Login.Name())
		}
		if err == nil && got != c.want || err != nil && (c.want == "" || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), secret)) {
			t.Errorf("%q: %q, %v; want %q", c.text, got, err, c.want)
		}
	}
}

func TestOnlyTheShapeOfAReferenceIsDoubted(t *testing.T) {
	for want, texts := range map[bool][]string{
		false: {
			"hunter2", "Zm9v+/x=", "-a_b", "Müller!", "ann@example.org", "50%#1", "pa$$w0rd", "a:b", "correct horse", "a(b)c", "x[1]", "a{b}", `a\b|'"`,
			"$ummer2024", "$3cret!", "!x", "#1fan", "@dmin", "_a", "%x", "<3you", "[x", "*a*", "k${9", "$2b$12$abc",
		},
		true: {
			"${kafka.password}", "$SHOP_PASSWORD", "{{ kafka_password }}", "${PW:x}", "pre${x}", "$(cat pw)", "`cat pw`", "%PASSWORD%", "@pw@", "#{pw}",
			"<password>", "[password]", "ENC(abc)", "{cipher}abc", "vault:kafka#pw", "op://a/b", "__PASSWORD__", "****", "((pw))", "$password",
			"$PW1", "$env:PW", "{password}", "%(pw)s", "<%= pw %>", "${{ secrets.PW }}", "${PW:-x}", "ref+vault://a", "arn:aws:secretsmanager:x",
		},
	} {
		for _, text := range texts {
			asUser, asPassword := PasswordLogin{User: text, Password: "p"}, PasswordLogin{User: "u", Password: text}
			if asUser.HasReference() != want || asPassword.HasReference() != want {
				t.Errorf("%s: reference must be %v", text, want)
			}
		}
	}
}

func TestAValueOfMavenIsNotTakenForAPassword(t *testing.T) {
	const text = "spring.kafka.jaas:\n  enabled: true\n  login-module: x.PlainLoginModule\n  options:\n    username: ann\n    password: @pw@\n"
	logins, err := ReadLogins(testkit.WriteFile(t, "a.yml", []byte(text+"info: {name: @project.name@}")))
	if err != nil || len(logins) != 1 || !logins[0].HasReference() {
		t.Errorf("got %v, %v", logins, err)
	}
}

// FuzzApplicationFiles leaves out the step that opens the files which a text names.
func FuzzApplicationFiles(f *testing.F) {
	f.Add(springYAML + "a: &a {<<: *a}")
	f.Add(springProperties + "#---\nkafka.admin.[=")
	f.Fuzz(func(t *testing.T, text string) {
		inYAML, _ := yamlDocuments([]byte(text))
		inProperties, _ := propertyDocuments([]byte(text))
		for _, document := range append(inYAML, inProperties...) {
			for _, s := range clientsIn(document) {
				if s.get(jaasKey, "sasl.username", "sasl.password") == "" {
					t.Errorf("a client without a login: %v", s)
				}
			}
		}
	})
}
