package config

import (
	"strings"
	"testing"
)

const (
	someLogID = "AAAAAAAAAAAAAAAAAAAAAg"
	someURL   = BucketSetting + "=s3://bucket/prefix\n"
)

// pairs reads KEY=VALUE pairs that are separated by spaces.
func pairs(text string) map[string]string {
	all := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		all[key] = value
	}
	return all
}

func TestTieredTopicsHaveTheChecksOfLogConfig(t *testing.T) {
	const on = "remote.storage.enable=true "
	const tiered = on + "remote.log.id=" + someLogID
	for _, tc := range []struct{ stored, own, broker, want string }{
		{own: on},
		{own: on + "cleanup.policy="},
		{own: on + "cleanup.policy=delete,compact", want: "cannot be compacted"},
		{own: on, broker: "log.cleanup.policy=compact", want: "cleanup.policy is compact"},
		{own: on + "cleanup.policy=delete", broker: "log.cleanup.policy=compact"},
		{own: on + "retention.ms=5 local.retention.ms=5"},
		{own: on + "retention.ms=5 local.retention.ms=6", want: "more than retention.ms, which is 5"},
		{own: on + "retention.ms=5 local.retention.ms=-1", want: "more than retention.ms"},
		{own: on + "retention.ms=5", broker: "log.local.retention.ms=6", want: "local.retention.ms=6"},
		{own: on + "retention.ms=-1 local.retention.ms=-1"},
		{own: on + "retention.bytes=0 local.retention.bytes=1", want: "more than retention.bytes"},
		{own: on + "retention.bytes=-7 local.retention.bytes=1"},
		{own: on + "local.retention.ms=5 remote.copy.lag.ms=5"},
		{own: on + "local.retention.ms=5 remote.copy.lag.ms=6", want: "more than local.retention.ms, which is 5"},
		{own: on + "retention.bytes=5 remote.copy.lag.bytes=6", want: "more than local.retention.bytes, which is 5"},
		{own: on + "remote.copy.lag.bytes=6"},
		{own: on + "remote.log.copy.disable=true"},
		{own: on + "remote.log.copy.disable=true retention.ms=5 local.retention.ms=5"},
		{own: on + "remote.log.copy.disable=true local.retention.bytes=5", want: "while remote.log.copy.disable is true"},
		{own: "retention.ms=5 local.retention.ms=6 cleanup.policy=compact remote.log.copy.disable=true"},
		{stored: tiered, own: "remote.storage.enable=false", want: "deletes the records in the bucket"},
		{stored: tiered, own: "", want: "deletes the records in the bucket"},
		{stored: tiered, own: "remote.storage.enable=false remote.log.delete.on.disable=true"},
		{stored: on, own: "remote.storage.enable=false"}, // it has no id, so the bucket has nothing
		{own: "remote.log.restore=" + someLogID + "/1", want: "needs remote.storage.enable=true"},
		{own: on + "remote.log.id=../other", want: "must be an id"},
		{own: on + "remote.log.restore=" + someLogID, want: "must be ID/EPOCH"},
		{own: on + "remote.log.restore=" + someLogID + "/2147483647", want: "must be ID/EPOCH"},
	} {
		err := ValidateTopic(pairs(tc.stored), pairs(tc.own), Layer{Source: SourceStatic, Values: pairs(tc.broker)})
		checkError(t, tc.own+" on "+tc.broker, err, tc.want)
	}
}

func TestNoDefaultOfABrokerCompactsATieredTopic(t *testing.T) {
	for _, source := range []Source{SourceStatic, SourceDynamicDefaultBroker, SourceDynamicBroker} {
		for policy, deletes := range map[string]bool{"compact": false, "compact,delete": true} {
			broker := Layer{Source: source, Values: pairs("log.cleanup.policy=" + policy)}
			own := Layer{Source: SourceTopic, Values: pairs("remote.storage.enable=true remote.log.id=" + someLogID)}
			if c := ToTopicConfig(Effective(ScopeTopic, broker, own)); c.CleanupCompact || c.CleanupDelete != deletes {
				t.Errorf("%s from %v: compacts %v, deletes %v", policy, source, c.CleanupCompact, c.CleanupDelete)
			}
			if !ToTopicConfig(Effective(ScopeTopic, broker)).CleanupCompact {
				t.Errorf("%s from %v: another topic is not compacted", policy, source)
			}
		}
	}
}

