package handlers

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// forRestores adds the permission for remote.log.restore to that of CreateTopics. With it a new topic serves what the
// bucket has under any id, such as the records of a deleted topic. So it needs Alter on the cluster, which observe mode
// never grants. The controller refuses the setting in all other requests.
func (p permission) forRestores() permission {
	p.words += " and `" + tiering.RestoreSetting + "`"
	p.whole = append(slices.Clip(p.whole), restoreDenial)
	return p
}

func restoreDenial(who caller, req kmsg.Request) kerrors.Code {
	for _, t := range req.(*kmsg.CreateTopicsRequest).Topics {
		for _, c := range t.Configs {
			// A program may pass on the empty value that DescribeConfigs has shown for another topic.
			if c.Name == tiering.RestoreSetting && strings.TrimSpace(deref(c.Value)) != "" {
				return who.denial(acl.Alter, acl.TheCluster)
			}
		}
	}
	return kerrors.None
}

// findOffsets asks the replicas. A search by time in a tiered topic may wait for the store for seconds. That must not
// count against the quota request_percentage, which limits processor time.
func (b *Broker) findOffsets(r *network.Request, in *replica.ListOffsetsInput) []replica.ListOffsetsResult {
	searchesBucket := func(p replica.ListOffsetsPartition) bool {
		byTime := p.Timestamp >= 0 || p.Timestamp == replica.TimestampMax
		return byTime && b.d.Image().Configs.Get(image.ResourceTopic, p.TP.Topic)[tiering.IDSetting] != ""
	}
	if !slices.ContainsFunc(in.Partitions, searchesBucket) {
		return b.d.Replicas.ListOffsets(in)
	}
	began := time.Now()
	results := b.d.Replicas.ListOffsets(in)
	r.Waited(time.Since(began))
	return results
}

// indexWait is how long the reports of one request wait for indexes. Those that come later are there for the next one.
const indexWait = time.Second

// addTieringReports answers tiering.Tag. asked has the partitions, each with the offset whose time is wanted.
func (b *Broker) addTieringReports(
	ctx context.Context, r *network.Request, asked map[types.TopicPartition]int64, resp *kmsg.ListOffsetsResponse,
) {
	seesDetail := b.dispatcher.caller(r).sees(acl.Describe, acl.TheCluster)
	ctx, cancel := context.WithTimeout(ctx, indexWait)
	defer cancel()
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			tp := types.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			about, ok := asked[tp]
			if !ok {
				continue
			}
			began := time.Now()
			report, leads := b.d.Replicas.TieringReport(ctx, tp, about)
			if about != tiering.Unknown && about < report.LocalStart {
				r.Waited(time.Since(began))
			}
			// With any other error, this broker may not be the leader.
			code := kerrors.Code(p.ErrorCode)
			if !leads || code != kerrors.None && code != kerrors.OffsetNotAvailable && !report.AwaitsBucket {
				continue
			}
			if !seesDetail {
				report.Detail = ""
			}
			p.UnknownTags.Set(tiering.Tag, report.Encode())
		}
	}
}
