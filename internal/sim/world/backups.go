package world

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/restorepoint"
	"github.com/tidemark-io/tidemark/internal/bucket/tier"
	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	core "github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/sim/hooks"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// A restore point must have all that was committed at its instant, and nothing that was sent later. So whatever it has, it
// has the causes of that too: the record that was read, the records below a commit, and the commit that a purge followed.
// This file notes the model at each instant, and backuppoints.go compares the points with that.

const (
	pointsEvery = time.Second
	// longestStall is for how long the broker that takes a point may stand still before the uploads.
	longestStall = 1500 * time.Millisecond
)

// backups is what a run with backup.enable knows of its restore points.
type backups struct {
	*world
	direct restorepoint.Bucket
	// instants are those of all attempts since the workloads began, and newest is the last of them.
	instants map[uint64]*instant
	newest   *instant
	// nextInstant is closed and replaced at each instant.
	nextInstant chan struct{}
	// known has every partition that the model has had at any instant.
	known map[types.PartitionKey]*partition
	// isSeen has the points that were judged, and isTooLate those that were written after their window.
	isSeen, isTooLate map[tier.PointName]bool
	// wholeAt is the instant of the newest whole point.
	wholeAt      time.Duration
	hasHadFaults bool
	facts        []*fact
}

// instant is the model at the time when all brokers have held their appends.
type instant struct {
	at time.Duration
	// writes and facts count those that were sent. confirmed has the facts that were.
	writes, facts int
	confirmed     []*fact
	transactions  []transaction
	logs          map[types.PartitionKey]logAtInstant
	// newestOffset is the end of the newest metadata, and knownOffset that of what the point must have.
	newestOffset, knownOffset int64
	// metadata is that of the point.
	metadata *image.Image
	// isRestorable is set once its point was found whole, in a cluster that has had no loss which the model cannot follow.
	isRestorable bool
}

type logAtInstant struct {
	committed, deletableBelow int64
	losses                    int
	// state is nil unless the partition has a leader without an excuse.
	state *image.Partition
	// isSettled is set if that has led since the instant before.
	isSettled bool
}

func (w *world) hasBackups() bool { return w.hasInAnyTheme("backups", 15) }

func (w *world) usesBucket() bool { return w.hasTieredTopics() || w.hasBackups() || w.hasBucketPath() }

// pointsStayFor is longer in the rehearsals that do not count on a pin.
func (w *world) pointsStayFor() time.Duration {
	if w.hasRehearsal() && !w.restoresBesideExpiry() {
		return time.Hour
	}
	return 10 * time.Second
}

func (w *world) backupSettings(n *node) (settings []string) {
	if w.hasBackups() {
		settings = []string{backupreport.EnableSetting + "=true", "backup.interval.ms=" + inMs(pointsEvery), "backup.keep.ms=" + inMs(w.pointsStayFor())}
	}
	if w.hasBackups() || w.generation > 0 {
		settings = append(settings, registrySettings(n)...)
	}
	return settings
}

// startBackups takes the facts that the cluster has already.
func (w *world) startBackups(facts []*fact) {
	if !w.hasBackups() {
		return
	}
	b := &backups{
		world: w, direct: restorepoint.Bucket{Store: w.bucket.Direct(), ClusterID: w.clusterID(), Serial: true}, facts: facts,
		instants: map[uint64]*instant{}, newest: &instant{}, nextInstant: make(chan struct{}),
		known: map[types.PartitionKey]*partition{}, isSeen: map[tier.PointName]bool{}, isTooLate: map[tier.PointName]bool{},
	}
	hooks.WatchAttempts(hooks.Attempts{AllHold: b.noteInstant, HasMetadata: b.noteMetadata})
	w.clientHost.Start(b.watchBucket)
	w.clientHost.Start(b.writeAtInstants)
	w.clientHost.Start(b.makeFacts)
	var overAt time.Duration
	w.checkInTheEnd(promise.PointsCome, func(context.Context) error {
		if overAt == 0 {
			overAt = machine.Now()
		}
		if b.wholeAt < overAt-2*pointsEvery && !w.mayHaveLostAny() {
			return errors.New("there is no new whole restore point")
		}
		return nil
	})
	b.planRestore()
}

// ignoreAttempts keeps the brokers of a restored cluster from calling the model of the original.
func ignoreAttempts() {
	hooks.WatchAttempts(hooks.Attempts{AllHold: func(uint64, []int32) {}, HasMetadata: func(uint64, *image.Image) {}})
}

