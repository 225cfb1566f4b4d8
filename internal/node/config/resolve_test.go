package config

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func values(kv ...string) map[string]string {
	m := map[string]string{}
	for i := 0; i < len(kv); i += 2 {
		m[kv[i]] = kv[i+1]
	}
	return m
}

// TestDescribeConfigsC055: DescribeConfigs of a topic with two overrides (case C055).
func TestDescribeConfigsC055(t *testing.T) {
	r := Effective(ScopeTopic, Layer{SourceTopic, values("retention.ms", "1000000", "max.message.bytes", "2000000")})
	want := map[string][]Entry{
		"max.message.bytes": {{"max.message.bytes", "2000000", SourceTopic}, {"message.max.bytes", "1048588", SourceDefault}},
		"retention.ms":      {{"retention.ms", "1000000", SourceTopic}},
		"segment.bytes":     {{"log.segment.bytes", "1073741824", SourceDefault}},
		"flush.ms":          nil,
	}
	for name, w := range want {
		if diff := cmp.Diff(w, r.Synonyms(name)); diff != "" {
			t.Errorf("%s: -want +got\n%s", name, diff)
		}
	}
	types := map[string]Type{"retention.ms": 5, "max.message.bytes": 3, "cleanup.policy": 7, "preallocate": 1, "min.cleanable.dirty.ratio": 6}
	for name, typ := range types {
		if d := r.Describe(name); d.Type != typ {
			t.Errorf("%s has type %d, want %d", name, d.Type, typ)
		}
	}
	if d := r.Describe("cleanup.policy"); d.Source != SourceDefault || *d.Value != "delete" {
		t.Errorf("untouched key: %+v", d)
	}
	if n := len(r.Names()); n < 25 {
		t.Errorf("only %d topic settings", n)
	}
}

// TestRetentionFamily: log.retention.ms wins over minutes, and minutes over hours,
// whatever layers they are in. The synonyms begin with log.retention.ms.
func TestRetentionFamily(t *testing.T) {
	for _, tc := range []struct {
		name   string
		static map[string]string
		wantMs int64
		source Source
		list   string
	}{
		{"nothing", nil, 604800000, SourceDefault, ""},
		{"hours", values("log.retention.hours", "1"), 3600000, SourceDefault, ""},
		{"minutes beat hours", values("log.retention.hours", "1", "log.retention.minutes", "2"), 120000, SourceDefault, ""},
		{"ms beats both", values("log.retention.hours", "1", "log.retention.minutes", "2", "log.retention.ms", "3"), 3, SourceStatic,
			"log.retention.ms/4 log.retention.minutes/4 log.retention.hours/4 log.retention.hours/5"},
		{"negative is no limit", values("log.retention.hours", "-5"), -1, SourceDefault, ""},
		{"negative ms too", values("log.retention.ms", "-5"), -1, SourceStatic, "log.retention.ms/4 log.retention.hours/5"},
	} {
		r := Effective(ScopeTopic, Layer{SourceStatic, tc.static})
		if got := r.Long("retention.ms"); got != tc.wantMs {
			t.Errorf("%s: retention.ms = %d, want %d", tc.name, got, tc.wantMs)
		}
		if got := r.Source("retention.ms"); got != tc.source {
			t.Errorf("%s: source %v, want %v", tc.name, got, tc.source)
		}
		if got := listing(r.Synonyms("retention.ms")); got != tc.list {
			t.Errorf("%s: synonyms %q, want %q", tc.name, got, tc.list)
		}
	}
}

func listing(entries []Entry) string {
	var parts []string
	for _, e := range entries {
		parts = append(parts, e.Name+"/"+string(rune('0'+e.Source)))
	}
	return strings.Join(parts, " ")
}

