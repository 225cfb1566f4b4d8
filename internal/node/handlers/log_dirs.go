package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// alterReplicaLogDirs answers AlterReplicaLogDirs (34), versions 1 and 2 (KIP-113). The response says that
// the moves have begun; DescribeLogDirs shows how far they are.
func (b *Broker) alterReplicaLogDirs(_ context.Context, _ *network.Request, req *kmsg.AlterReplicaLogDirsRequest) *kmsg.AlterReplicaLogDirsResponse {
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	answerLogDirs(req, resp, func(path string, tp types.TopicPartition) kerrors.Code {
		dir, _ := b.d.Config.DataDir(path)
		return kerrors.CodeOf(b.d.Replicas.MoveToDir(tp, dir))
	})
	return resp
}

func alterReplicaLogDirsError(req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse, c kerrors.Code) {
	answerLogDirs(req, resp, func(string, types.TopicPartition) kerrors.Code { return c })
}

// answerLogDirs fills resp with the answer for each partition of req, grouped by topic.
func answerLogDirs(req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse, answer func(dir string, tp types.TopicPartition) kerrors.Code) {
	index := map[string]int{}
	for _, d := range req.Dirs {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				if _, ok := index[t.Topic]; !ok {
					index[t.Topic] = len(resp.Topics)
					resp.Topics = append(resp.Topics, kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic})
				}
				out := &resp.Topics[index[t.Topic]]
				c := answer(d.Dir, types.TopicPartition{Topic: t.Topic, Partition: p})
				out.Partitions = append(out.Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: p, ErrorCode: int16(c)})
			}
		}
	}
}
