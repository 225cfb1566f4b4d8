package cluster

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
)

// Future is the copy of a log that is being moved into a data directory (KIP-113).
type Future struct {
	Size int64
	// Lag is the number of offsets that it lacks.
	Lag int64
}

// IndexOfDir returns the place in dirs of the directory that a person names, or -1. A broker tells absolute paths even if
// its log.dirs has relative ones, so a relative name stands for the only directory that ends with it.
func IndexOfDir(dirs []Dir, broker int32, name string) int {
	name = path.Clean(name)
	end := path.Join("/", name) // without a leading ..
	var similar []int
	for i, d := range dirs {
		switch told := path.Clean(d.Path); {
		case d.Broker != broker:
		case told == name:
			return i
		case !path.IsAbs(name) && strings.HasSuffix(told, end):
			similar = append(similar, i)
		}
	}
	if len(similar) != 1 {
		return -1
	}
	return similar[0]
}

// MoveToDir asks a broker to move some of its replicas into the data directory at path. For a replica that
// is there already, it cancels a move to another one. It returns the errors of those that were refused.
func (r *Reader) MoveToDir(ctx context.Context, broker int32, path string, partitions []TopicPartition) map[TopicPartition]error {
	const atOnce = 100 // the broker fsyncs a directory for each
	refused := map[TopicPartition]error{}
	for some := range slices.Chunk(partitions, atOnce) {
		dir := kmsg.AlterReplicaLogDirsRequestDir{Dir: path}
		for topic, numbers := range byTopic(some) {
			dir.Topics = append(dir.Topics, kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: topic, Partitions: numbers})
		}
		resp, err := r.Ask(ctx, broker, &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{dir}})
		for _, p := range some {
			refused[p] = cmp.Or(err, logbounds.ErrNoAnswer)
		}
		if err != nil {
			continue
		}
		for _, t := range resp.(*kmsg.AlterReplicaLogDirsResponse).Topics {
			for _, p := range t.Partitions {
				at := TopicPartition{t.Topic, p.Partition}
				if refused[at] = kerr.ErrorForCode(p.ErrorCode); p.ErrorCode == 0 {
					delete(refused, at)
				}
			}
		}
	}
	return refused
}
