package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/text/words"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// A node that goes on without a disk (mend.go) copies that disk's replicas to its other ones, or to the file system below
// the mount point. If they filled it, the sound replicas there would fail too. So it copies all of them or none, and
// those that wait are offline, like the replicas of a disk that has failed.

// holdCopies keeps those replicas from getting a log until they are known to fit, and reports whether they have to wait.
// Call it before they get their first image.
func (b *brokerRole) holdCopies(ctx context.Context) bool {
	return !b.hasPersonChangedDisks() && !b.releaseCopiesIfTheyFit(ctx)
}

// copyWhenTheyFit ends that wait.
func (b *brokerRole) copyWhenTheyFit(ctx context.Context) {
	pause := wait.Backoff{Min: joinRetry, Max: 30 * time.Second}
	for !b.releaseCopiesIfTheyFit(ctx) {
		if wait.Sleep(ctx, pause.Next()) != nil {
			return
		}
	}
	b.replicas.CreateMissingLogs()
}

// whileServing runs work in the background. A stop ends its context, and waits for it before the logs are closed.
func (b *brokerRole) whileServing(work func(context.Context)) {
	ctx, cancel := context.WithCancel(b.background)
	done := make(chan struct{})
	go func() {
		defer close(done)
		work(ctx)
	}()
	b.onStop(stopServices, infallible(func() {
		cancel()
		<-done
	}))
}

// hasPersonChangedDisks reports whether somebody has formatted a directory, or taken one out of log.dirs, and so asked
// for the copies.
func (b *brokerRole) hasPersonChangedDisks() bool {
	if len(b.opts.past.leftOut) > 0 || b.opts.past.hasRenewed {
		return false
	}
	return len(b.dirs.AbsentPaths()) > 0 || slices.ContainsFunc(b.dataDirs(), func(d *logdir.Dir) bool { return d.Unused })
}

func (b *brokerRole) releaseCopiesIfTheyFit(ctx context.Context) bool {
	err := b.checkCopiesFit(ctx)
	if err == nil {
		b.copiesHeld.Store(nil)
		return true
	}
	told := b.copiesHeld.Swap(new(err.Error()))
	if ctx.Err() == nil && (told == nil || *told != err.Error()) {
		b.log.Warn("the replicas of a disk that is gone stay offline", "reason", err)
	}
	return false
}

// mayCopy is replica.Options.MayCopy.
func (b *brokerRole) mayCopy(tp types.TopicIDPartition) error {
	why := b.copiesHeld.Load()
	if why == nil || !b.mayHoldCopy(tp.TopicPartition(), tp.TopicID) {
		return nil
	}
	return kerrors.New(kerrors.KafkaStorageError, "%s was on a disk that is gone, and is not copied again: %s. "+
		`Stop the node, and mount that disk, or prepare an empty one with "tidemark cluster format"`, tp.TopicPartition(), *why)
}

// mayHoldCopy is false if there is nothing to copy, and no disk to wait for.
func (b *brokerRole) mayHoldCopy(tp types.TopicPartition, topicID types.UUID) bool {
	return len(b.opts.past.leftOut) > 0 || b.hasPeerCopy(tp, topicID)
}

func (b *brokerRole) checkCopiesFit(ctx context.Context) error {
	if len(b.dirs.Failed) > 0 { // then nothing is copied anyway
		return nil
	}
	bySource, err := b.replicasToCopy(b.loader.Image())
	if err != nil || len(bySource) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	var sizes []int64
	var totalBytes int64
	for _, source := range slices.Sorted(maps.Keys(bySource)) {
		told, err := b.askSizes(ctx, source, bySource[source])
		if err != nil {
			return fmt.Errorf("broker %d does not tell how large that disk's replicas are (%w)", source, err)
		}
		for _, size := range told {
			sizes = append(sizes, size)
			totalBytes += size
		}
	}
	var targets []balance.Target
	for _, d := range b.replicas.DescribeLogDirs(nil) {
		if d.Code == kerrors.None {
			disk := balance.Disk{TotalBytes: d.TotalBytes, UsableBytes: d.UsableBytes, Cordoned: d.Cordoned}
			targets = append(targets, balance.Target{Disk: disk, Logs: len(d.Logs), SpareBytes: b.fs.SpareBytes(d.Path)})
		}
	}
	if !balance.CopiesFit(sizes, targets) {
		return fmt.Errorf("the %s of that disk's replicas do not fit here", words.Bytes(totalBytes))
	}
	return nil
}

// replicasToCopy returns this broker's replicas whose data directory is gone, by a live broker that has all their records.
func (b *brokerRole) replicasToCopy(im *image.Image) (map[int32][]types.TopicPartition, error) {
	dirs := b.dataDirs()
	isLivePeer := func(id int32) bool {
		other, ok := im.Cluster.Broker(id)
		return ok && !other.Fenced && id != b.cfg.NodeID
	}
	bySource := map[int32][]types.TopicPartition{}
	for t := range im.Topics.All() {
		for i, p := range t.Partitions {
			assigned, isReplica := p.Directory(b.cfg.NodeID)
			if !isReplica || assigned.Reserved() || slices.ContainsFunc(dirs, func(d *logdir.Dir) bool { return d.ID == assigned }) {
				continue
			}
			tp := types.TopicPartition{Topic: t.Name, Partition: int32(i)}
			if _, here := b.logs.Get(tp); here || !b.mayHoldCopy(tp, t.ID) {
				continue
			}
			complete := slices.Concat([]int32{p.Leader}, p.ISR, p.ELR, p.Restarted)
			at := slices.IndexFunc(complete, isLivePeer)
			if at < 0 {
				return nil, fmt.Errorf("no running broker can tell how large %s is", tp)
			}
			bySource[complete[at]] = append(bySource[complete[at]], tp)
		}
	}
	return bySource, nil
}

// askSizes returns the sizes of a broker's logs. It fails if one is not there: that broker may lack a disk too.
func (b *brokerRole) askSizes(ctx context.Context, broker int32, partitions []types.TopicPartition) (sizes []int64, err error) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	for _, tp := range partitions {
		req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: tp.Topic, Partitions: []int32{tp.Partition}})
	}
	r, err := b.brokers.Try(ctx, broker, req)
	if err != nil {
		return nil, errors.New(lastCause(err))
	}
	resp := r.(*kmsg.DescribeLogDirsResponse)
	for _, d := range resp.Dirs {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				if !p.IsFuture {
					sizes = append(sizes, p.Size)
				}
			}
		}
	}
	if resp.ErrorCode == 0 && len(sizes) < len(partitions) {
		return nil, errors.New("it lacks one of them")
	}
	return sizes, errorIn(resp.ErrorCode, nil)
}
