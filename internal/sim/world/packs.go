package world

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/bucket/tier"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/probe"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
	"github.com/tidemark-io/tidemark/internal/sim/run"
)

// This file has the model of replication through the bucket. packfaults.go has its faults, and bucketoutage.go the checks
// of its availability.

const bucketPath = "bucket-path"

// packs is shared by all clusters of a run.
type packs struct {
	// uploaded has each pack as its leader has sent it, by its name.
	uploaded map[string][]byte
	// appendedAt is when a follower has last appended from a pack.
	appendedAt map[packReader]time.Duration
	// minBytes is the size below which records go directly.
	minBytes int
}

type packReader struct {
	host *machine.Host
	types.TopicPartition
}

func (w *world) hasBucketPath() bool { return w.hasInAnyTheme(bucketPath, 33) }

// watchPacks scales the packs down to a run's records. With the higher minimum, small packs go directly between the others.
func (w *world) watchPacks() {
	w.packs = &packs{uploaded: map[string][]byte{}, appendedAt: map[packReader]time.Duration{}}
	w.packs.minBytes = choose(w, "min-pack-bytes", 1, 1, 500)
	maxBytes := choose(w, "max-pack-bytes", 1000, 4<<20)
	probe.PackLimits = func() (int, int) { return w.packs.minBytes, maxBytes }
	probe.Unpacked = w.checkUnpacked
}

// rackSettings put some followers in their leader's rack, where they get its records directly.
func (w *world) rackSettings(n *node) []string {
	if !w.hasBucketPath() || w.racks() == 0 {
		return nil
	}
	return []string{fmt.Sprint("broker.rack=rack-", n.id%w.racks())}
}

func (w *world) racks() int32 { return choose[int32](w, "racks", 0, 0, 0, 2) }

// isPack is false for the probes of the bucket, which have only zeros.
func isPack(key string, data []byte) bool {
	return isInTransit(key) && slices.ContainsFunc(data, func(b byte) bool { return b != 0 })
}

func isInTransit(key string) bool { return strings.Contains(key, "/"+tier.TransitFolder) }

// watchUploads notes the packs of a node before they reach the bucket.
func (n *node) watchUploads() {
	n.host.OnPut = func(key string, data []byte) {
		if isPack(key, data) {
			n.w.count("uploads of packs")
			n.w.packs.uploaded[path.Base(key)] = data
			n.uploadedAt = machine.Now()
			n.w.happen(uploadsPack, n, nil)
		}
	}
}

func (w *world) checkUnpacked(u probe.Pointer) {
	follower := packReader{w.Current().Host, types.TopicPartition{Topic: u.Topic, Partition: u.Partition}}
	name := tier.TransitID{TimeMs: u.PackTimeMs, Random: u.PackRandom}.String()
	w.count(run.Pointers)
	w.packs.appendedAt[follower] = machine.Now()
	if !bytes.HasPrefix(w.packs.uploaded[name][u.Position:], u.Records) {
		w.fail(promise.PackIsIntact, "%v has appended to %v what pack %s did not have at %d", follower.host.IP, follower.TopicPartition, name, u.Position)
	}
	for b, err := range record.Batches(u.Records) {
		if err == nil && b.PartitionLeaderEpoch() != u.LeaderEpoch {
			w.fail(promise.PointerIsCurrent, "%v follows epoch %d of %v, and has appended offset %d of epoch %d from pack %s",
				follower.host.IP, u.LeaderEpoch, follower.TopicPartition, b.BaseOffset(), b.PartitionLeaderEpoch(), name)
		}
	}
}

// switchPath also picks the topics of probes and mirrors.
func switchPath(w *world, f fault) {
	names := slices.Repeat([]string{f.partition.Topic}, 8)
	for t := range w.metadata.Topics.All() {
		if !isInternal(t) {
			names = append(names, t.Name)
		}
	}
	name, to := pick(w, names...), "bucket"
	if w.isViaBucket(name) {
		to = "direct"
	}
	if w.tryCommand("config", "set", "--yes", "--topic", name, tiering.PathSetting+"="+to) {
		w.count("switches to " + tiering.PathSetting + "=" + to)
	}
}

func (w *world) isViaBucket(topic string) bool {
	value, _ := w.metadata.Configs.Value(image.ResourceTopic, topic, tiering.PathSetting)
	return tiering.IsBucketPath(value)
}

// packReadersOf returns the followers that must get the records of a partition through a bucket that works.
func (w *world) packReadersOf(p *partition) (readers []packReader) {
	if p.mayHaveLost || p.state == nil || p.state.Leader < 0 || !w.isViaBucket(p.Topic) {
		return nil
	}
	leader := p.state.Leader
	for _, id := range p.state.ISR {
		isInSameRack := w.racks() > 0 && id%w.racks() == leader%w.racks()
		if id != leader && !isInSameRack && probe.Streams(leader, id) {
			readers = append(readers, packReader{w.node(id).host, p.TopicPartition})
		}
	}
	return readers
}

// awaitNoPacks follows the last write. It includes the packs of a broker that stays down.
func (w *world) awaitNoPacks() {
	if !w.hasBucketPath() {
		return
	}
	w.await(promise.NoPackStays, func(ctx context.Context) error {
		for _, n := range w.nodes {
			names, err := objstore.Names(ctx, w.bucket.Direct(), tier.TransitFolderOf(w.clusterID(), n.id))
			w.must(err)
			if len(names) > 0 {
				return fmt.Errorf("the bucket has %d packs of node %d, such as %s", len(names), n.id, names[0])
			}
		}
		return nil
	})
}