// TestLayers: a topic's own value wins over the broker's, that over the cluster's, that
// over the file, and the default comes last.
func TestLayers(t *testing.T) {
	layers := []Layer{
		{SourceStatic, values("log.segment.bytes", "4000000")},
		{SourceDynamicDefaultBroker, values("log.segment.bytes", "3000000")},
		{SourceDynamicBroker, values("log.segment.bytes", "2000000")},
		{SourceTopic, values("segment.bytes", "1100000")},
	}
	want := []int{1073741824, 4000000, 3000000, 2000000, 1100000}
	sources := []Source{SourceDefault, SourceStatic, SourceDynamicDefaultBroker, SourceDynamicBroker, SourceTopic}
	for n := range len(layers) + 1 {
		r := Effective(ScopeTopic, layers[:n]...)
		if got := r.Int("segment.bytes"); got != want[n] || r.Source("segment.bytes") != sources[n] {
			t.Errorf("%d layers: %d from %v, want %d from %v", n, got, r.Source("segment.bytes"), want[n], sources[n])
		}
	}
}

func TestSensitiveValuesAreHidden(t *testing.T) {
	r := Effective(ScopeBroker, Layer{SourceStatic, values("ssl.key.password", "secret", "rsm.config.token", "secret", "listener.name.x.ssl.key.password", "secret")})
	for _, n := range []string{"ssl.key.password", "rsm.config.token", "listener.name.x.ssl.key.password"} {
		d := r.Describe(n)
		if !d.Sensitive || d.Value != nil {
			t.Errorf("%s shows %+v", n, d)
		}
		for _, s := range d.Synonyms {
			if s.Value != nil {
				t.Errorf("%s shows its synonym", n)
			}
		}
	}
	err := Validate(ScopeBroker, "sasl.login.refresh.buffer.seconds", "many")
	if err == nil || !strings.Contains(err.Error(), "many") {
		t.Errorf("a plain value is hidden: %v", err)
	}
}

func TestCanonicalValues(t *testing.T) {
	r := Effective(ScopeTopic, Layer{SourceTopic, values("unclean.leader.election.enable", " TRUE ", "cleanup.policy", "delete , compact", "segment.ms", " 007 ")})
	for name, want := range map[string]string{"unclean.leader.election.enable": "true", "cleanup.policy": "delete,compact", "segment.ms": "7"} {
		if got := *r.Describe(name).Value; got != want {
			t.Errorf("%s prints %q, want %q", name, got, want)
		}
	}
	twice := Effective(ScopeTopic, Layer{SourceTopic, values("cleanup.policy", "delete,delete")}).Describe("cleanup.policy")
	if *twice.Value != "delete" || *twice.Synonyms[0].Value != "delete" {
		t.Errorf("a policy given twice prints %q, its synonym %q", *twice.Value, *twice.Synonyms[0].Value)
	}
	c := ToTopicConfig(r)
	if !c.UncleanLeaderElectionEnable || !c.CleanupCompact || !c.CleanupDelete || c.SegmentMs != 7 {
		t.Errorf("typed values: %+v", c)
	}
}

// TestLayerOrderDoesNotMatter: only the sources decide which layer wins.
func TestLayerOrderDoesNotMatter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		layers := []Layer{
			{SourceStatic, values("log.retention.ms", "1", "min.insync.replicas", "5")},
			{SourceDynamicDefaultBroker, values("min.insync.replicas", "4")},
			{SourceDynamicBroker, values("log.retention.hours", "3")},
			{SourceTopic, values("retention.bytes", "9")},
		}
		shuffled := rapid.Permutation(layers).Draw(t, "layers")
		a, b := Effective(ScopeTopic, layers...), Effective(ScopeTopic, shuffled...)
		if diff := cmp.Diff(ToTopicConfig(a), ToTopicConfig(b)); diff != "" {
			t.Fatal(diff)
		}
		for _, n := range a.Names() {
			if diff := cmp.Diff(a.Describe(n), b.Describe(n)); diff != "" {
				t.Fatalf("%s: %s", n, diff)
			}
		}
	})
}

