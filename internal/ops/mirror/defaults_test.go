package mirror

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func overlaid(defaults, overrides values) values {
	all := maps.Clone(defaults)
	maps.Copy(all, overrides)
	return all
}

func describedWith(defaults, overrides values) (settings []cluster.Setting) {
	for name, value := range overlaid(defaults, overrides) {
		s := cluster.Setting{Name: name, Value: &value, Source: "DEFAULT_CONFIG"}
		if _, own := overrides[name]; own {
			s.Source = "DYNAMIC_TOPIC_CONFIG"
		}
		settings = append(settings, s)
	}
	return settings
}

func TestAnAddedOverrideIsJudgedByWhatItsRemovalWouldDo(t *testing.T) {
	const size = "max.message.bytes"
	old := values{cleanupPolicy: "delete", retentionMs: "30", minInSyncReplicas: "2", size: "9"}
	for _, c := range []struct {
		name, override string
		declared       values
		brokers        []string
		want           string
	}{
		{retentionMs, "30", nil, []string{"7"}, "risk: [tidemark config set --cluster log.retention.ms=30 -b x]"},
		{retentionMs, "30", nil, []string{"30", "7", "90"}, "risk: [tidemark"},
		{retentionMs, "30", nil, []string{"-1"}, "other: []"},
		{retentionMs, "30", nil, []string{"30", "30"}, "needless"},
		{retentionMs, "90", nil, []string{"30"}, "nothing"},
		{retentionMs, "30", nil, nil, "nothing"},
		{retentionMs, "30", values{retentionMs: "30"}, []string{"30"}, "nothing"},
		{retentionMs, "30", values{cleanupPolicy: "compact"}, []string{"7"}, "other: []"},
		{cleanupPolicy, "delete", nil, []string{"compact"}, "risk: []"},
		{minInSyncReplicas, "2", nil, []string{"1"}, "risk: [tidemark"},
		{size, "9", nil, []string{"1"}, "other: []"},
	} {
		var brokers []values
		for _, value := range c.brokers {
			brokers = append(brokers, overlaid(old, values{c.name: value}))
		}
		theirs := map[string][]cluster.Setting{"t": describedWith(old, c.declared)}
		found := judgeDefaults(theirs, map[string]values{"t": {c.name: c.override}}, brokers, "old", " -b x")
		got := "nothing"
		switch {
		case len(found.needless) > 0:
			got = "needless"
		case len(found.Risks) > 0:
			got = fmt.Sprint("risk: ", found.Risks[0].Commands)
		case len(found.Others) > 0:
			got = fmt.Sprint("other: ", found.Others[0].Commands)
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestAMirrorInheritsOnlyWhatEveryBrokerHasTold(t *testing.T) {
	old := values{cleanupPolicy: "", retentionMs: "30", "segment.ms": "5"}
	shorter := overlaid(old, values{retentionMs: "7"})
	for name, c := range map[string]struct {
		controller values
		brokers    []values
		want       values
	}{
		"the controller differs": {shorter, []values{old, old}, values{}},
		"the brokers differ":     {old, []values{shorter, shorter}, values{retentionMs: "30"}},
		"one broker differs":     {old, []values{old, shorter}, values{retentionMs: "30"}},
		"no broker tells":        {old, nil, values{cleanupPolicy: "", retentionMs: "30"}},
	} {
		got := firstSettings(describedWith(old, nil), reliableDefaults(c.controller, c.brokers))
		if !maps.Equal(got, c.want) {
			t.Errorf("%s: the mirror gets %v, want %v", name, got, c.want)
		}
	}
}

func TestAnUnchangedDeclarationCostsRecordsOnlyAfterAWarning(t *testing.T) {
	settings := rapid.Custom(func(t *rapid.T) values {
		v := values{cleanupPolicy: rapid.SampledFrom([]string{"delete", "compact", "compact,delete"}).Draw(t, "policy")}
		for _, name := range limits {
			v[name] = rapid.SampledFrom([]string{"-1", "7", "30"}).Draw(t, name)
		}
		return v
	})
	rapid.Check(t, func(t *rapid.T) {
		old, here, declared := settings.Draw(t, "old"), settings.Draw(t, "here"), settings.Draw(t, "declared")
		for _, name := range slices.Sorted(maps.Keys(declared)) {
			if rapid.Bool().Draw(t, "inherits "+name) {
				delete(declared, name)
			}
		}
		source := describedWith(old, declared)
		if got := firstSettings(source, old); !maps.Equal(got, declared) {
			t.Fatalf("with the same defaults, the mirror gets %v", got)
		}
		first := firstSettings(source, here)
		if got := overlaid(here, first); !maps.Equal(got, valuesOf(source)) {
			t.Fatalf("the mirror has %v in force", got)
		}
		found := judgeDefaults(map[string][]cluster.Setting{"t": source}, map[string]values{"t": first}, []values{here}, "old", "")
		costs := Terms{valuesOf(source)}.Mismatches(Terms{overlaid(here, declared)})
		if len(found.Risks) != len(costs) || len(found.needless) > 0 {
			t.Fatalf("the declaration costs %v, and the judgement is %+v", costs, found)
		}
	})
}
