package world

import (
	"context"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/restorepoint"
	"github.com/tidemark-io/tidemark/internal/bucket/tier"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/probe"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
	"github.com/tidemark-io/tidemark/internal/sim/run"
)

// No model can follow a rollback. So a restored cluster is a world of its own, with other hosts and other ingredients, and
// its model begins with what the point has. backuppoints.go has compared that with the model of the original.
//
// After a disaster the run goes on in that world, with faults and all ordinary checks. In a rehearsal the original goes on
// with its faults, and the copy is turned off when it has passed its checks.

// clusterIDs are those of the first cluster, of its copy, and of the copy of that.
var clusterIDs = []string{clusterID, "cmVzdG9yZWQtY2x1c3Rlcg", "cmVzdG9yZWQtYWdhaW4hIQ"}

func (w *world) clusterID() string { return clusterIDs[w.generation] }

// restoredFaultsLast is how long a restored cluster has faults.
const restoredFaultsLast = 12 * time.Second

// restoration is the world of a restored cluster.
type restoration struct {
	*world
	original *backups
	point    *pointContents
	instant  *instant
	// lastTransaction is the last one with a record in the point, or nil. oldProducer has written that.
	lastTransaction *transaction
	oldProducer     record.Producer
	// hasOutlasted is set once the restore has stood still beyond the window of its point.
	hasOutlasted bool
}

// hasRehearsal is false in a secured run, whose two clusters would need their own files of keys.
func (w *world) hasRehearsal() bool {
	return w.generation == 0 && !w.hasInAnyTheme("secured", securedPercent) && !w.hasDisaster() && w.hasInAnyTheme("rehearsal", 40)
}

func (w *world) hasDisaster() bool {
	switch w.generation {
	case 0:
		return !slices.Contains(w.spec.With, "rehearsal") && w.hasInAnyTheme("disaster", 50)
	case 1:
		return w.hasInAnyTheme("second-disaster", 60)
	}
	return false
}

func (b *backups) planRestore() {
	if !b.hasDisaster() && !b.hasRehearsal() {
		return
	}
	done := make(chan struct{})
	b.endings = append(b.endings, func() { <-done })
	host := b.NewHost(byte(101 + b.generation))
	host.Start(func() {
		r := b.awaitMoment(host)
		switch {
		case r == nil:
			b.count("runs without a point to restore")
		case b.hasDisaster():
			b.destroy()
			r.goOn()
		default:
			r.rehearse()
		}
		close(done)
		host.CutPower(0)
	})
}

// awaitMoment returns at a random time during the faults. It returns nil if those end without a point to restore.
func (b *backups) awaitMoment(host *machine.Host) (r *restoration) {
	for b.isCalm {
		time.Sleep(100 * time.Millisecond)
	}
	length := faultsLast
	if b.generation > 0 {
		length = restoredFaultsLast
	}
	for time.Sleep(b.UpTo(length)); !b.isOver; time.Sleep(b.UpTo(time.Second)) {
		if b.isCalm {
			continue
		}
		if machine.Alone(func() { r = b.choosePoint(host) }); r != nil {
			return r
		}
	}
	return nil
}

// choosePoint returns nil if the point that it draws cannot be restored.
func (b *backups) choosePoint(host *machine.Host) *restoration {
	listed := b.listPoints()
	if len(listed) == 0 {
		return nil
	}
	name := pick(b.world, listed[len(listed)-1], pick(b.world, listed...)).PointName
	at := b.instants[name.Random]
	if at == nil || !at.isRestorable || !b.isRestorable(name) {
		return nil
	}
	r := &restoration{world: b.successor(host), original: b, point: b.readContents(name), instant: at}
	r.seedModel()
	return r
}

// isRestorable reports whether the time of a point chooses it, and whether its slices are sure to be its own.
func (b *backups) isRestorable(name tier.PointName) bool {
	for key := range b.instants[name.Random].logs {
		if b.known[key].mayHaveOtherSlices() {
			return false
		}
	}
	listed, err := b.direct.List(context.Background())
	b.must(err)
	chosen, _, err := b.direct.Choose(context.Background(), listed, restorepoint.Choice{At: time.UnixMilli(name.TimeMs)})
	return err == nil && chosen.Name == name
}

// successor returns a world without nodes and topics. The seed draws its ingredients anew, but for those that must fit
// the contents of the point.
func (w *world) successor(host *machine.Host) *world {
	next := &world{
		Lab: w.Lab, spec: w.spec, result: w.result, report: w.report, clientHost: host, bucket: w.bucket, packs: w.packs, inside: w.inside,
		generation: w.generation + 1, metadata: image.Empty(), isCalm: true, newCoordinator: make(chan struct{}),
		voterChanges: 1, // a restored quorum begins with one voter
	}
	next.result.Ingredients = slices.Clone(w.result.Ingredients)
	next.result.Values = slices.Clone(w.result.Values)
	next.spec.Seed = w.spec.Seed*31 + 1<<40
	next.spec.With = slices.Clone(w.spec.With)
	// These would take what the point has of them for their own.
	next.spec.Without = append(slices.Clone(w.spec.Without), "probes", "mirror", "group", "share-group")
	next.force("secured", w.security != nil)
	next.force(bucketPath, w.hasBucketPath())
	next.force("offsets-in-transactions", w.hasOffsetsInTransactions())
	next.force("backups", w.hasDisaster() && w.hasInAnyTheme("backups-after-restore", 40))
	if len(w.nodes) == 1 { // the faults of several nodes count on replicas of the internal topics
		next.force("single-node", true)
	}
	return next
}

