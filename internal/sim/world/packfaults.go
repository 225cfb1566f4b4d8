package world

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
)

// bucketFaults each hit all brokers or only one. They are gentle, because no record depends on a pack.
var bucketFaults = []faultKind{
	bucketFault("slow-bucket", func(w *world) *machine.BucketFault {
		return &machine.BucketFault{Delay: pick(w, 400*time.Millisecond, 900*time.Millisecond, 1400*time.Millisecond, 3*time.Second)}
	}),
	bucketFault("hung-bucket", func(w *world) *machine.BucketFault {
		return &machine.BucketFault{Hangs: true, IgnoresCancel: w.Chance(30)}
	}),
	bucketFault("failing-bucket", func(w *world) *machine.BucketFault {
		return &machine.BucketFault{Err: pick(w, objstore.ErrNoAnswer, errors.New("access denied"))}
	}),
	bucketFault("lost-packs", func(w *world) *machine.BucketFault { return w.altering(func([]byte) []byte { return nil }) }),
	bucketFault("corrupt-packs", func(w *world) *machine.BucketFault { return w.altering(w.corrupt) }),
}

func bucketFault(name string, draw func(*world) *machine.BucketFault) faultKind {
	begin := func(w *world, f fault) func() {
		if scope := choose(w, "bucket-faults-hit", "all", "one", "either"); scope == "one" || scope == "either" && w.Chance(50) {
			w.tell("only node %d has trouble with the bucket", f.node.id)
			w.count("bucket faults of one node")
			return draw(w).Begin(f.node.host)
		}
		var hosts []*machine.Host
		for _, n := range w.nodes {
			hosts = append(hosts, n.host)
		}
		return draw(w).Begin(hosts...)
	}
	return faultKind{
		name: name, suits: (*world).hasBucketPath, isGentle: true, delays: true, atLeast: 500 * time.Millisecond,
		target: brokerIfPacking, begin: begin,
	}
}

func brokerIfPacking(w *world, f fault) *node {
	if !f.node.isBroker {
		f.node = pick(w, w.nodes...)
	}
	return f.nodeIf(w.hasBucketPath() && len(w.nodes) > 1)
}

// altering returns a fault that changes packs. If it spares the probes, brokers return to the bucket again and again.
func (w *world) altering(alter func(pack []byte) []byte) *machine.BucketFault {
	sparesProbes, percent := w.Chance(50), pick(w, 30, 100)
	return &machine.BucketFault{Alter: func(key string, data []byte) []byte {
		if !isInTransit(key) || sparesProbes && !isPack(key, data) || !w.Chance(percent) {
			return data
		}
		w.count("lost or corrupt packs")
		w.tell("the bucket loses or corrupts %s", key)
		return alter(bytes.Clone(data))
	}}
}

// The last bytes of the fields of a batch that its own CRC does not cover.
const baseOffsetByte, leaderEpochByte = 7, 15

// corrupt truncates a pack, or flips a bit in it.
func (w *world) corrupt(pack []byte) []byte {
	if w.Chance(15) {
		return pack[:w.Random.IntN(len(pack))]
	}
	places, at := []int{w.Random.IntN(len(pack))}, 0
	for b, err := range record.Batches(pack) {
		if err != nil {
			break
		}
		places = append(places, at+baseOffsetByte, at+leaderEpochByte, at+w.Random.IntN(len(b)))
		at += len(b)
	}
	pack[pick(w, places...)] ^= 1 << w.Random.IntN(8)
	return pack
}

// replaceUploader holds an upload of a leader until its epoch has ended. It may lead the next one too, or be elected again,
// so that only the epoch shows that its pack is stale.
func replaceUploader(w *world, f fault) {
	p := f.partition
	if !waitUpTo(3*time.Second, func() bool { return len(w.packReadersOf(p)) > 0 && p.replicas[p.state.Leader].end > p.committed }) {
		return
	}
	f.node = w.node(p.state.Leader)
	release := (&machine.BucketFault{Hangs: true}).Begin(f.node.host)
	if since := machine.Now(); !waitUpTo(time.Second, func() bool { return f.node.uploadedAt >= since }) {
		release()
		return
	}
	w.announce(f)
	if replicas := p.state.Replicas; len(replicas) > 2 && w.Chance(50) {
		defer w.move(p, replicas)
		w.dropFollower(p)
	} else if replaceLeader(w, f); w.Chance(60) && p.state.HasReplica(f.node.id) {
		w.noteReassignment(p)
		w.try(func(ctx context.Context) error { return w.elect(ctx, p, f.node.id, kadm.ElectPreferredReplica) })
	}
	time.Sleep(w.UpTo(100 * time.Millisecond))
	release()
	time.Sleep(f.lasts)
}

// dropFollower gives the leader of a partition a new epoch.
func (w *world) dropFollower(p *partition) {
	s := p.state
	at := slices.IndexFunc(s.Replicas, func(id int32) bool { return id != s.Leader })
	w.move(p, slices.Delete(slices.Clone(s.Replicas), at, at+1))
}
