package inforce

import (
	"math"
	"slices"
	"strconv"

	"github.com/tidemark-io/tidemark/internal/node/config"
)

// Values has broker settings, each under the first of its names: log.retention.ms also stands for log.retention.hours.
type Values map[string]string

const cleanupPolicy = "log.cleanup.policy"

// limits are the settings for which a higher value keeps more, and a negative one all.
var limits = []string{
	"log.retention.ms", "log.retention.bytes", "log.cleaner.delete.retention.ms", "log.cleaner.min.compaction.lag.ms",
	"log.cleaner.max.compaction.lag.ms", "offsets.retention.minutes", "transactional.id.expiration.ms", "producer.id.expiration.ms",
	"remote.log.retention.grace.ms", "backup.keep.ms",
}

// others are no defaults of topics or groups, and no limits.
var others = []string{
	"auto.create.topics.enable", "num.partitions", "log.cleaner.enable", "transaction.max.timeout.ms", "backup.enable", "backup.interval.ms",
}

// Of returns the values of a broker that has these layers. It leaves out those for which a broker's file does not count.
func Of(layers []config.Layer) Values {
	values := Values{}
	add := func(name string, described config.Described) {
		k, _ := config.Lookup(config.ScopeBroker, name)
		if k.InForce && described.Value != nil && (k.Whose == config.OfBroker || k.Whose == config.OfBoth) {
			values[name] = *described.Value
		}
	}
	broker := config.Effective(config.ScopeBroker, layers...)
	for _, name := range slices.Concat(limits, others) {
		add(name, broker.Describe(name))
	}
	for _, k := range slices.Concat(config.Topic(), config.Group()) {
		if len(k.Synonyms) > 0 {
			add(k.Synonyms[0], config.Effective(k.Scope, layers...).Describe(k.Name))
		}
	}
	return values
}

// Merge adds the values of another broker. Where two differ, the one that keeps more counts, or else the first.
func (v Values) Merge(other Values) {
	for name, value := range other {
		if first, has := v[name]; !has || deletes(name) && keepsAllOf(name, value, first) {
			v[name] = value
		}
	}
}

func deletes(name string) bool { return name == cleanupPolicy || slices.Contains(limits, name) }

// keepsAllOf reports whether a value of a setting deletes nothing that another value keeps.
func keepsAllOf(name, value, other string) bool {
	if name == cleanupPolicy {
		isAdded := func(policy string) bool { return !slices.Contains(config.SplitList(other), policy) }
		return !slices.ContainsFunc(config.SplitList(value), isAdded)
	}
	return !deletes(name) || limitOf(value) >= limitOf(other)
}

func limitOf(value string) int64 {
	if n, err := strconv.ParseInt(value, 10, 64); err == nil && n >= 0 {
		return n
	}
	return math.MaxInt64
}
