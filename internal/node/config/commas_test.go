package config

import (
	"slices"
	"testing"
)

func TestEveryListMayEndWithAComma(t *testing.T) {
	names := slices.Concat(untypedLists, []string{"listener.name.inside.sasl.enabled.mechanisms"})
	for _, key := range tableOf(ScopeBroker).keys {
		if key.Type == TypeList && key.Name != "config.providers" {
			names = append(names, key.Name)
		}
	}
	for _, name := range names {
		if _, known := Lookup(ScopeBroker, name); !known {
			t.Errorf("%s is no setting", name)
		}
		for typed, want := range map[string]string{"a,b,": "a,b", "a, b , ": "a, b", "a,,": "a", "a,,b": "a,,b", ",": ","} {
			l := newLoader(ServerSources{Set: []string{name + "=" + typed}})
			if err := l.readSources(); err != nil || l.values[name].value != want {
				t.Errorf("%s=%s is read as %q, want %q: %v", name, typed, l.values[name].value, want, err)
			}
		}
	}
}

func TestATrailingCommaChangesNoNode(t *testing.T) {
	for name, env := range map[string]string{
		"the listeners follow from it": "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://east:9092,",
		"the server appends to it": `TIDEMARK_LISTENERS=INSIDE://east:9092, TIDEMARK_LISTENER_SECURITY_PROTOCOL_MAP=INSIDE:PLAINTEXT,
			TIDEMARK_PROCESS_ROLES=broker,controller,`,
		"a provider gives it": `TIDEMARK_CONFIG_PROVIDERS=env, OURS=PLAINTEXT://east:9092, TIDEMARK_LISTENERS=${env:OURS}
			TIDEMARK_CONFIG_PROVIDERS_ENV_CLASS=org.apache.kafka.common.config.provider.EnvVarConfigProvider`,
	} {
		c, err := LoadServer(disk{}.with(env))
		if err != nil || len(c.Advertised) != 1 || c.Advertised[0].Host != "east" {
			t.Errorf("%s: advertises %v: %v", name, c.Advertised, err)
		}
	}
	if voters, err := ParseInitialControllers("1@east:9093:5L6g3nShT-eMCtK--X86sw,"); err != nil || len(voters) != 1 {
		t.Errorf("the initial controllers are %v: %v", voters, err)
	}
}

func TestAPasswordKeepsItsLastComma(t *testing.T) {
	l := newLoader(ServerSources{Set: []string{"ssl.key.password=secret,"}})
	if err := l.readSources(); err != nil || l.values["ssl.key.password"].value != "secret," {
		t.Errorf("it is read as %q: %v", l.values["ssl.key.password"].value, err)
	}
}
