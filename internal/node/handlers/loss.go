package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// tellLosses answers the questions about replicas that a request may have.
func (b *Broker) tellLosses(req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	questions, asked := lossreport.QuestionsIn(req)
	if !asked {
		return
	}
	replicas := make([]lossreport.Replica, len(questions))
	for i, q := range questions {
		replicas[i] = b.d.Replicas.DescribeLoss(q)
	}
	lossreport.SetReplicas(resp, replicas)
}

// acceptLoss answers a DeleteRecords request with an acceptance. That needs the permission of an unclean election, and
// none on the topic: it deletes no record, and has to work for internal topics too.
func (b *Broker) acceptLoss(r *network.Request, req *kmsg.DeleteRecordsRequest, a lossreport.Acceptance) {
	result := replica.DeleteRecordsResult{TP: types.TopicPartition{Topic: a.Topic, Partition: a.Partition}, LowWatermark: -1}
	result.Code = b.dispatcher.caller(r).denial(acl.Alter, acl.TheCluster)
	if result.Code == kerrors.None {
		result.Code = b.d.Replicas.AcceptLoss(a)
	}
	resp := deleteRecordsResponse([]replica.DeleteRecordsResult{result})
	b.dispatcher.auth.changed(r, req, resp)
	b.dispatcher.respond(r, resp)
}