func TestValidateTopic(t *testing.T) {
	for _, tc := range []struct{ key, value, want string }{
		{"segment.bytes", "1048576", ""},
		{"segment.bytes", "1048575", "at least 1048576"},
		{"internal.segment.bytes", "1024", ""},
		{"min.insync.replicas", "0", "at least 1"},
		{"cleanup.policy", "", ""},
		{"cleanup.policy", "compact,delete", ""},
		{"cleanup.policy", "compact,compact", ""},
		{"cleanup.policy", "compact,", "empty element"},
		{"cleanup.policy", "shred", "not one of compact, delete"},
		{"retention.ms", "-1", ""},
		{"retention.ms", "-2", "at least -1"},
		{"retention.ms", "1e3", "whole number"},
		{"retention.ms", "99999999999999999999", "64 bits"},
		{"max.message.bytes", "2147483648", "32 bits"},
		{"min.cleanable.dirty.ratio", "1.5", "between 0 and 1"},
		{"min.cleanable.dirty.ratio", "NaN", "between 0 and 1"},
		{"compression.type", "zip", "one of uncompressed"},
		{"compression.gzip.level", "0", "between 1 and 9"},
		{"compression.gzip.level", "-1", ""},
		{"compression.zstd.level", "23", "between -131072 and 22"},
		{"message.timestamp.type", "createTime", "CreateTime"},
		{"preallocate", "True", ""},
		{"preallocate", "yes", "true or false"},
		{"leader.replication.throttled.replicas", "0:1,2:3", ""},
		{"leader.replication.throttled.replicas", "*", ""},
		{"leader.replication.throttled.replicas", "0-1", "PARTITION:BROKER"},
		{"durability", "replicated", ""},
		{"durability", "fast", "strict, replicated or relaxed"},
		{"min.compaction.lag.ms", "9223372036854775807", ""},
		{"message.format.version", "3.0", "no such topic setting"},
	} {
		err := ValidateTopic(nil, map[string]string{tc.key: tc.value})
		checkError(t, tc.key+"="+tc.value, err, tc.want)
	}
	err := ValidateTopic(nil, values("min.compaction.lag.ms", "2", "max.compaction.lag.ms", "1"))
	checkError(t, "lags", err, "more than max.compaction.lag.ms")
}

func checkError(t *testing.T, what string, err error, want string) {
	t.Helper()
	switch {
	case want == "" && err != nil:
		t.Errorf("%s: refused: %v", what, err)
	case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
		t.Errorf("%s: error %v, want one with %q", what, err, want)
	}
}

func TestValidateGroup(t *testing.T) {
	for _, tc := range []struct{ key, value, want string }{
		{"consumer.session.timeout.ms", "45000", ""},
		{"consumer.session.timeout.ms", "1000", "group.consumer.min.session.timeout.ms"},
		{"consumer.heartbeat.interval.ms", "20000", "group.consumer.max.heartbeat.interval.ms"},
		{"share.auto.offset.reset", "by_duration:PT1H", ""},
		{"share.auto.offset.reset", "by_duration:1h", "ISO 8601"},
		{"share.isolation.level", "read_committed", ""},
		{"streams.num.standby.replicas", "3", "group.streams.max.standby.replicas"},
		{"consumer.sesion.timeout.ms", "1", "did you mean consumer.session.timeout.ms"},
	} {
		checkError(t, tc.key+"="+tc.value, ValidateGroup(nil, map[string]string{tc.key: tc.value}), tc.want)
	}
}

