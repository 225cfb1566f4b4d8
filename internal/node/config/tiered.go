package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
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
	return unless(c.RemoteCopyLagBytes, likeLocalRetention, localBytes), unless(c.RemoteCopyLagMs, likeLocalRetention, localMs)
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
func validateTiered(stored, overrides map[string]string, r, broker Resolved) error {
	wasOn := strings.EqualFold(trim(stored[tiering.EnableSetting]), "true")
	hasID := stored[tiering.IDSetting] != ""
	if !r.Bool(tiering.EnableSetting) {
		if wasOn && hasID && !r.Bool("remote.log.delete.on.disable") {
			return conflict(overrides, tiering.EnableSetting, "cannot be turned off without deleting the records in the bucket. "+
				"To delete them, also set remote.log.delete.on.disable=true. To keep them, leave it on and set remote.log.copy.disable=true")
		}
		return nil
	}
	if !hasID && broker.String("remote.log.storage.url") == "" {
		return conflict(overrides, tiering.EnableSetting, "needs remote.log.storage.url in the settings of all brokers and controllers")
	}
	if slices.Contains(SplitList(r.String("cleanup.policy")), "compact") {
		return conflict(overrides, tiering.EnableSetting, "is only for topics without compact in cleanup.policy")
	}
	for _, unit := range []string{"bytes", "ms"} {
		if err := validateLocalRetention(overrides, r, unit); err != nil {
			return err
		}
	}
	return nil
}

// validateLocalRetention checks the three settings that end with a unit.
func validateLocalRetention(overrides map[string]string, r Resolved, unit string) error {
	totalKey, localKey, lagKey := "retention."+unit, "local.retention."+unit, "remote.copy.lag."+unit
	total := r.Long(totalKey)
	local := unless(r.Long(localKey), likeTotalRetention, total)
	switch {
	case total >= 0 && (local < 0 || local > total):
		return conflict(overrides, localKey, fmt.Sprintf("must not keep more than %s, which is %d", totalKey, total))
	case local >= 0 && r.Long(lagKey) > local:
		return conflict(overrides, lagKey, fmt.Sprintf("must not be more than %s, which is %d", localKey, local))
	case local != total && r.Bool("remote.log.copy.disable"):
		return conflict(overrides, localKey, fmt.Sprintf("must be -2 or equal %s while remote.log.copy.disable is true", totalKey))
	}
	return nil
}