func (w *world) force(ingredient string, has bool) {
	if has {
		w.spec.With = append(w.spec.With, ingredient)
	} else {
		w.spec.Without = append(w.spec.Without, ingredient)
	}
}

// destroy ends all nodes and clients. Only the bucket is left.
func (w *world) destroy() {
	w.tell("DISASTER: all disks are destroyed")
	hosts := []*machine.Host{w.clientHost}
	for _, n := range w.machines {
		hosts = append(hosts, n.host)
	}
	if w.mirror != nil {
		hosts = append(hosts, w.mirror.source)
	}
	for range 3 { // a process may start another one in the instant of its end
		for _, host := range hosts {
			host.CutPower(0)
		}
		time.Sleep(time.Nanosecond)
	}
	w.bucket.Troubles = 0
	ignoreAttempts()
}

// goOn plays the rest of the run, and does not return.
func (r *restoration) goOn() {
	probe.Step = r.takeStep
	if r.Chance(20) {
		heal := troubleBucket(r.world, fault{})
		time.AfterFunc(r.UpTo(5*time.Second), heal)
	}
	if !r.restoreCluster() {
		r.fail(promise.PointStays, "%v can no longer be restored, although its cluster is gone", r.point.Name)
	}
	facts := r.checkRestored()
	r.count(run.Restores)
	if len(r.nodes) > 1 {
		r.restoreVotes()
	}
	r.startWorkloads()
	r.startBackups(facts)
	time.Sleep(2 * pointsEvery)
	r.makeFaults(restoredFaultsLast)
	r.awaitRecovery()
	r.judge()
	r.finish()
}

// rehearse lets the copy write and delete for a while, which must not take a slice from the original.
func (r *restoration) rehearse() {
	if r.restoreCluster() {
		r.checkRestored()
		r.count("rehearsals of a restore")
		r.startWorkloads()
		time.Sleep(4 * time.Second)
		r.isOver = true
		r.readEverything()
	}
	r.tell("the rehearsal has ended")
	for _, n := range r.machines {
		n.host.CutPower(0)
	}
}

// seedModel gives the model the topics of the original, with the records of the point.
func (r *restoration) seedModel() {
	for _, t := range r.instant.transactions {
		r.transactions = append(r.transactions, &t)
	}
	for id := range r.instant.writes {
		r.writes = append(r.writes, &write{id: id, offset: -1}) // without a partition, no record can be this one
	}
	for _, old := range r.original.topics {
		t := *old
		t.partitions = nil
		t.retention = 0 // its slices have the times of other clocks
		r.topics = append(r.topics, &t)
	}
}

// seedPartitions needs the nodes.
func (r *restoration) seedPartitions() {
	for i, t := range r.topics {
		for _, row := range r.point.Rows {
			if row.Key.TopicID != t.id {
				continue
			}
			old := r.original.topics[i].partitions[row.Key.Partition]
			p := r.addPartition(t)
			p.seedOffsets(&row)
			for _, batch := range r.point.batches[row.Key] {
				if last := r.seedBatch(p, old, batch); last != nil && (r.lastTransaction == nil || last.id >= r.lastTransaction.id) {
					r.lastTransaction = last
					r.oldProducer = record.Producer{ID: batch.ProducerID(), Epoch: batch.ProducerEpoch()}
				}
			}
		}
	}
}

func (p *partition) seedOffsets(row *tier.Row) {
	p.committed = row.End
	p.highestStart = row.Start
	p.trim.start = row.Start
	p.purgedBelow = row.Start
	if p.topic.mayDropBucket {
		p.purgedBelow = row.From()
	}
	if p.topic.isStrict {
		p.deletedBelow = row.Start
	}
}

// seedBatch returns the transaction of its records, or nil.
func (r *restoration) seedBatch(p, old *partition, batch record.Batch) (t *transaction) {
	const witness = "the restore point"
	for found, err := range batch.Records(record.DefaultDecompressLimitBytes) {
		r.must(err)
		r.placeEpoch(p, found.Offset, batch.PartitionLeaderEpoch(), witness)
		if batch.IsControl() {
			continue
		}
		was := r.original.identify(old, found.Headers[0].Value, found.Key, found.Value)
		if was.id >= r.instant.writes {
			r.fail(promise.PointIsOneInstant, "%v has %v, which was sent after its instant", r.point.Name, was)
		}
		if was.transaction != nil {
			t = r.transactions[was.transaction.id]
		}
		wr := r.writes[was.id]
		if wr.mayRepeat = wr.partition != nil; !wr.mayRepeat {
			*wr = write{id: was.id, partition: p, key: was.key, isTombstone: was.isTombstone, time: was.time, transaction: t, offset: -1}
			p.writes = append(p.writes, wr)
		}
		r.place(wr, found.Offset, witness)
	}
	return t
}
