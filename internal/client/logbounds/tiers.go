package logbounds

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
)

// Tier returns where the records of a partition are. It returns nil if the topic is not tiered, or nobody has told.
func (b *Bounds) Tier(topic string, partition int32) *tiering.Report {
	if report, told := b.Tiers[topic][partition]; told {
		return &report
	}
	return nil
}

func (b *Bounds) setTier(topic string, partition int32, report tiering.Report) {
	if b.Tiers == nil {
		b.Tiers = map[string]map[int32]tiering.Report{}
	}
	if b.Tiers[topic] == nil {
		b.Tiers[topic] = map[int32]tiering.Report{}
	}
	b.Tiers[topic][partition] = report
}

// probeTiering asks about one partition of each topic, and notes the topics that are not tiered. Most are not, and a
// report on each of their partitions would make the answers several times as large.
func probeTiering(topics map[string]Topic, untiered map[string]bool) field {
	return field{
		tag:   tiering.Tag,
		asked: func(topic string, partition int32) bool { return partition == topics[topic].Partitions[0] },
		take: func(topic string, _ int32, value []byte) {
			report, err := tiering.ParseReport(value)
			untiered[topic] = err == nil && report.ID == ""
		},
	}
}

// tiersField asks about all partitions of the other topics.
func (b *Bounds) tiersField(untiered map[string]bool) field {
	return field{
		tag:   tiering.Tag,
		asked: func(topic string, _ int32) bool { return !untiered[topic] },
		take: func(topic string, partition int32, value []byte) {
			if report, err := tiering.ParseReport(value); err == nil && report.ID != "" {
				b.setTier(topic, partition, report)
			}
		},
	}
}

// AwaitsBucketError means that the leader of a partition serves nobody until it has read the bucket.
type AwaitsBucketError struct {
	// Detail is the leader's last error, or "".
	Detail string
}

// Error implements error.
func (e *AwaitsBucketError) Error() string {
	const text = "the leader waits for the bucket, and serves nobody until it has read it"
	if e.Detail == "" {
		return text
	}
	return text + ": " + e.Detail
}

// Unwrap returns the error that such a leader gives to clients.
func (*AwaitsBucketError) Unwrap() error { return kerr.NotLeaderForPartition }

// nameAwaitedBuckets replaces the errors of leaders that wait for the bucket, which would suggest an election.
func (b *Bounds) nameAwaitedBuckets() {
	for topic, partitions := range b.Tiers {
		for partition, report := range partitions {
			for _, listed := range []kadm.ListedOffsets{b.LogStart, b.HighWatermark, b.LastStable} {
				if o := listed[topic][partition]; report.AwaitsBucket && o.Err != nil {
					o.Err = &AwaitsBucketError{Detail: report.Detail}
					listed[topic][partition] = o
				}
			}
		}
	}
}

// AskTiers completes Tiers for topics whose settings say that they are tiered. Apache Kafka tells the local start and
// the tiered end, and neither sizes nor errors. A partition whose leader does not answer stays without a report.
func (b *Bounds) AskTiers(ctx context.Context, cl Client, tiered ...string) {
	untold := map[string]Topic{}
	for _, name := range tiered {
		if len(b.Tiers[name]) == 0 && len(b.Topics[name].Partitions) > 0 {
			untold[name] = b.Topics[name]
		}
	}
	localStarts := list(ctx, cl, untold, earliestLocal, readUncommitted)
	lastTiered := list(ctx, cl, untold, latestTiered, readUncommitted)
	for name, t := range untold {
		for _, partition := range t.Partitions {
			start, startErr := b.Find(b.LogStart, name, partition)
			local, localErr := b.Find(localStarts, name, partition)
			last, lastErr := b.Find(lastTiered, name, partition)
			if cmp.Or(startErr, localErr, lastErr) != nil || local.Offset < 0 {
				continue
			}
			b.setTier(name, partition, tiering.Report{
				Start: start.Offset, LocalStart: local.Offset, TieredEnd: last.Offset + 1,
				RemoteBytes: tiering.Unknown, WaitingBytes: tiering.Unknown, NotAfterMs: tiering.Unknown,
			})
		}
	}
}

// TieredSize returns the bytes of a tiered partition as retention.bytes counts them: each offset once, in the bucket or
// on the leader's disk. The report may be nil.
func TieredSize(report *tiering.Report) (sizeBytes int64, known bool) {
	if report == nil || report.AwaitsBucket || report.RemoteBytes < 0 || report.WaitingBytes < 0 {
		return 0, false
	}
	return report.RemoteBytes + report.WaitingBytes, true
}
