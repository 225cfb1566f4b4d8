package server

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/extension/history/emit"
	"github.com/tidemark-io/tidemark/internal/extension/replacing"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// whileReplacing repeats step while broker.replace.after.ms is on, with at most longestPause in between, until ctx ends.
func (s *base) whileReplacing(ctx context.Context, longestPause time.Duration, step func(context.Context)) {
	var afterMs int64
	isOn := func(im *image.Image) bool {
		afterMs = controller.ReplaceAfterMs(im, s.cfg.Node)
		return afterMs > 0
	}
	for s.loader.AwaitImage(ctx, isOn) == nil && wait.Sleep(ctx, min(replacing.Interval(afterMs), longestPause)) == nil {
		step(ctx)
	}
}

// replaceDeadBrokers works while this node is the active controller, until it stops.
func (c *controllerRole) replaceDeadBrokers() {
	c.whileReplacing(c.background, time.Second, func(ctx context.Context) {
		if _, active := c.shell.Active(); !active {
			return
		}
		done, err := c.shell.ReplaceDeadBrokers(ctx)
		for _, r := range done {
			c.auditor.Replaced(r, err)
		}
		if len(done) == 0 || err != nil { // the next round tries again, here or on the next controller
			return
		}
		what := "moving replicas away from a dead broker"
		if done[0].To == nil {
			what = "cancelling moves away from a dead broker"
		}
		c.log.Warn(what, "partitions", len(done), "first", done[0].String(), "reason", done[0].Why, "action", emit.ReplaceBroker)
	})
}

// reportRoom tells the controller this broker's disks while a fenced broker has replicas, until ctx ends.
func (b *brokerRole) reportRoom(ctx context.Context) {
	b.whileReplacing(ctx, time.Minute, func(ctx context.Context) {
		im := b.loader.Image()
		if !hasReplicasToReplace(im) {
			return
		}
		req := kmsg.NewPtrAssignReplicasToDirsRequest()
		req.BrokerID = b.cfg.NodeID
		req.BrokerEpoch = b.lifecycle.Epoch()
		req.UnknownTags.Set(replacing.ReportTag, b.roomReport(im).Encode())
		ctx, cancel := context.WithTimeout(ctx, questionTimeout)
		defer cancel()
		if _, err := b.channel.Send(ctx, req); err != nil {
			b.log.Debug("the controller did not take the report of the disks", "error", err)
		}
	})
}

func hasReplicasToReplace(im *image.Image) bool {
	var fenced []int32
	for b := range im.Cluster.All() {
		if b.Fenced {
			fenced = append(fenced, b.ID)
		}
	}
	if len(fenced) == 0 {
		return false
	}
	for t := range im.Topics.All() {
		for _, p := range t.Partitions {
			if slices.ContainsFunc(fenced, p.HasReplica) {
				return true
			}
		}
	}
	return false
}

func (b *brokerRole) roomReport(im *image.Image) *replacing.Report {
	report := &replacing.Report{Incomplete: map[string][]int32{}, LacksSources: b.lackingSources(im)}
	for _, d := range b.replicas.DescribeLogDirs(nil) {
		if d.Code == kerrors.None {
			report.Disks = append(report.Disks, reportedDisk(d, im, b.cfg.NodeID))
		}
	}
	for _, u := range b.replicas.Unserved() {
		if partitionIn(im, types.TopicPartition{Topic: u.Topic, Partition: u.Partition}).Leader == b.cfg.NodeID {
			report.Incomplete[u.Topic] = append(report.Incomplete[u.Topic], u.Partition)
		}
	}
	for _, k := range b.replicas.Kept() {
		report.Incomplete[k.Topic] = append(report.Incomplete[k.Topic], k.Partition)
	}
	return report
}

func reportedDisk(d replica.LogDirDescription, im *image.Image, broker int32) replacing.Disk {
	disk := replacing.Disk{
		Disk:  balance.Disk{TotalBytes: d.TotalBytes, UsableBytes: d.UsableBytes, Cordoned: d.Cordoned},
		Sizes: map[string]map[int32]int64{},
	}
	for _, l := range d.Logs {
		p := partitionIn(im, l.TP)
		if l.Future || p.Leader != broker && !slices.Contains(p.AddingReplicas, broker) {
			continue
		}
		if disk.Sizes[l.TP.Topic] == nil {
			disk.Sizes[l.TP.Topic] = map[int32]int64{}
		}
		disk.Sizes[l.TP.Topic][l.TP.Partition] = l.SizeBytes
	}
	return disk
}

// partitionIn returns one without a leader and replicas if the image lacks it.
func partitionIn(im *image.Image, tp types.TopicPartition) *image.Partition {
	if t, found := im.Topics.ByName(tp.Topic); found && int(tp.Partition) < len(t.Partitions) {
		return t.Partitions[tp.Partition]
	}
	return &image.Partition{Leader: recordschema.NoLeader}
}
