package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestAValueIsReadAsIfPastedIntoAPropertiesFile(t *testing.T) {
	const start = plainModule + " required"
	for value, billing := range map[string]string{
		start + " \\\n  user_shop=\"one\" \\\n  user_billing=\\\"two\\\";\n": "two",
		start + " \\\r\n  user_shop=\"one\" user_billing=\"two\";\\":         "two",
		start + ` \ user_shop="one" \ user_billing="two";`:                   "two",
		start + ` user_shop="one" user_billing="\u00fc\ud83d\ude00\\"";`:     "ü😀\"",
		start + "\n  user_shop=\"one\"\n  user_billing=\"t\\\"wo\";\n":       `t"wo`, // not for a properties file
	} {
		src := disk{}.with("KAFKA_LISTENERS=OUT://localhost:1 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=OUT:SASL_PLAINTEXT " +
			"KAFKA_INTER_BROKER_LISTENER_NAME=OUT KAFKA_SASL_ENABLED_MECHANISMS=PLAIN")
		src.Env = append(src.Env, "KAFKA_LISTENER_NAME_OUT_PLAIN_SASL_JAAS_CONFIG="+value)
		c, err := LoadServer(src)
		if diff := cmp.Diff(map[string]string{"shop": "one", "billing": billing}, c.SASL["OUT"].PlainUsers()); err != nil || diff != "" {
			t.Errorf("%q: %v\n%s", value, err, diff)
		}
	}
	c := mustLoad(t, disk{}.with(`KAFKA_BROKER_RACK=a\b KAFKA_LOG_DIRS=c\d TIDEMARK_SUPER_USERS=User:e\f`))
	if *c.Rack != "ab" || c.MetadataDir != `c\d` || c.Static.Values["super.users"] != `User:e\f` {
		t.Errorf("%v", c.Static.Values)
	}
	wantWarning(t, c, "KAFKA_BROKER_RACK loses a backslash")
}

const (
	bitnamiWithSASL = `KAFKA_CFG_NODE_ID=0 KAFKA_CFG_PROCESS_ROLES=controller,broker KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093
		KAFKA_CFG_LISTENERS=CLIENT://:9092,INTERNAL://:9094,CONTROLLER://:9093 KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
		KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
		KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INTERNAL KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
		KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN `
	bitnamiNodeLogins = "KAFKA_CONTROLLER_USER=voter KAFKA_CONTROLLER_PASSWORD=one KAFKA_INTER_BROKER_USER=broker KAFKA_INTER_BROKER_PASSWORD=two "
	bitnamiWithLogins = bitnamiWithSASL + bitnamiNodeLogins + `KAFKA_CLIENT_USERS=shop,billing KAFKA_CLIENT_PASSWORDS=three,fo"ur `
)

func TestBitnamisVariablesForLoginsCount(t *testing.T) {
	c := mustLoad(t, disk{}.with(bitnamiWithLogins))
	for listener, want := range map[string]map[string]string{
		"CLIENT":     {"shop": "three", "billing": `fo"ur`},
		"INTERNAL":   {"shop": "three", "billing": `fo"ur`, "broker": "two"},
		"CONTROLLER": {"voter": "one"},
	} {
		if diff := cmp.Diff(want, c.SASL[listener].PlainUsers()); diff != "" {
			t.Errorf("%s: %s", listener, diff)
		}
	}
	if diff := cmp.Diff(map[string]NodeLogin{"CONTROLLER": {"PLAIN", "voter", "one"}, "INTERNAL": {"PLAIN", "broker", "two"}}, c.NodeLogins); diff != "" {
		t.Error(diff)
	}
	if len(c.SASL["CLIENT"].Mechanisms) != 3 || len(c.SASL["CONTROLLER"].Mechanisms) != 1 {
		t.Errorf("mechanisms: %v", c.SASL)
	}
	if len(c.FirstUsers) != 4 || !slices.Contains(c.FirstUsers, NodeLogin{"SCRAM-SHA-512", "shop", "three"}) {
		t.Errorf("first users: %v", c.FirstUsers)
	}
	if all := strings.Join(c.Warnings, "\n"); strings.Contains(all, "no effect") || strings.Contains(all, "not in force") {
		t.Errorf("warnings: %s", all)
	}
}

func TestBitnamisLoginsOnNodesWithOneRole(t *testing.T) {
	broker := mustLoad(t, disk{}.with(bitnamiWithLogins+
		"KAFKA_CFG_NODE_ID=1 KAFKA_CFG_PROCESS_ROLES=broker KAFKA_CFG_LISTENERS=CLIENT://:9092,INTERNAL://:9094"))
	if broker.NodeLogins["CONTROLLER"].User != "voter" || broker.NodeLogins["INTERNAL"].User != "broker" {
		t.Errorf("a broker logs in as %v", broker.NodeLogins)
	}
	controller := mustLoad(t, disk{}.with(bitnamiWithLogins+"KAFKA_CFG_PROCESS_ROLES=controller KAFKA_CFG_LISTENERS=CONTROLLER://:9093"))
	if len(controller.FirstUsers) != 4 {
		t.Errorf("a controller stores %v", controller.FirstUsers)
	}
}

