package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/memoryreport"
	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// Strays are the logs that lie aside in a data directory, such as those of topics that were
// deleted while the broker was down.
type Strays struct {
	Broker    int32  `json:"broker"`
	Path      string `json:"path"`
	Count     int64  `json:"count"`
	SizeBytes int64  `json:"bytes"`
}

// KeptRecords are committed records that the follower on Broker keeps, and that its leader lacks.
type KeptRecords struct {
	Broker int32 `json:"broker"`
	strayreport.Kept
}

// UnservedReplica is a replica on Broker that has no log, or lacks records before its end.
type UnservedReplica struct {
	Broker int32 `json:"broker"`
	strayreport.Unserved
}

// BucketFault tells why Broker has not found the bucket of its cluster.
type BucketFault struct {
	Broker int32 `json:"broker"`
	strayreport.BucketFault
}

// EphemeralDir is a directory of Broker that ends with its container.
type EphemeralDir struct {
	Broker int32 `json:"broker"`
	strayreport.Ephemeral
}

// Difference is a value of Broker that is not that of the majority, so that it deletes nothing by it.
type Difference struct {
	Broker int32 `json:"broker"`
	strayreport.Difference
}

// PackFault tells why Broker has lately bypassed the bucket in replication.
type PackFault struct {
	Broker int32 `json:"broker"`
	strayreport.PackFault
}

// MemoryShortage tells who uses the memory of Broker, which has little left.
type MemoryShortage struct {
	Broker int32 `json:"broker"`
	memoryreport.Shortage
}

// BrokerReports is what brokers tell about records that they do not serve. Apache Kafka tells none of it.
type BrokerReports struct {
	Strays       []Strays
	Kept         []KeptRecords
	Unserved     []UnservedReplica
	BucketFaults []BucketFault
	PackFaults   []PackFault
	Ephemeral    []EphemeralDir
	Differences  []Difference
	Shortages    []MemoryShortage
}

// BrokerReports asks each of some brokers once for all its reports.
func (r *Reader) BrokerReports(ctx context.Context, brokers []int32) coverage.Reading[BrokerReports] {
	return r.brokerReports(ctx, brokers, strayreport.Tag, strayreport.KeptTag, strayreport.UnservedTag, strayreport.BucketTag,
		strayreport.PackTag, strayreport.EphemeralTag, strayreport.DifferencesTag, memoryreport.Tag)
}

// brokerReports asks only for the reports with some tags.
func (r *Reader) brokerReports(ctx context.Context, brokers []int32, tags ...uint32) coverage.Reading[BrokerReports] {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // nil would mean all logs
	for _, tag := range tags {
		req.UnknownTags.Set(tag, nil)
	}
	answers := Each(brokers, func(broker int32) answer[kmsg.Response] {
		resp, err := r.Ask(ctx, broker, req)
		return answer[kmsg.Response]{resp, err}
	})
	var all BrokerReports
	var gaps coverage.Gaps
	for i, got := range answers {
		if got.err == nil {
			got.err = all.add(brokers[i], got.value.(*kmsg.DescribeLogDirsResponse))
		}
		if got.err != nil {
			gaps = append(gaps, GapOf(fmt.Sprintf("the logs of broker %d", brokers[i]), got.err))
		}
	}
	return coverage.Of(all, gaps...)
}

// add takes the reports in the answer of one broker. One that is malformed is an error, and does not hide the others.
func (all *BrokerReports) add(broker int32, resp *kmsg.DescribeLogDirsResponse) error {
	err := kerr.ErrorForCode(resp.ErrorCode)
	kept, _ := reportIn(&resp.UnknownTags, strayreport.KeptTag, strayreport.ParseKept, &err)
	for _, k := range kept {
		all.Kept = append(all.Kept, KeptRecords{broker, k})
	}
	unserved, _ := reportIn(&resp.UnknownTags, strayreport.UnservedTag, strayreport.ParseUnserved, &err)
	for _, u := range unserved {
		all.Unserved = append(all.Unserved, UnservedReplica{broker, u})
	}
	if fault, told := reportIn(&resp.UnknownTags, strayreport.BucketTag, strayreport.ParseBucketFault, &err); told {
		all.BucketFaults = append(all.BucketFaults, BucketFault{broker, fault})
	}
	if fault, told := reportIn(&resp.UnknownTags, strayreport.PackTag, strayreport.ParsePackFault, &err); told {
		all.PackFaults = append(all.PackFaults, PackFault{broker, fault})
	}
	if shortage, told := reportIn(&resp.UnknownTags, memoryreport.Tag, memoryreport.Parse, &err); told {
		all.Shortages = append(all.Shortages, MemoryShortage{broker, shortage})
	}
	ephemeral, _ := reportIn(&resp.UnknownTags, strayreport.EphemeralTag, strayreport.ParseEphemeral, &err)
	for _, e := range ephemeral {
		all.Ephemeral = append(all.Ephemeral, EphemeralDir{broker, e})
	}
	differences, _ := reportIn(&resp.UnknownTags, strayreport.DifferencesTag, strayreport.ParseDifferences, &err)
	for _, d := range differences {
		all.Differences = append(all.Differences, Difference{broker, d})
	}
	for _, d := range resp.Dirs {
		if strays, told := reportIn(&d.UnknownTags, strayreport.Tag, strayreport.Parse, &err); told && strays.Count > 0 {
			all.Strays = append(all.Strays, Strays{broker, d.Dir, strays.Count, strays.SizeBytes})
		}
	}
	return err
}

// reportIn parses the report in a tagged field. It returns false if there is none, and also sets *failure if the field
// is malformed.
func reportIn[T any](tags *kmsg.Tags, tag uint32, parse func([]byte) (T, bool), failure *error) (T, bool) {
	var none T
	value, told := apis.FindTag(tags, tag)
	if !told {
		return none, false
	}
	report, ok := parse(value)
	if !ok {
		*failure = errors.New("its answer cannot be read")
		return none, false
	}
	return report, true
}
