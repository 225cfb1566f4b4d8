package cluster

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/report"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// Pushed is what clients have pushed to one broker (KIP-714). A client pushes to a broker of its choice.
type Pushed struct {
	Broker int32
	report.Answer
}

// ClientMetrics asks every broker what clients have pushed to it. Only Tidemark tells.
func (r *Reader) ClientMetrics(ctx context.Context, q report.Question) (cover.Reading[[]Pushed], error) {
	nodes, err := r.Nodes(ctx)
	if err != nil {
		return cover.Reading[[]Pushed]{}, Failed(err, "read the metrics of clients")
	}
	var all []Pushed
	var gaps cover.Gaps
	ids := nodes.IDs()
	for i, got := range Each(ids, func(id int32) answer[report.Answer] { return r.pushedTo(ctx, id, q) }) {
		if got.err != nil {
			gaps = append(gaps, GapOf(fmt.Sprintf("the clients of broker %d", ids[i]), got.err))
		} else {
			all = append(all, Pushed{ids[i], got.value})
		}
	}
	return cover.Of(all, gaps...), nil
}

func (r *Reader) pushedTo(ctx context.Context, broker int32, q report.Question) (got answer[report.Answer]) {
	resp, err := r.Ask(ctx, broker, q.Request())
	if got.err = err; err == nil {
		got.value, got.err = report.In(resp.(*kmsg.DescribeClusterResponse))
	}
	if got.value.Denied {
		got.err = kerr.ClusterAuthorizationFailed
	}
	return got
}
