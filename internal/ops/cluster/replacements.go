package cluster

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/replacing"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// Replacements asks the active controller what becomes of the replicas of the brokers that are down. A cluster that
// does not replace brokers names none.
func (r *Reader) Replacements(ctx context.Context) ([]replacing.Status, error) {
	const what = "ask which brokers are being replaced"
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{} // nil would mean all
	req.UnknownTags.Set(replacing.StatusTag, nil)
	resp, err := req.RequestWith(ctx, r)
	switch {
	case Unsupported(err): // before Kafka 2.4
		return nil, nil
	case err != nil:
		return nil, Failed(err, what)
	case resp.ErrorCode == kerr.NotController.Code: // brokers with ZooKeeper pass nothing on
		return nil, nil
	}
	encoded, found := apis.FindTag(&resp.UnknownTags, replacing.StatusTag)
	if !found {
		return nil, Refused(resp.ErrorCode, resp.ErrorMessage, what)
	}
	all, err := replacing.ParseStatus(encoded)
	if err != nil {
		return nil, Failed(err, what)
	}
	return all, nil
}
