package handlers

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// indexWait is how long the reports of one request wait for indexes. Those that come later are there for the next one.
const indexWait = time.Second

// addTieringReports answers tiering.Tag. asked has the partitions, each with the offset whose time is wanted.
func (b *Broker) addTieringReports(ctx context.Context, who caller, asked map[types.TopicPartition]int64, resp *kmsg.ListOffsetsResponse) {
	seesDetail := who.sees(acl.Describe, acl.TheCluster)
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
			report, leads := b.d.Replicas.TieringReport(ctx, tp, about)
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
