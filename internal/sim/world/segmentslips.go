package world

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// These slips touch many files in the directories of partitions. If the log end stays, a strict replica gets no excuse:
// it may lead, and must cost no record.

// freeDisk removes the oldest segments of each log, or some in the middle, and often the files beside them.
func freeDisk(w *world, f fault) {
	w.slip(f, func(files *vfs.Mem) {
		rubbish := pick(w, "nothing else", "*.deleted", "*.deleted", "all but the segments")
		w.tell("the operator removes old segments on node %d, and %s", f.node.id, rubbish)
		w.eachLog(files, f.node, func(p *partition, dir string, bases []int64) {
			// The removal of any other would cost the log its end, or records that no other replica has.
			old := len(fsyncedSegments(files, p, dir, bases, p.committed))
			if old == 0 {
				return
			}
			end := 1 + w.Random.IntN(old)
			removed := bases[pick(w, 0, 0, w.Random.IntN(end)):end]
			w.tell("  %v loses the segments %v", p, removed)
			w.count("freed logs")
			if !p.topic.isStrict {
				w.excuse(p, f.node)
			}
			p.replicas[f.node.id].hasGap = true
			for _, path := range w.filesBelow(files, dir) {
				base, suffix, isOfSegment := segment.ParseName(filepath.Base(path))
				isRebuilt := slices.ContainsFunc(rebuiltFiles, func(suffix string) bool { return strings.HasSuffix(path, suffix) })
				if isOfSegment && slices.Contains(removed, base) || rubbish != "nothing else" && strings.HasSuffix(suffix, segment.DeletedSuffix) ||
					rubbish == "all but the segments" && isRebuilt {
					w.must(files.Remove(path))
				}
			}
		})
	})
}

// loseEnds removes the newest segments of each log of a leader, as a copy to a new disk that has ended early. The replica
// can tell that it has lost fsynced records. Often a follower stops first, so that no other leader may come after it.
func loseEnds(w *world, f fault) {
	stopFollower := func() {
		if follower := w.node(pick(w, f.partition.state.Replicas...)); follower != f.node {
			follower.stop(4 * time.Second)
			time.Sleep(300 * time.Millisecond)
		}
	}
	w.slipAfter(f, stopFollower, func(files *vfs.Mem) {
		w.eachLog(files, f.node, func(p *partition, dir string, bases []int64) {
			if len(bases) == 1 || p.topic.isInternal {
				return
			}
			removed := bases[1+w.Random.IntN(len(bases)-1):]
			w.tell("  %v loses the segments %v", p, removed)
			w.excuse(p, f.node)
			w.removeSegments(files, dir, removed)
		})
	})
}

// fsyncedSegments returns the first of bases, whose segments lie below both end and the recovery point.
func fsyncedSegments(files *vfs.Mem, p *partition, dir string, bases []int64, end int64) []int64 {
	points, _ := checkpoint.ReadOffsets(files, filepath.Join(filepath.Dir(dir), checkpoint.RecoveryPointFile))
	count, _ := slices.BinarySearch(bases[1:], min(points[p.TopicPartition], end)+1)
	return bases[:count]
}

func (w *world) removeSegments(files *vfs.Mem, dir string, bases []int64) {
	for _, path := range w.filesBelow(files, dir) {
		if base, _, isOfSegment := segment.ParseName(filepath.Base(path)); isOfSegment && slices.Contains(bases, base) {
			w.must(files.Remove(path))
		}
	}
}

// copyInTwoPasses is "rsync -a" while the node runs, and again after its clean stop. Older files come back.
func copyInTwoPasses(w *world, f fault) {
	first := f.node.host.Disk.AfterPowerCut(100)
	time.Sleep(w.UpTo(6 * time.Second))
	w.slip(f, func(files *vfs.Mem) {
		w.eachLog(files, f.node, func(p *partition, dir string, bases []int64) {
			id, _, err := logdir.ReadPartitionMetadata(first, dir)
			if _, crashed := files.Stat(filepath.Join(filepath.Dir(dir), logdir.CleanShutdownFile)); crashed != nil || err != nil || id != p.topic.id {
				return
			}
			for _, path := range w.filesBelow(first, dir) {
				base, _, isOfSegment := segment.ParseName(filepath.Base(path))
				if _, err := files.Stat(path); err != nil && isOfSegment && base < bases[len(bases)-1] {
					w.tell("the second pass leaves %s on node %d", path, f.node.id)
					w.count("files of a first pass")
					w.writeFile(files, path, w.readFile(first, path))
				}
			}
		})
	})
}

// eachLog visits the logs of a node that other replicas have too, with the base offsets of their segments.
func (w *world) eachLog(files *vfs.Mem, n *node, visit func(p *partition, dir string, bases []int64)) {
	for _, p := range w.partitions {
		if p.state == nil || !p.state.HasReplica(n.id) || len(p.state.Replicas) < 2 || p.isMoving() || p.mayHaveLost {
			continue
		}
		for _, dataDir := range n.config.DataDirs {
			dir := filepath.Join(dataDir, p.TopicPartition.String())
			names, _ := files.List(dir) // another data directory may have it
			var bases []int64
			for _, name := range names {
				if base, suffix, ok := segment.ParseName(name); ok && suffix == segment.LogSuffix {
					bases = append(bases, base)
				}
			}
			if len(bases) > 0 {
				visit(p, dir, bases)
			}
		}
	}
}

// hasGap reports whether a replica lacks records before its end.
func (p *partition) hasGap() bool {
	return slices.ContainsFunc(p.state.Replicas, func(id int32) bool { return p.replicas[id].hasGap })
}
