package config

import (
	"slices"
)

// synonym is a broker key that provides the value of a topic key. factor converts its
// unit to that of the topic key; 0 leaves the value as it is. With any other factor a
// negative value becomes -1, which means no limit.
type synonym struct {
	name   string
	factor int64
}

const (
	minutesToMs = 60 * 1000
	hoursToMs   = 60 * minutesToMs
)

// sameAs is the broker setting that does the same for all topics. Its type, default and
// limits are those of the topic setting, so it has no row of its own.
func sameAs(broker string) []synonym { return []synonym{{name: broker}} }

// These topic settings have several broker settings, in order of precedence
// (ServerTopicConfigSynonyms of Apache Kafka 4.4). Each has its own row.
var (
	segmentMs       = []synonym{{"log.roll.ms", 0}, {"log.roll.hours", hoursToMs}}
	segmentJitterMs = []synonym{{"log.roll.jitter.ms", 0}, {"log.roll.jitter.hours", hoursToMs}}
	flushMs         = []synonym{{"log.flush.interval.ms", 0}, {"log.flush.scheduler.interval.ms", 0}}
	retentionMs     = []synonym{{"log.retention.ms", 1}, {"log.retention.minutes", minutesToMs}, {"log.retention.hours", hoursToMs}}
)

func namesOf(synonyms []synonym) []string {
	var names []string
	for _, s := range synonyms {
		names = append(names, s.name)
	}
	return names
}

// brokerSynonyms returns the broker keys that set the same thing as name, in order of
// precedence (DynamicBrokerConfig.brokerConfigSynonyms).
func brokerSynonyms(name string) []string {
	for _, family := range [][]synonym{segmentMs, segmentJitterMs, flushMs, retentionMs} {
		// The flusher's interval also has a meaning of its own.
		if names := namesOf(family); slices.Contains(names, name) && name != "log.flush.scheduler.interval.ms" {
			return names
		}
	}
	if base, ok := listenerBase(name); ok {
		return []string{name, base}
	}
	return []string{name}
}
