package mirror

import (
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func TestAMirrorStopsDeletingWhenItsSourceDoesAndNeverBegins(t *testing.T) {
	for _, c := range []struct{ source, here, want string }{
		{"compact", "delete", "compact"}, {"compact", "compact,delete", "compact"},
		{"delete", "compact", ""}, {"compact,delete", "compact", ""}, {"compact,delete", "delete", ""},
	} {
		if set, _ := follow(values{cleanupPolicy: c.source}, values{cleanupPolicy: c.here}); set[cleanupPolicy] != c.want {
			t.Errorf("%+v: it sets %v", c, set)
		}
	}
}

func TestOnlySettingsThatCostRecordsAreMismatches(t *testing.T) {
	left := values{cleanupPolicy: "delete", retentionMs: "100", retentionBytes: "-1", deleteRetentionMs: "5", "max.message.bytes": "9"}
	for _, c := range []struct {
		name, value string
		costs       bool
	}{
		{cleanupPolicy, "compact", true}, {cleanupPolicy, " delete,delete", false}, {retentionMs, "99", true},
		{retentionMs, "-1", false}, {retentionBytes, "7", true}, {deleteRetentionMs, "1", false},
		{"max.message.bytes", "8", true}, {"message.timestamp.after.max.ms", "1", false},
	} {
		target := maps.Clone(left)
		target[c.name] = c.value
		var want []Mismatch
		if c.costs {
			want = []Mismatch{{Name: c.name, Left: left[c.name], Target: c.value}}
		}
		if diff := cmp.Diff(want, Terms{left}.Mismatches(Terms{target})); diff != "" {
			t.Errorf("%+v: %s", c, diff)
		}
	}
}

func TestTheTermsTellFromWhenRecordsMustStillExist(t *testing.T) {
	const nowMs = 1_000_000
	for _, c := range []struct {
		policy, ms, bytes string
		want              int64
		known             bool
	}{
		{"compact", "1", "1", 0, true}, {"delete", "-1", "-1", 0, true}, {"delete", "100", "5", 0, false},
		{"compact,delete", "100", "-1", nowMs - 100 + clockSlackMs, true},
	} {
		terms := Terms{values{cleanupPolicy: c.policy, retentionMs: c.ms, retentionBytes: c.bytes}}
		if got, known := terms.KeepsSinceMs(nowMs); got != c.want || known != c.known {
			t.Errorf("%+v: %d, %v", c, got, known)
		}
	}
}

// Without a limit from the source, a mirror would get this cluster's default, and refuse records that are an hour ahead.
func TestTheTimestampLimitOfAnOldKafkaIsCopiedAndCompared(t *testing.T) {
	const after, none = "message.timestamp.after.max.ms", "9223372036854775807"
	here := values{after: "3600000"}
	for release, c := range map[string]struct {
		source values
		want   string
	}{
		"2.8":                    {values{timestampDifferenceMs: none}, none},
		"3.9 with the old limit": {values{timestampDifferenceMs: "7200000", after: none}, "7200000"},
		"3.9 with both limits":   {values{timestampDifferenceMs: "7200000", after: "9000000"}, "9000000"},
	} {
		var told []cluster.Setting
		for name, value := range c.source {
			told = append(told, cluster.Setting{Name: name, Value: &value})
		}
		source := valuesOf(told)
		if got := firstSettings(told, here)[after]; got != c.want {
			t.Errorf("%s: the mirror gets %q, want %q", release, got, c.want)
		}
		want := []Mismatch{{Name: after, Left: c.want, Target: here[after]}}
		if d := cmp.Diff(want, Terms{source}.Mismatches(Terms{here})); d != "" {
			t.Errorf("%s: %s", release, d)
		}
	}
}

func TestARatioIsNotCopiedAgainBecauseItIsSpelledInAnotherWay(t *testing.T) {
	const ratio = "min.cleanable.dirty.ratio"
	for here, want := range map[string]string{"1.0": "", "0.5": "1"} {
		if set, _ := follow(values{ratio: "1"}, values{ratio: here}); set[ratio] != want {
			t.Errorf("with %s here, it sets %v", here, set)
		}
	}
}