// TestValidateBroker: a change at run time must obey the same rules as the file,
// including those between settings in different layers.
func TestValidateBroker(t *testing.T) {
	const cluster, broker = SourceDynamicDefaultBroker, SourceDynamicBroker
	for _, tc := range []struct {
		layer      Source
		key, value string
		want       string
	}{
		{cluster, "log.segment.bytes", "2000000", ""},
		{cluster, "log.segment.bytes", "5", "at least 1048576"},
		{cluster, "log.retention.ms", "0", "log.retention.ms=0: must be -1 (no limit) or at least 1"},
		{broker, "log.retention.ms", "0", "log.retention.ms=0: must be -1 (no limit) or at least 1"},
		{cluster, "log.retention.ms", "-5", ""},
		{cluster, "group.consumer.assignment.interval.ms", "2000000000", "more than group.consumer.max.assignment.interval.ms"},
		{cluster, "group.consumer.assignment.interval.ms", "15000", ""},
		{cluster, "group.share.assignment.interval.ms", "2000000000", "more than group.share.max.assignment.interval.ms"},
		{cluster, "max.connections", "0", "must be at least 1"},
		{cluster, "max.connections.per.ip", "0", "nobody could connect"},
		{cluster, "max.connections.per.ip.overrides", "10.0.0.1", "not HOST:COUNT"},
		{cluster, "max.connections.per.ip.overrides", "a b:5", "not HOST:COUNT"},
		{cluster, "log.cleaner.threads", "100000", "must be more than 1 MiB for each of log.cleaner.threads"},
		{cluster, "cordoned.log.dirs", "*", "name the broker"},
		{broker, "listeners", "PLAINTEXT://127.0.0.1:1", "restart"},
		{broker, "listener.security.protocol.map", "PLAINTEXT:SSL", "restart"},
		{cluster, "num.recovery.threads.per.data.dir", "3", "restart"},
		{cluster, "num.partitions", "3", "restart"},
		{broker, "ssl.key.password", "x", "set listener.name.LISTENER.ssl.key.password"},
		{cluster, "listener.name.internal.ssl.key.password", "x", "name the broker"},
		{broker, "listener.name.internal.ssl.key.password", "x", ""},
		{broker, "listener.name.internal.ssl.client.auth", "required", "restart"},
		{broker, "listener.name.internal.scram-sha-256.sasl.jaas.config", "x", "cannot change at run time"},
		{broker, "listener.name.internal.nonsense", "x", "no such broker setting"},
		{broker, "leader.replication.throttled.rate", "100", ""},
	} {
		checkError(t, tc.key, ValidateBroker(nil, Layer{tc.layer, values(tc.key, tc.value)}), tc.want)
	}

	overrides := values("max.connections.per.ip.overrides", "10.0.0.1:5")
	nobodyElse := Layer{cluster, values("max.connections.per.ip", "0")}
	checkError(t, "both layers together", ValidateBroker(nil, nobodyElse, Layer{SourceStatic, overrides}), "")
	checkError(t, "the other one is taken away", ValidateBroker(overrides, Layer{broker, nil}, nobodyElse), "nobody could connect")
	left := values("num.partitions", "3") // set before, when it could still change at run time
	checkError(t, "what stays as it is", ValidateBroker(left, Layer{cluster, left}), "")
}

func TestValidateClientMetrics(t *testing.T) {
	checkError(t, "interval", Validate(ScopeClientMetrics, "interval.ms", "99"), "between 100 and 3600000")
	checkError(t, "match", Validate(ScopeClientMetrics, "match", "client_id=a.*"), "")
	checkError(t, "match", Validate(ScopeClientMetrics, "match", "client_ip=a"), "not one of")
	checkError(t, "match", Validate(ScopeClientMetrics, "match", "client_id=("), "does not compile")
}

func TestNearest(t *testing.T) {
	for name, want := range map[string]string{
		"retention.msec": "retention.ms", "clean.policy": "cleanup.policy", "min.insync.replica": "min.insync.replicas",
		"completely.different.thing.altogether": "", "log.segment.bytes": "segment.bytes",
	} {
		if got := Nearest(ScopeTopic, name); got != want {
			t.Errorf("Nearest(%q) = %q, want %q", name, got, want)
		}
	}
}

func TestADoubleIsDescribedAsKafkaPrintsIt(t *testing.T) {
	const name = "min.cleanable.dirty.ratio"
	for written, want := range map[string]string{
		"0.10": "0.1", "1": "1.0", " 0": "0.0", ".001": "0.001", "0.0001": "1.0E-4", "12500000": "1.25E7",
		"1.7976931348623157E308": "1.7976931348623157E308",
	} {
		r := Effective(ScopeTopic, Layer{SourceTopic, values(name, written)})
		if got := *r.Describe(name).Value; got != want {
			t.Errorf("%q is described as %q, want %q", written, got, want)
		}
	}
}