func TestLocalRetentionAndCopyLagFollowTheSettingsThatTheyStandFor(t *testing.T) {
	for own, want := range map[string][4]int64{
		"retention.bytes=9 retention.ms=8":                                      {9, 8, 9, 0},
		"local.retention.bytes=3 local.retention.ms=2 remote.copy.lag.ms=-1":    {3, 2, 3, 2},
		"cleanup.policy= retention.bytes=9 local.retention.ms=2 retention.ms=8": {-1, 2, -1, 0},
	} {
		c := ToTopicConfig(Effective(ScopeTopic, Layer{Source: SourceTopic, Values: pairs(own)}))
		localBytes, localMs := c.LocalRetention()
		lagBytes, lagMs := c.RemoteCopyLag()
		if got := [4]int64{localBytes, localMs, lagBytes, lagMs}; got != want {
			t.Errorf("%s: %v, want %v", own, got, want)
		}
	}
}

// Programs that copy settings, such as MirrorMaker, leave out what is read-only.
func TestOnlyTheSettingsOfTheBucketAndTheLineageAreReadOnlyForATopic(t *testing.T) {
	for _, k := range Topic() {
		want := k.Name == "remote.log.id" || k.Name == "remote.log.restore" || k.Name == "mirror.lineage"
		if got := Effective(ScopeTopic).Describe(k.Name).ReadOnly; got != want {
			t.Errorf("%s: read-only is %v", k.Name, got)
		}
	}
}

func TestDefaultsOfLocalRetentionAreCheckedOnlyWithABucket(t *testing.T) {
	const tooLong = "log.retention.hours=1\nlog.local.retention.ms=3600001"
	_, err := load(tooLong)
	checkError(t, "without a bucket", err, "")
	_, err = load(someURL + tooLong)
	checkError(t, "with a bucket", err, "more than log.retention.ms, which is 3600000")
	change := Layer{Source: SourceDynamicDefaultBroker, Values: pairs("log.retention.bytes=1 log.local.retention.bytes=2")}
	err = ValidateBroker(nil, change, Layer{Source: SourceStatic, Values: pairs(someURL)})
	checkError(t, "at run time", err, "more than log.retention.bytes")
}

func TestKeysOfTheBucketAreNeverShown(t *testing.T) {
	const secret = "hunter2"
	c, err := load(someURL + "remote.log.storage.access.key=" + secret + "\nremote.log.storage.secret.key=" + secret + " # x")
	if err != nil || c.Remote.AccessKey != secret || len(c.Warnings) > 0 {
		t.Fatalf("%q, %v", c.Warnings, err)
	}
	r := Effective(ScopeBroker, c.Static)
	for _, name := range []string{"remote.log.storage.access.key", "remote.log.storage.secret.key"} {
		if d := r.Describe(name); !d.Sensitive || d.Value != nil || d.Synonyms[0].Value != nil {
			t.Errorf("%s is described as %+v", name, d)
		}
	}
	for _, url := range []string{"s3://id:hunter2/x@bucket", "s3://bucket?endpoint=https://id:hunter2@store"} {
		c, err := load(BucketSetting + "=" + url)
		if err == nil || strings.Contains(err.Error()+strings.Join(c.Warnings, ""), secret) {
			t.Errorf("%s: %q, %v", url, c.Warnings, err)
		}
	}
	_, err = load(BucketSetting + "=file:///mnt/a@b")
	checkError(t, "a directory", err, "")
}

func TestKafkasSettingsForAPlugInGetAWarningThatNamesTheURL(t *testing.T) {
	for _, line := range []string{
		"remote.log.storage.system.enable=true",
		"remote.log.storage.manager.class.name=com.example.Manager",
		"remote.log.storage.manager.class.path=/opt/plugin/*",
		"remote.log.metadata.manager.listener.name=PLAINTEXT",
	} {
		c, err := load(line)
		if err != nil || len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], BucketSetting) {
			t.Errorf("%s: %q, %v", line, c.Warnings, err)
		}
	}
}

func TestATopicThatKafkaHasTieredGetsAWarning(t *testing.T) {
	for stored, warns := range map[string]bool{
		"remote.storage.enable=TRUE":                            true,
		"remote.storage.enable=false":                           false,
		"remote.storage.enable=true remote.log.id=" + someLogID: false,
	} {
		if got := WarningOfStored(ScopeTopic, "remote.storage.enable", pairs(stored)); (got != "") != warns {
			t.Errorf("%s: %q", stored, got)
		}
	}
}
