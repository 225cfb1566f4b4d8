package cluster

import (
	"context"
	"fmt"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// Exposure asks every node what its listeners demand, and which clients still come without that. Only Tidemark tells.
func (r *Reader) Exposure(ctx context.Context) (cover.Reading[[]exposure.Report], error) {
	return AskNodes(ctx, r, NodeQuestion[exposure.Report]{
		What: func(node int32) string { return fmt.Sprintf("could not ask node %d", node) },
		Ask: func(ctx context.Context, broker BrokerConn, node int32) (exposure.Report, error) {
			resp, err := exposure.Question(node).RequestWith(ctx, broker)
			if err != nil {
				return exposure.Report{}, err
			}
			return exposure.In(resp, node)
		},
		Names: func(a exposure.Report) (brokers, controllers []int32) { return a.Brokers, a.Controllers },
		// A broker that still has its old settings has no login for the controllers.
		GoodRelay: func(a exposure.Report) bool { return a.Transition != exposure.Fixed },
	})
}
