package handlers

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/kerrors"
	"github.com/tidemark-io/tidemark/internal/network"
	"github.com/tidemark-io/tidemark/internal/replica"
	"github.com/tidemark-io/tidemark/internal/types"
)

// alterReplicaLogDirs answers AlterReplicaLogDirs (34), versions 1 and 2 (KIP-113). It moves nothing:
// it succeeds for the directory that a replica is in, and refuses any other. kafka-reassign-partitions
// sends it for every plan that names directories, as its own rollback file does.
func (b *Broker) alterReplicaLogDirs(_ context.Context, _ *network.Request, req *kmsg.AlterReplicaLogDirsRequest) *kmsg.AlterReplicaLogDirsResponse {
	dirs := b.d.Replicas.DescribeLogDirs(nil)
	home := map[types.TopicPartition]string{}
	for _, d := range dirs {
		for _, l := range d.Logs {
			home[l.TP] = d.Path
		}
	}
	resp, refused := kmsg.NewPtrAlterReplicaLogDirsResponse(), 0
	answerLogDirs(req, resp, func(path string, tp types.TopicPartition) kerrors.Code {
		at := slices.IndexFunc(dirs, func(d replica.LogDirDescription) bool { return filepath.Clean(d.Path) == filepath.Clean(path) })
		now, here := home[tp]
		switch {
		case at < 0:
			return kerrors.LogDirNotFound
		case dirs[at].Code != kerrors.None:
			return dirs[at].Code
		case !here: // the tool asks again until the reassignment has created the replica
			return kerrors.ReplicaNotAvailable
		case now != dirs[at].Path:
			refused++
			return kerrors.InvalidReplicaAssignment
		}
		return kerrors.None
	})
	if refused > 0 { // the response has no place for a message
		b.d.Logger.Warn(`replicas cannot be moved between the directories of a broker; write "any" for them in the plan's log_dirs`, "replicas", refused)
	}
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