func TestOwnLoginsWinOverBitnamisAndNoPasswordHasADefault(t *testing.T) {
	const file = "KafkaServer { " + plainModule + ` required username="ann" password="five" user_ann="five"; };`
	for _, c := range []struct {
		files        disk
		env, warning string
		want         map[string]string
	}{
		{disk{"/run/pw": "six\n"}, "KAFKA_CLIENT_PASSWORDS_FILE=/run/pw", "", map[string]string{"user": "six"}},
		{disk{}, "KAFKA_CLIENT_USERS=shop", "KAFKA_CLIENT_PASSWORDS is not set", map[string]string{}},
		{disk{}, "", "KAFKA_CLIENT_PASSWORDS is not set", map[string]string{}},
		{disk{"/opt/bitnami/kafka/config/kafka_jaas.conf": file}, "KAFKA_CLIENT_PASSWORDS=six", "KAFKA_CLIENT_PASSWORDS, ", map[string]string{"ann": "five"}},
		{disk{"/j": file}, "KAFKA_CLIENT_PASSWORDS=six EXTRA_ARGS=-Djava.security.auth.login.config=/j", "without a JAAS file", map[string]string{"ann": "five"}},
	} {
		got := mustLoad(t, c.files.with(bitnamiWithSASL+bitnamiNodeLogins+c.env))
		if diff := cmp.Diff(c.want, got.SASL["CLIENT"].PlainUsers()); diff != "" {
			t.Errorf("%s: %s", c.env, diff)
		}
		wantWarning(t, got, c.warning)
	}
}

func TestNoRefusalHidesAWarning(t *testing.T) {
	withoutBitnami := strings.ReplaceAll(bitnamiWithLogins, "KAFKA_CFG_", "KAFKA_")
	for _, c := range []struct{ env, refusal, warning string }{
		{withoutBitnami, "has GSSAPI", "KAFKA_CLIENT_PASSWORDS, KAFKA_CLIENT_USERS"},
		{bitnamiWithSASL, "needs username", "KAFKA_CONTROLLER_PASSWORD is not set"},
		{bitnamiWithLogins + "KAFKA_CLIENT_USERS=shop JMX_PORT=1", "one password for each user", "JMX_PORT: no effect"},
		{"KAFKA_NODE_ID_COMMAND=x KAFKA_NUM_PARTITONS=3", "shell command", "did you mean num.partitions?"},
		{"KAFKA_NUM_PARTITIONS=many KAFKA_ZOOKEEPER_USER=a", "whole number", "zookeeper.user is ignored"},
	} {
		got, err := LoadServer(disk{}.with(c.env))
		checkError(t, c.env, err, c.refusal)
		wantWarning(t, got, c.warning)
	}
}

func TestAVariableOfTheScriptsWithoutEffectIsNamed(t *testing.T) {
	for _, row := range scriptVariables {
		for _, pattern := range row.names {
			name := strings.ReplaceAll(pattern, "*", "KEY")
			if row.whyIgnored != "" {
				wantWarning(t, mustLoad(t, disk{}.with("KAFKA_NODE_ID=1 "+name+"=x")), name+": no effect")
			}
		}
	}
}

func TestTheLogLevelOfAnotherProgramIsNoSetting(t *testing.T) {
	if c := mustLoad(t, disk{}.with("KAFKA_LOG_LEVEL=OFF")); c.LogLevel != "INFO" {
		t.Errorf("the level is %s", c.LogLevel)
	}
	if c := mustLoad(t, disk{}.with("TIDEMARK_LOG_LEVEL=DEBUG")); c.LogLevel != "DEBUG" {
		t.Errorf("by the server's own variable, the level is %s", c.LogLevel)
	}
}

func TestFileNameOfAStoreWinsAsInTheImages(t *testing.T) {
	const store = " KAFKA_SSL_KEYSTORE_TYPE=PEM KAFKA_SSL_KEYSTORE_FILENAME=a.pem KAFKA_SSL_KEYSTORE_LOCATION=/b.pem " +
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SSL:SSL,OUT:SSL KAFKA_INTER_BROKER_LISTENER_NAME="
	for listener, want := range map[string]string{"SSL": "/etc/kafka/secrets/a.pem", "OUT": "/b.pem"} {
		c := mustLoad(t, disk{}.with("KAFKA_ADVERTISED_LISTENERS="+listener+"://h:1"+store+listener))
		if got := c.TLS[listener].Keystore.Location; got != want {
			t.Errorf("%s has %s", listener, got)
		}
		wantWarning(t, c, "has no effect")
	}
}
