package admin

import (
	"context"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/traffic"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

const (
	// pathSample is short, because a plan is made again before it is applied, and for each topic of a file.
	pathSample = time.Second

	bucketProducerConfigs = "batch.size=1000000 and linger.ms=100, and in Java also max.request.size=16777216 and " +
		"a buffer.memory of six batches per partition"
)

func isBucketPath(name, value string) bool {
	return name == tiering.PathSetting && tiering.IsBucketPath(value)
}

func (e edit) startsBucketPath() bool {
	return isBucketPath(e.name, e.after) && !isBucketPath(e.name, e.before)
}

// weighBucketPath warns if the slower acknowledgements would throttle the topic's current producers.
func (p *Plan) weighBucketPath(ctx context.Context, r *cluster.Reader, timeout time.Duration, topic string) {
	const caution = "Acknowledgements will take hundreds of milliseconds, which throttles producers with small batches."
	p.note(caution)
	p.Cautions = append(p.Cautions, tiering.PathSetting+": "+caution)
	rates, err := traffic.Meter{Cluster: r, Sample: pathSample, Timeout: timeout, Topic: topic}.Measure(ctx)
	brokers, gaps := coverage.Seen(rates)
	if err != nil {
		gaps = coverage.Gaps{cluster.GapOf("the traffic of "+topic, err)}
	}
	p.Gaps = append(p.Gaps, gaps...)
	count, worst, writes := traffic.Throttled(brokers)
	written, isBursty := traffic.MayBeThrottledLater(brokers)
	switch {
	case count > 0:
		p.count("throttled_partitions", int64(count))
		p.stake("throttled producers", 1)
		p.warn("Producers may be throttled on %s. %s/%d gets %s in batches of %s, with which one producer can send at most about %s through the bucket. First set %s.",
			words.Of(count, "partition"), topic, worst, traffic.Rate(writes.Bytes), words.Bytes(int64(writes.BatchBytes())),
			traffic.Rate(writes.BucketLimit()), bucketProducerConfigs)
	case isBursty:
		p.stake("throttled producers", 1)
		p.warn("%s is idle now, but its batches have averaged %s, with which a burst gets at most about %s per partition. First set %s.",
			topic, words.Bytes(int64(written.BatchBytes())), traffic.Rate(written.BucketLimit()), bucketProducerConfigs)
	case len(gaps) > 0:
		p.doubt("The current traffic could not be measured. To be safe, give the producers %s.", bucketProducerConfigs)
	default:
		p.count("throttled_partitions", 0)
		p.note("The traffic of the last second would fit. For more, give the producers %s.", bucketProducerConfigs)
	}
}
