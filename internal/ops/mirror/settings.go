package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

const (
	cleanupPolicy     = "cleanup.policy"
	deleteRetentionMs = "delete.retention.ms"
	retentionBytes    = "retention.bytes"
	retentionMs       = "retention.ms"
	// timestampDifferenceMs is the one limit for timestamps in both directions that Kafka had up to 3.9.
	timestampDifferenceMs = "message.timestamp.difference.max.ms"
)

// limits are the settings that say how long records stay. A lower value would remove records here.
var limits = []string{deleteRetentionMs, "min.compaction.lag.ms", retentionBytes, retentionMs}

// copiedSettings are those that belong to the records. Replication, durability, tiering and the keys of vendors
// belong to a cluster, and stay as they are here.
var copiedSettings = slices.Concat(limits, []string{
	cleanupPolicy, "compression.gzip.level", "compression.lz4.level", "compression.type", "compression.zstd.level",
	"errors.deadletterqueue.group.enable", "index.interval.bytes", "max.compaction.lag.ms",
	"max.decompressed.message.bytes", "max.message.bytes", "message.timestamp.after.max.ms",
	"message.timestamp.before.max.ms", "message.timestamp.type", "min.cleanable.dirty.ratio", "segment.bytes",
	"segment.index.bytes", "segment.jitter.ms", "segment.ms",
})

// comparedSettings are those that are read on both sides.
var comparedSettings = append(slices.Clone(copiedSettings), tiering.EnableSetting, timestampDifferenceMs, minInSyncReplicas)

// untiered is the remark on a tiered topic whose mirror is not tiered.
const untiered = "tiered storage is off here, so the local disks get all records, including those in the source's bucket"

// values are the settings of a topic that are in force, by name.
type values map[string]string

func valuesOf(settings []cluster.Setting) values {
	found := values{}
	for _, s := range settings {
		if s.Value != nil {
			found[s.Name] = *s.Value
		}
	}
	// Kafka 3.6 has added the two limits that this cluster has. Where one of them is no limit, the older setting counts.
	if difference, told := found[timestampDifferenceMs]; told {
		for _, name := range []string{"message.timestamp.after.max.ms", "message.timestamp.before.max.ms"} {
			if found.limit(name) == math.MaxInt64 {
				found[name] = difference
			}
		}
	}
	return found
}

func (v values) compacted() bool { return slices.Contains(v.policy(), "compact") }

func (v values) deletes() bool { return slices.Contains(v.policy(), "delete") }

func (v values) tiered() bool { return cluster.IsTrue(v[tiering.EnableSetting]) }

func (v values) policy() []string {
	words := strings.FieldsFunc(v[cleanupPolicy], func(r rune) bool { return r == ',' || r == ' ' })
	return slices.Compact(slices.Sorted(slices.Values(words)))
}

// limit returns the value of one of the limits. No limit, and one that is not known, is the highest.
func (v values) limit(name string) int64 {
	n, err := strconv.ParseInt(v[name], 10, 64)
	if err != nil || n < 0 {
		return math.MaxInt64
	}
	return n
}

func decidesWhatStays(name string) bool {
	return name == cleanupPolicy || slices.Contains(limits, name)
}

// sameValue reports whether two values of a setting mean the same. One release describes a ratio as 1, another as 1.0.
func sameValue(a, b string) bool {
	if a == b || !strings.Contains(a+b, ".") { // a float would round large integers
		return a == b
	}
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	return errX == nil && errY == nil && x == y
}

// follow returns the settings that a mirror takes over from its source, and sentences on those that it does not,
// because they could remove records or belong to a cluster.
func follow(source, here values) (set values, notFollowed []string) {
	set = values{}
	for _, name := range copiedSettings {
		value, told := source[name]
		switch {
		case !told, sameValue(value, here[name]):
		case name == cleanupPolicy && slices.Equal(source.policy(), here.policy()):
		case name == cleanupPolicy && source.compacted() && !source.deletes():
			set[name] = value // otherwise retention would delete the keys that the source keeps for ever
		case name == cleanupPolicy, slices.Contains(limits, name) && source.limit(name) < here.limit(name):
			notFollowed = append(notFollowed, fmt.Sprintf("%s is %s on the source, but stays %s here", name, value, here[name]))
		default:
			set[name] = value
		}
	}
	if source.tiered() && !here.tiered() {
		notFollowed = append(notFollowed, untiered)
	}
	return set, notFollowed
}

// firstSettings returns the settings with which a mirror is created: the overrides of its source, and those of the
// source's defaults that differ from the defaults here (defaults.go).
func firstSettings(source []cluster.Setting, defaults values) values {
	inForce := valuesOf(source)
	overrides := overridesOf(source)
	set := values{}
	for _, name := range copiedSettings {
		value, told := inForce[name]
		_, isOverride := overrides[name]
		inherited, known := defaults[name]
		if told && (isOverride || !known || !sameValue(value, inherited)) {
			set[name] = value
		}
	}
	return set
}

// errNoTopicID is the error of a source that cannot tell a topic from an earlier one with the same name.
var errNoTopicID = errors.New("the source does not report topic and cluster IDs, which requires Apache Kafka 2.8 or later")

// planTopic returns the mirror to create for a topic of the source, which this cluster has said that it would accept.
// brokers has the defaults here. refused has the cluster's words on settings that are left out for that.
func (p *Pair) planTopic(
	ctx context.Context, layout *cluster.Layout, t *cluster.Topic, source []cluster.Setting, brokers []values,
) (planned admin.NewTopic, refused []string, err error) {
	if t.ID.IsZero() || layout.ID == "" {
		return planned, nil, cluster.Failed(errNoTopicID, "mirror topic %s", t.Name)
	}
	own := mirroring.Settings{Source: p.Name, ID: sourceID(layout, t), State: mirroring.Starting}
	with := func(settings values) admin.NewTopic {
		all := own.Values()
		maps.Copy(all, settings)
		return admin.NewTopic{Name: t.Name, Partitions: int32(len(t.Partitions)), Replicas: -1, Settings: all}
	}
	bare, _, err := admin.Create(ctx, p.Here, with(nil), true)
	if err != nil {
		return planned, nil, err
	}
	wanted := firstSettings(source, reliableDefaults(bare.Settings, brokers))
	p.inheritLineage(ctx, t, wanted)
	addRegistrySettings(t.Name, wanted)
	if _, _, err = admin.Create(ctx, p.Here, with(wanted), true); !errors.Is(err, kerr.InvalidConfig) {
		return with(wanted), nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		_, _, err := admin.Create(ctx, p.Here, with(values{name: wanted[name]}), true)
		switch {
		case err == nil:
		case !errors.Is(err, kerr.InvalidConfig), decidesWhatStays(name):
			return planned, nil, err
		default:
			refused = append(refused, fmt.Sprintf("%s=%s is not copied: %v", name, wanted[name], err))
			delete(wanted, name)
		}
	}
	return with(wanted), refused, nil
}

func unknown(err error) bool { return errors.Is(err, kerr.UnknownTopicOrPartition) }
