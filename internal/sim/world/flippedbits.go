package world

import (
	"bytes"
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// flips happen like slips, to a node that is down, because a running one need not notice them (durability.md). They cost
// no record, so nothing is excused.
var flips = []faultKind{
	{name: flippedBits, percent: 10, work: flipBitsInSegments},
	{name: pairOfFaults, percent: 10, work: harmTwoReplicas},
	{name: "flipped-index-bits", percent: 8, work: flipBitsInIndexes},
	{name: "flipped-metadata-bit", percent: 8, work: flipBitInMetadataLog},
}

const flippedBits = "flipped-bits"

// withoutLossOfSoundCopies keeps two things from a run that damages batches. A reassignment may leave only the replica
// whose damage nobody has found yet. And once tiering is off, that batch may lie below the log start, where nobody reads it.
func withoutLossOfSoundCopies(kinds []faultKind) []faultKind {
	if !slices.ContainsFunc(kinds, func(k faultKind) bool { return k.name == flippedBits || k.name == pairOfFaults }) {
		return kinds
	}
	return slices.DeleteFunc(kinds, func(k faultKind) bool { return strings.HasPrefix(k.name, "reassign") || k.name == "tiering-off-and-on" })
}

// flippedBatch is a batch that has been damaged on one node.
type flippedBatch struct {
	node      *node
	partition *partition
	// first and last are its offsets, and damaged its bytes with the flipped bit.
	first, last int64
	damaged     []byte
	// isThere is set while the disk has those bytes. A power cut or an old copy may bring them back.
	isThere bool
}

// Positions in a batch. No broker can notice all damage to the base offset and the leader epoch.
const (
	lengthEndsAt          = 12
	magicAt               = 16
	lastOffsetDeltaEndsAt = 27
)

// flipBitsInSegments damages a batch in most logs of a node. It takes only segments that every replica has fsynced, and
// whose records no setting deletes.
func flipBitsInSegments(w *world, f fault) {
	w.slip(f, func(files *vfs.Mem) {
		w.eachLog(files, f.node, func(p *partition, dir string, bases []int64) {
			if !w.bearsDamage(p) || w.Chance(25) {
				return
			}
			if old := fsyncedSegments(files, p, dir, bases, p.committed); len(old) > 0 {
				w.flipBitInBatch(files, filepath.Join(dir, segment.FileName(pick(w, old...), segment.LogSuffix)), f.node, p)
			}
		})
	})
}

func (w *world) bearsDamage(p *partition) bool {
	return slices.Contains(w.topics, p.topic) && p.topic.isStrict && !p.topic.isPurged && !p.topic.hasRetention
}

// flipBitInBatch prefers the fields by which a reader finds its batch.
func (w *world) flipBitInBatch(files *vfs.Mem, path string, n *node, p *partition) {
	data := w.readFile(files, path)
	var batches []record.Batch
	for b, err := range record.Batches(data) {
		if err == nil && b.BaseOffset() >= p.highestStart {
			batches = append(batches, b)
		}
	}
	if len(batches) == 0 {
		return
	}
	b := pick(w, batches...)
	flipped := &flippedBatch{node: n, partition: p, first: b.BaseOffset(), last: b.LastOffset()}
	anywhere := magicAt*8 + w.Random.IntN((len(b)-magicAt)*8)
	inHeader := magicAt*8 + w.Random.IntN((record.HeaderSize-magicAt)*8)
	bit := pick(w, anywhere, inHeader, (lengthEndsAt-1)*8+w.Random.IntN(8), (lastOffsetDeltaEndsAt-1)*8+w.Random.IntN(2))
	b[bit/8] ^= 1 << (bit % 8)
	flipped.damaged = slices.Clone(b)
	w.writeFile(files, path, data)
	w.faults.flipped = append(w.faults.flipped, flipped)
	w.count("flipped bits in batches")
	w.tell("bit %d of byte %d flips in the batch with the offsets %d to %d, in %s on node %d", bit%8, bit/8, flipped.first, flipped.last, path, n.id)
}

// hasFlippedBit reports whether a replica has a damaged batch. It then counts as one with a gap, whether it knows or not.
func (w *world) hasFlippedBit(p *partition, n *node) bool {
	return slices.ContainsFunc(w.faults.flipped, func(b *flippedBatch) bool { return b.isThere && b.partition == p && b.node == n })
}

// lookForFlippedBits is called before each start of a node.
func (w *world) lookForFlippedBits(n *node) {
	isOnDisk := w.batchFinder(n)
	for _, b := range w.faults.flipped {
		if b.node == n && !b.isThere && isOnDisk(b) {
			b.isThere = true
			b.partition.replicas[n.id].hasGap = true
			w.clientHost.Start(func() { w.awaitMending(b) })
		}
	}
}

// batchFinder returns a function that reports whether the node has a damaged batch now, or would have it after a power cut.
// It copies the disk at most once, so it holds only for this instant.
func (w *world) batchFinder(n *node) func(*flippedBatch) bool {
	disk := n.host.Disk
	afterCut := sync.OnceValue(func() *vfs.Mem { return disk.AfterPowerCut(0) })
	return func(b *flippedBatch) (isThere bool) {
		machine.Alone(func() { isThere = w.isInFiles(b, disk.Files) || w.isInFiles(b, afterCut()) })
		return isThere
	}
}

func (w *world) isInFiles(b *flippedBatch, files *vfs.Mem) bool {
	hasBatch := func(path string) bool {
		isSegment := strings.HasSuffix(path, segment.LogSuffix) || strings.HasSuffix(path, segment.LogSuffix+".swap")
		return isSegment && bytes.Contains(w.readFile(files, path), b.damaged)
	}
	for _, dataDir := range b.node.config.DataDirs {
		names, _ := files.List(dataDir) // a slip may have removed it
		for _, name := range names {
			isCopy := strings.HasPrefix(name, b.partition.String()+".") && strings.HasSuffix(name, "-future")
			if (isCopy || name == b.partition.String()) && slices.ContainsFunc(w.filesBelow(files, filepath.Join(dataDir, name)), hasBatch) {
				return true
			}
		}
	}
	return false
}

// mendsWithin is how long a replica may keep a damaged batch that is read, while nothing hinders the copy.
const mendsWithin = time.Minute

// awaitMending reads a damaged batch until it is gone. The other checks then require that the replica has all records.
func (w *world) awaitMending(b *flippedBatch) {
	p := b.partition
	client := w.clientAt(b.node.address(clientPort))
	defer client.Close()
	isDown := func(id int32) bool { return p.replicas[id].Log == nil }
	for hinderedAt := machine.Now(); w.batchFinder(b.node)(b); {
		time.Sleep(w.UpTo(2 * time.Second))
		w.try(func(ctx context.Context) error { return w.fetchFlipped(ctx, client, b) })
		if !w.isCalm || p.mayHaveLost || p.state.Leader < 0 || slices.ContainsFunc(p.state.Replicas, isDown) {
			hinderedAt = machine.Now()
		}
		if machine.Now() > hinderedAt+mendsWithin {
			w.fail(promise.DamageIsMended, "node %d keeps the damaged batch at offset %d: %s", b.node.id, b.first, p.describe())
		}
	}
	b.isThere = false
	w.count("mended batches")
	w.tell("node %d no longer has the damaged batch at offset %d of %v", b.node.id, b.first, p)
}

// fetchFlipped asks the damaged replica, in whichever role, as a consumer that goes on at either end of the batch.
func (w *world) fetchFlipped(ctx context.Context, client *kgo.Client, b *flippedBatch) error {
	p := b.partition
	offset := pick(w, b.first, b.last, b.last)
	request := newFetch(p, offset)
	request.Topics[0].Partitions[0].PartitionMaxBytes = pick[int32](w, 1, 1<<16)
	answer, err := sendFetch(ctx, client.SeedBrokers()[0], request)
	if err != nil {
		return err
	}
	w.tell("a fetch of offset %d of %v from node %d gets the code %d and %d bytes", offset, p, b.node.id, answer.ErrorCode, len(answer.RecordBatches))
	if bytes.Contains(answer.RecordBatches, b.damaged) {
		w.fail(promise.DamageIsMended, "node %d serves the damaged batch at offset %d of %v", b.node.id, b.first, p)
	}
	first, err := record.Parse(answer.RecordBatches)
	if err == nil && first.BaseOffset() > offset && !p.topic.isCompacted && !p.mayHaveLost {
		w.fail(promise.DamageIsMended, "node %d answers a fetch of offset %d of %v, whose batch is damaged, with offset %d",
			b.node.id, offset, p, first.BaseOffset())
	}
	return nil
}

// flipBitsInIndexes damages one index of each log. The node must rebuild it before it gives a wrong answer.
func flipBitsInIndexes(w *world, f fault) {
	w.slip(f, func(files *vfs.Mem) {
		w.eachLog(files, f.node, func(p *partition, dir string, _ []int64) {
			if slices.Contains(w.topics, p.topic) {
				w.flipBitInOneOf(files, dir, "flipped bits in indexes", ".index", ".timeindex", ".txnindex")
			}
		})
	})
}

// flipBitInMetadataLog damages a segment or a snapshot. The node must go on with the log of the active controller.
func flipBitInMetadataLog(w *world, f fault) {
	f.node = pick(w, w.machines...)
	w.slip(f, func(files *vfs.Mem) {
		if !w.isChangingVoters { // or the others may be no majority
			w.flipBitInOneOf(files, metadataDisk+"/__cluster_metadata-0", "flipped bits in the metadata log", segment.LogSuffix, ".checkpoint")
		}
	})
}

// flipBitInOneOf takes a file in dir with one of the extensions, if there is one that is not empty.
func (w *world) flipBitInOneOf(files *vfs.Mem, dir, counted string, extensions ...string) {
	paths := slices.DeleteFunc(w.filesBelow(files, dir), func(path string) bool {
		return !slices.Contains(extensions, filepath.Ext(path)) || w.stat(files, path).Size() == 0
	})
	if len(paths) == 0 {
		return
	}
	path := pick(w, paths...)
	data := w.readFile(files, path)
	at := w.Random.IntN(len(data))
	data[at] ^= 1 << w.Random.IntN(8)
	w.writeFile(files, path, data)
	w.count(counted)
	w.tell("a bit flips in byte %d of %s", at, path)
}
