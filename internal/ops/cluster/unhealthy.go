package cluster

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
	"github.com/tidemark-io/tidemark/internal/extension/stopping"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// UnhealthyBroker is a running broker that the cluster works around.
type UnhealthyBroker struct {
	Broker int32 `json:"broker"`
	// Problem is a sentence without its subject.
	Problem string `json:"problem"`
	Fix     string `json:"fix"`
}

// UnhealthyBrokers ranks the brokers by their reports to the active controller. Apache Kafka has none.
func (r *Reader) UnhealthyBrokers(ctx context.Context) cover.Reading[[]UnhealthyBroker] {
	nodes, err := r.reportedNodes(ctx)
	if err != nil {
		return cover.Of([]UnhealthyBroker(nil), GapOf("the health of the brokers", err))
	}
	var all []UnhealthyBroker
	for _, s := range stopping.Unhealthy(nodes) {
		fix := "check or replace the disk"
		if s.Problem == replicahealth.Unreachable {
			fix = "check the firewalls at both ends, and the advertised address of its inter-broker listener"
		}
		all = append(all, UnhealthyBroker{s.ID, s.String(), fix})
	}
	return cover.Of(all)
}

func (r *Reader) reportedNodes(ctx context.Context) ([]stopping.Node, error) {
	const what = "ask the active controller"
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{} // nil would mean all
	stopping.Put(&req.UnknownTags, stopping.Question{Action: stopping.Look, Node: stopping.NoNode})
	resp, err := req.RequestWith(ctx, r)
	switch {
	case Unsupported(err), err == nil && resp.ErrorCode == kerr.NotController.Code: // Kafka before 2.4, or with ZooKeeper
		return nil, nil
	case err != nil:
		return nil, Failed(err, what)
	}
	switch answer, err := stopping.Get[stopping.Answer](&resp.UnknownTags); {
	case err != nil:
		return nil, Failed(err, what)
	case answer == nil:
		return nil, Refused(resp.ErrorCode, resp.ErrorMessage, what)
	default:
		return answer.Nodes, nil
	}
}
