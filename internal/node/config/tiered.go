package config

import (
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
	"github.com/tidemark-io/tidemark/internal/extension/bookkeeping"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
)

// BucketSetting names the bucket, and so turns tiered storage on.
const BucketSetting = "remote.log.storage.url"

// Settings of all brokers that the brokers set themselves.
const (
	// MarkerSetting has the key of the object by which a broker knows the bucket of its cluster.
	MarkerSetting = bookkeeping.BucketMarker
	// ConflictsSetting lists the folders in which a leader has met the records of another cluster.
	ConflictsSetting = bookkeeping.BucketConflicts
)

// The limits of the settings that Tidemark adds to a tiered topic.
var (
	remoteLogID      = orEmpty(limit{words: "an id", check: tiering.CheckID})
	remoteLogRestore = orEmpty(limit{words: "ID/EPOCH", check: func(v string) error {
		_, err := tiering.ParseRestore(v)
		return err
	}})
)

// Values that stand for another setting.
const (
	likeTotalRetention = -2
	likeLocalRetention = -1
)

// LocalRetention returns how much of a tiered partition stays on the local disk. A negative limit means none.
func (c *TopicConfig) LocalRetention() (limitBytes, limitMs int64) {
	if !c.CleanupDelete {
		return max(c.LocalRetentionBytes, -1), max(c.LocalRetentionMs, -1)
	}
	return unless(c.LocalRetentionBytes, likeTotalRetention, c.RetentionBytes),
		unless(c.LocalRetentionMs, likeTotalRetention, c.RetentionMs)
}

// RemoteCopyLag returns for how many bytes, or for how long, an upload waits. A negative limit is never reached.
func (c *TopicConfig) RemoteCopyLag() (lagBytes, lagMs int64) {
	localBytes, localMs := c.LocalRetention()
	return unless(c.RemoteCopyLagBytes, likeLocalRetention, localBytes),
		unless(c.RemoteCopyLagMs, likeLocalRetention, localMs)
}

// unless returns value, or other if value is special.
func unless(value, special, other int64) int64 {
	if value == special {
		return other
	}
	return value
}

// validateTiered checks the settings of a topic that concern tiered storage, as LogConfig does in Apache Kafka 4.4.
// stored are its own settings before the change, overrides those after it, and r is all that would be in force.
// Whether the cluster can tier a topic at all is for the controller to say.
func validateTiered(stored, overrides map[string]string, r Resolved) error {
	if !r.Bool("remote.storage.enable") {
		if r.String("remote.log.restore") != "" {
			return conflict(overrides, tiering.RestoreSetting, "needs "+tiering.EnableSetting+"=true")
		}
		if stored[tiering.IDSetting] != "" && !r.Bool("remote.log.delete.on.disable") {
			return conflict(overrides, tiering.EnableSetting, "turning it off deletes the records in the bucket. "+
				"To delete them, also set remote.log.delete.on.disable=true. "+
				"To keep them, leave it on and set remote.log.copy.disable=true")
		}
		return nil
	}
	if slices.Contains(r.List("cleanup.policy"), "compact") {
		return conflict(overrides, tiering.EnableSetting,
			"a tiered topic cannot be compacted, and cleanup.policy is "+r.String("cleanup.policy"))
	}
	for _, unit := range retentionUnits {
		if err := validateLocalRetention(r, unit); err != nil {
			return err
		}
	}
	return nil
}

var retentionUnits = []string{"bytes", "ms"}

// retentionIn returns the total and the local retention of a topic, in one of retentionUnits.
func retentionIn(topic Resolved, unit string) (total, local int64) {
	total = topic.Long("retention." + unit)
	return total, unless(topic.Long("local.retention."+unit), likeTotalRetention, total)
}

// keepsMore compares two limits, of which a negative one means none.
func keepsMore(local, total int64) bool { return total >= 0 && (local < 0 || local > total) }

// validateLocalRetention checks the three settings that end with a unit.
func validateLocalRetention(r Resolved, unit string) error {
	localKey := "local.retention." + unit
	lagKey := "remote.copy.lag." + unit
	total, local := retentionIn(r, unit)
	switch {
	case keepsMore(local, total):
		return r.refuse(localKey, "must not keep more than retention.%s, which is %d", unit, total)
	case local >= 0 && r.Long(lagKey) > local:
		return r.refuse(lagKey, "must not be more than %s, which is %d", localKey, local)
	case local != total && r.Bool("remote.log.copy.disable"):
		return r.refuse(localKey, "must be -2 or equal retention.%s while remote.log.copy.disable is true", unit)
	}
	return nil
}

// checkTieredDefaults checks the broker's defaults for local retention (LogConfig.validateBrokerLogConfigValues).
func checkTieredDefaults(r Resolved) error {
	if r.String(BucketSetting) == "" {
		return nil
	}
	for _, unit := range retentionUnits {
		if total, local := retentionIn(Effective(ScopeTopic, r.layers...), unit); keepsMore(local, total) {
			return r.refuse("log.local.retention."+unit, "must not keep more than log.retention.%s, which is %d", unit, total)
		}
	}
	return nil
}

func checkBackup(r Resolved) error {
	if r.Bool(backupreport.EnableSetting) && r.String(BucketSetting) == "" {
		return r.refuse(backupreport.EnableSetting, "needs a bucket: set %s in the settings of every node, and restart them", BucketSetting)
	}
	return nil
}

// checkBucketURL refuses a URL with keys in it, because DescribeConfigs and the log show the URL. So the error leaves
// it out. A broker checks the rest when it opens the store, which a controller never does.
func (l *loader) checkBucketURL(_ *ServerConfig, r Resolved) error {
	url := r.String(BucketSetting)
	if strings.HasPrefix(url, "file:///") || !strings.Contains(url, "@") {
		return nil
	}
	return l.locate(&Error{
		Key:    BucketSetting,
		Reason: "must not contain keys; set remote.log.storage.access.key and remote.log.storage.secret.key",
	})
}
