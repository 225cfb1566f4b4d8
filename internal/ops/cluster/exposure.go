package cluster

import (
	"context"
	"fmt"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// Exposure asks every node what its listeners demand, and which clients still come without that. Only Tidemark tells.
func (r *Reader) Exposure(ctx context.Context) (cover.Reading[[]exposure.Report], error) {
	return AskNodes(ctx, r, exposureQuestion())
}

// Certificate is one that Node shows.
type Certificate struct {
	Node int32 `json:"node"`
	exposure.Certificate
}

// Certificates returns those of the nodes that tell, which Apache Kafka does not. The controllers are asked only if a
// broker has one, because a silent controller costs seconds.
func (r *Reader) Certificates(ctx context.Context) (all []Certificate) {
	q := exposureQuestion()
	q.Names = func(a exposure.Report) (brokers, controllers []int32) {
		if len(a.Certificates) == 0 {
			return nil, nil
		}
		return nil, a.Controllers
	}
	reading, err := AskNodes(ctx, r, q)
	if err != nil {
		return nil
	}
	reports, _ := cover.Seen(reading)
	for _, report := range reports {
		for _, c := range report.Certificates {
			all = append(all, Certificate{report.Node, c})
		}
	}
	return all
}

func exposureQuestion() NodeQuestion[exposure.Report] {
	return NodeQuestion[exposure.Report]{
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
	}
}
