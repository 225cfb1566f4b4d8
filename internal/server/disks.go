package server

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/vfs/diskwatch"
)

// diskReportInterval is how often a broker looks for news about its disks.
const diskReportInterval = 500 * time.Millisecond

// reportDisks tells the controller what it needs to move leaderships away from a bad disk,
// until ctx ends. It begins when there is another replica that could take over.
func (s *Server) reportDisks(ctx context.Context) {
	for _, report := range []func(context.Context){s.reportStall, s.reportDirs, s.declineQuorum} {
		go func() {
			select {
			case <-s.replicas.Replicated():
			case <-ctx.Done():
			}
			for tick := time.Tick(diskReportInterval); ctx.Err() == nil; {
				report(ctx)
				select {
				case <-tick:
				case <-ctx.Done():
				}
			}
		}()
	}
}

// reportStall has the broker fenced while one of its disks hangs. Its heartbeats would go on,
// so it would keep partitions for which it can acknowledge nothing. The same goes for a broker
// that cannot write metadata: it could be elected and never learn it.
func (s *Server) reportStall(context.Context) {
	s.broker.SetStalled(s.node.Starved() || s.diskHangs())
}

func (s *Server) diskHangs() bool { return slices.ContainsFunc(s.fs.Disks(), (*diskwatch.Disk).Hangs) }

// declineQuorum hands the quorum over if this node was elected while a disk hangs. A new image
// waits until the replicas have applied the last one, which may need that disk, and a controller
// cannot begin without the newest image. Raft does not notice if its own disk is another one.
func (s *Server) declineQuorum(context.Context) {
	if !s.cfg.IsController || !s.diskHangs() {
		return
	}
	if _, active := s.shell.Active(); !active {
		s.handOver()
	}
}

// reportDirs sends AssignReplicasToDirs. It needs no answer: what the metadata does not show
// by the next call is sent again.
func (s *Server) reportDirs(ctx context.Context) {
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = s.cfg.NodeID, s.broker.Epoch()
	for id, replicas := range s.replicas.UnreportedDirs(maxPartitionsPerRequest) {
		dir := kmsg.AssignReplicasToDirsRequestDirectory{ID: id}
		for i, tp := range replicas {
			if i == 0 || tp.TopicID != replicas[i-1].TopicID {
				dir.Topics = append(dir.Topics, kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: tp.TopicID})
			}
			t := &dir.Topics[len(dir.Topics)-1]
			t.Partitions = append(t.Partitions, kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{Partition: tp.Partition})
		}
		req.Directories = append(req.Directories, dir)
	}
	if len(req.Directories) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, partitionRequestTimeout)
	defer cancel()
	if _, err := s.isrChannel.Send(ctx, req); err != nil {
		s.log.Debug("the controller did not take the directories of replicas", "error", err)
	}
}
