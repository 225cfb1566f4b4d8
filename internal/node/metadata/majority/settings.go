package majority

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/config"
)

// The settings of a broker by which it forgets what clients have stored.
const (
	OffsetsRetention          = "offsets.retention.minutes"
	ProducerExpiration        = "producer.id.expiration.ms"
	TransactionalIDExpiration = "transactional.id.expiration.ms"
)

const (
	cleanupPolicy = "log.cleanup.policy"
	// noCleanup stands for the empty cleanup policy.
	noCleanup = "none"
)

// limit is a number by which retention or compaction removes records.
type limit struct {
	ofBroker, ofTopic string // its names
	value             func(*config.TopicConfig) int64
	isOfCompaction    bool
}

// limits lacks what only decides how soon the cleaner comes. It also lacks local retention, which removes no record
// from its partition, and may well differ with the size of the disks.
var limits = []limit{
	{"log.retention.ms", "retention.ms", func(c *config.TopicConfig) int64 { return c.RetentionMs }, false},
	{"log.retention.bytes", "retention.bytes", func(c *config.TopicConfig) int64 { return c.RetentionBytes }, false},
	{"log.cleaner.min.compaction.lag.ms", "min.compaction.lag.ms", func(c *config.TopicConfig) int64 { return c.MinCompactionLagMs }, true},
	{"log.cleaner.delete.retention.ms", "delete.retention.ms", func(c *config.TopicConfig) int64 { return c.DeleteRetentionMs }, true},
}

func (l limit) appliesTo(c *config.TopicConfig) bool {
	if l.isOfCompaction {
		return compacts(c)
	}
	return c.CleanupDelete && l.value(c) >= 0
}

func compacts(c *config.TopicConfig) bool { return c.CleanupCompact && c.DeleteRetentionMs >= 0 }

// Defaults are the values by which a broker deletes, by the names of the broker's settings.
type Defaults map[string]string

// DefaultsOf returns the values in force on a broker, spelled the same however they were set.
func DefaultsOf(c *config.ServerConfig) Defaults {
	d := Defaults{
		cleanupPolicy:             policyText(&c.TopicDefaults),
		OffsetsRetention:          numberText(c.Offsets.RetentionMs / 60_000),
		ProducerExpiration:        numberText(c.Log.ProducerIDExpirationMs),
		TransactionalIDExpiration: numberText(c.Transactions.IDExpirationMs),
	}
	for _, l := range limits {
		d[l.ofBroker] = numberText(l.value(&c.TopicDefaults))
	}
	return d
}

// numberText has one spelling for "no limit", which every negative number means.
func numberText(n int64) string { return strconv.FormatInt(max(n, -1), 10) }

func policyText(c *config.TopicConfig) string { return spellPolicy(c.CleanupCompact, c.CleanupDelete) }

func spellPolicy(compacts, deletes bool) string {
	switch {
	case compacts && deletes:
		return "compact,delete"
	case compacts:
		return "compact"
	case deletes:
		return "delete"
	}
	return noCleanup
}

// spelled returns the value of a setting in values, as DefaultsOf would spell it, or "" if it is not there.
func spelled(values map[string]string, name string) string {
	text, isSet := values[name]
	if !isSet {
		return ""
	}
	if strings.HasSuffix(name, "cleanup.policy") {
		actions := config.SplitList(text)
		return spellPolicy(slices.Contains(actions, "compact"), slices.Contains(actions, "delete"))
	}
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return ""
	}
	return numberText(n)
}