func (w *world) mayHaveLostAny() bool {
	return slices.ContainsFunc(w.partitions, func(p *partition) bool { return p.mayHaveLost })
}

func (p *partition) key() types.PartitionKey {
	return types.PartitionKey{TopicID: p.topic.id, Partition: p.Partition}
}

// noteInstant is called by the broker that takes the point.
func (b *backups) noteInstant(attempt uint64, brokers []int32) {
	if b.Current().IsDead() {
		return
	}
	b.look()
	b.tell("all brokers hold their appends for the point %016x", attempt)
	b.hasHadFaults = b.hasHadFaults || !b.isCalm
	now := &instant{at: machine.Now(), writes: len(b.writes), facts: len(b.facts), logs: map[types.PartitionKey]logAtInstant{}}
	now.confirmed = slices.DeleteFunc(slices.Clone(b.facts), func(f *fact) bool { return !f.isConfirmed })
	now.newestOffset = b.metadata.Offset
	now.knownOffset = b.knownOffset(brokers)
	for _, t := range b.transactions {
		now.transactions = append(now.transactions, *t)
	}
	for _, p := range b.partitions {
		l := logAtInstant{committed: p.committed, deletableBelow: p.deletableBelow(), losses: p.losses}
		if p.hasSoundLeader() {
			l.state = p.state
			l.isSettled = b.newest.logs[p.key()].state == p.state
		}
		now.logs[p.key()] = l
		b.known[p.key()] = p
	}
	b.instants[attempt] = now
	b.newest = now
	close(b.nextInstant)
	b.nextInstant = make(chan struct{})
	if b.mayAim() && b.Chance(8) {
		f := b.drawFault(pick(b.world, b.nodes...), nil)
		f.cause = "a restore point"
		b.strike(f, b.UpTo(pick(b.world, 0, 20*time.Millisecond, 200*time.Millisecond)))
	}
}

// knownOffset is the end of the metadata that all running controllers have applied, or one of the brokers. It is 0 during a
// slip, for the reason that watchMetadata gives.
func (w *world) knownOffset(brokers []int32) int64 {
	if w.isSlipping {
		return 0
	}
	offset := w.metadata.Offset
	for _, n := range w.voters() {
		if inside, ok := n.inside(); ok && inside.Image() != nil {
			offset = min(offset, inside.Image().Offset)
		}
	}
	for _, n := range w.nodes {
		if inside, ok := n.inside(); ok && inside.Image() != nil && slices.Contains(brokers, n.id) {
			offset = max(offset, inside.Image().Offset)
		}
	}
	return offset
}

func (p *partition) hasSoundLeader() bool {
	if p.state == nil || p.state.Leader < 0 {
		return false
	}
	leader := &p.replicas[p.state.Leader]
	return leader.Log != nil && leader.View.Role == core.RoleLeader && leader.excuse == nil
}

func (b *backups) mayAim() bool {
	return !b.isCalm && !b.faults.areGentle && len(b.faults.kinds) > 0 && b.faults.running <= b.faults.limit
}

// noteMetadata lets some attempts stand still, so that a purge, the cleaner and a move come before the uploads.
func (b *backups) noteMetadata(attempt uint64, im *image.Image) {
	at := b.instants[attempt]
	if at == nil || b.Current().IsDead() {
		return
	}
	at.metadata = im
	if b.isOver || b.Chance(40) || b.hasHadFaults && b.Chance(60) {
		return
	}
	b.clientHost.Start(func() { deleteAllRecords(b.world, fault{}) })
	move := slices.IndexFunc(b.faults.kinds, func(k *faultKind) bool { return k.name == "move-between-disks" })
	if p := b.busyPartition(); move >= 0 && b.mayAim() && p.hasSoundLeader() {
		leader := &p.replicas[p.state.Leader]
		noted := leader.Log
		b.strike(fault{kind: b.faults.kinds[move], node: b.node(p.state.Leader), partition: p, cause: "a restore point"}, 0)
		waitUpTo(longestStall, func() bool { return leader.Log != noted })
		return
	}
	time.Sleep(b.UpTo(longestStall))
}

// writeAtInstants sends records that race with the release of the brokers.
func (b *backups) writeAtInstants() {
	client := b.client()
	unanswered := 0
	for <-b.nextInstant; !b.isOver; <-b.nextInstant {
		for i := 0; i < 2 && unanswered < maxUnanswered && !b.awaitsSlowCopy(); i++ {
			unanswered++
			b.send(client, b.newWrite(b.busyPartition(), nil), func(error) { unanswered-- })
		}
	}
}
