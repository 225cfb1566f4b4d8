package server

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/diskwatch"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// diskReportInterval is how often a broker looks for news about its disks.
const diskReportInterval = 500 * time.Millisecond

// reportDisks tells the controller what it needs to move leaderships away from a bad disk,
// until ctx ends. A single node reports its health too, because the health check reads it there. The first report
// of the replicas is made at once, so that they can lead as soon as the broker is unfenced.
func (b *brokerRole) reportDisks(ctx context.Context) {
	go b.keepReportingReplicas(ctx, b.reportReplicas(ctx))
	go b.warnOfLeaderless(ctx)
	go b.reportRoom(ctx)
	go keepReporting(ctx, b.reportHealth)
}

func keepReporting(ctx context.Context, report func(context.Context)) {
	for tick := time.Tick(diskReportInterval); ctx.Err() == nil; {
		report(ctx)
		select {
		case <-tick:
		case <-ctx.Done():
		}
	}
}

// lostRecords is lifecycle.BrokerOptions.LostRecords.
func (b *brokerRole) lostRecords() (lost bool, in []types.TopicPartition) {
	loss := b.logs.LostRecords()
	return loss.Any(), slices.Collect(maps.Keys(loss.Partitions))
}

func (b *brokerRole) isStuck(d *logdir.Dir) bool { return b.fs.Disk(d.Path).IsStuck() }

func (b *brokerRole) someDiskIsStuck() bool {
	return slices.ContainsFunc(b.fs.Disks(), (*diskwatch.Disk).IsStuck)
}

// keepReportingReplicas repeats reportReplicas until ctx ends. Without other replicas, nothing new
// comes up after the start.
func (b *brokerRole) keepReportingReplicas(ctx context.Context, open []replica.Report) {
	for ; ; open = b.reportReplicas(ctx) {
		if len(open) == 0 {
			select {
			case <-b.replicas.Replicated():
			case <-ctx.Done():
			}
		}
		select {
		case <-time.After(diskReportInterval):
		case <-b.replicas.ReportDue():
		case <-ctx.Done():
			return
		}
	}
}

// reportReplicas sends AssignReplicasToDirs, and returns what there was to report. It needs no
// answer: what the metadata does not show by the next call is sent again.
func (b *brokerRole) reportReplicas(ctx context.Context) []replica.Report {
	reports := b.replicas.Reports()
	for some := range slices.Chunk(reports, replica.MaxPartitionsPerRequest) {
		req := dirsRequest(some)
		req.BrokerID, req.BrokerEpoch = b.cfg.NodeID, b.lifecycle.Epoch()
		ctx, cancel := context.WithTimeout(ctx, replica.PartitionRequestTimeout)
		_, err := b.isrChannel.Send(ctx, req)
		cancel()
		if err != nil {
			b.log.Debug("the controller did not take the directories of replicas", "error", err)
			break
		}
	}
	return reports
}

func dirsRequest(reports []replica.Report) *kmsg.AssignReplicasToDirsRequest {
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	for _, r := range reports {
		i := slices.IndexFunc(req.Directories, func(d kmsg.AssignReplicasToDirsRequestDirectory) bool { return d.ID == r.Dir })
		if i < 0 {
			i, req.Directories = len(req.Directories), append(req.Directories, kmsg.AssignReplicasToDirsRequestDirectory{ID: r.Dir})
		}
		dir := &req.Directories[i]
		if n := len(dir.Topics); n == 0 || dir.Topics[n-1].TopicID != r.TP.TopicID {
			dir.Topics = append(dir.Topics, kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: r.TP.TopicID})
		}
		p := kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{Partition: r.TP.Partition}
		if c := r.Candidacy; c != nil {
			apis.ReplicaLeaderEpoch.Set(&p.UnknownTags, int64(c.LeaderEpoch))
			apis.ReplicaLastEpoch.Set(&p.UnknownTags, int64(c.LastEpoch))
			apis.ReplicaLogEnd.Set(&p.UnknownTags, c.LogEnd)
			controller.ReplicaEpochStartTag.Set(&p.UnknownTags, c.EpochStart)
		}
		t := &dir.Topics[len(dir.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return req
}
