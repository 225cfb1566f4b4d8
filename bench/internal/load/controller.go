package load

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ActiveController returns the id of the node that leads the quorum of the producer's cluster.
func (n *Numbered) ActiveController() (id int32, err error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	var last error
	err = n.await("an active controller", retryBackoff, func(ctx context.Context) bool {
		var resp *kmsg.DescribeQuorumResponse
		if resp, last = req.RequestWith(ctx, n.client); last != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
			return false
		}
		p := resp.Topics[0].Partitions[0]
		id, last = p.LeaderID, kerr.ErrorForCode(p.ErrorCode)
		return last == nil && id >= 0
	})
	return id, errors.Join(err, last)
}
