package handlers

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/series"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// Series reads the series of this broker's history.
type Series interface {
	Answer(ctx context.Context, q series.Question, visible func(series.Key) bool) series.Answer
}

// tellSeries answers the tagged field of DescribeCluster that asks for series. They take the rights of OffsetFetch and
// ListOffsets. A denial depends only on the names in the question, so it does not tell what exists.
func (b *Broker) tellSeries(ctx context.Context, r *network.Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	q, asked := series.Asked(req)
	if !asked || b.d.Series == nil {
		return
	}
	who := b.dispatcher.caller(r)
	hiddenGroup := func(name string) bool { return name != "" && !who.sees(acl.Describe, acl.Group.Named(name)) }
	hiddenTopic := func(name string) bool { return name != "" && !who.sees(acl.Describe, acl.Topic.Named(name)) }
	a := b.d.Series.Answer(ctx, q, func(k series.Key) bool { return !hiddenGroup(k.Group) && !hiddenTopic(k.Topic) })
	a.Node = b.d.NodeID
	a.Denied = hiddenTopic(q.Topic) || slices.ContainsFunc(q.Groups, hiddenGroup)
	a.AddTo(resp)
}
