package replica

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica/stream"
	"github.com/tidemark-io/tidemark/internal/node/replica/transit"
)

// minPackBytes is the size below which the requests for a pack cost more than the traffic that it saves. This is decided
// for each pack. A mode that followed the recent rate would oscillate, because latency limits a producer's rate.
const minPackBytes = 128 << 10

// minGather lets the batches of one request, and the requests of one burst, share a pack.
const minGather = 5 * time.Millisecond

// packer collects what this broker appends as leader into packs, for the followers that read them. It holds the records
// back from those followers until their pack is in the bucket, or has been given up.
//
// mu is taken after Partition.leadership and before Feed.mu. It is never held during I/O.
type packer struct {
	bucket   *transit.Service
	shipping sync.WaitGroup

	// mu is also held while a pack is offered and while a frame is planned, so that one frame has all of a pack.
	mu       sync.Mutex
	open     *pack   // nil while no records are pending
	sealed   []*pack // are offered in this order
	numbered uint64
	sealedAt time.Time // of the last pack that was large enough to upload
	closed   bool
}

// pack has new records of some partitions. The logs are read only when it is sealed.
type pack struct {
	number    uint64
	openedAt  time.Time
	pieces    []*piece
	sizeBytes int
	due       *time.Timer // seals it, and then gives it up
	isDecided bool
	uploaded  []packedPiece // nil if its records go directly
}

// piece is the offsets of one partition in a pack. It does not change once that is sealed.
type piece struct {
	run      *packRun
	pack     *pack
	from, to int64
}

// packRun is an unbroken time, within one leader epoch, in which a partition's records are packed.
type packRun struct {
	p           *Partition
	leaderEpoch int32
	offers      atomic.Pointer[stream.Offers]

	// packer.mu guards these.
	taken int64 // the records below are offered, or in a pack
	last  *piece
}

// appended takes the records up to the log end. Call it after every append as leader, before the feeds are marked.
func (pk *packer) appended(p *Partition, sizeBytes int, isMarker bool) {
	packs := slices.ContainsFunc(p.feeds(), (*fed).readsPacks) && pk.bucket.Works()
	if !packs && p.packRun.Load() == nil {
		return
	}
	pk.mu.Lock()
	defer pk.mu.Unlock()
	v, r := p.view.Load(), p.packRun.Load()
	switch {
	case !packs || pk.closed:
		p.packRun.Store(nil)
	case r == nil || r.leaderEpoch != v.LeaderEpoch:
		// The log end is read last, so an append that has found no run is below it.
		r = &packRun{p: p, leaderEpoch: v.LeaderEpoch}
		r.offers.Store(&stream.Offers{End: math.MaxInt64})
		p.packRun.Store(r)
		r.offerDirectly(v.log.LogEndOffset())
	default:
		if end := v.log.LogEndOffset(); isMarker && r.offers.Load().End == end-1 && r.taken == end-1 {
			r.offerDirectly(end) // a commit would wait for a second pack
		} else {
			pk.take(r, end, sizeBytes)
		}
	}
}

func (r *packRun) offerDirectly(end int64) {
	r.taken = end
	r.offers.Store(r.offers.Load().Direct(end))
}

func (pk *packer) take(r *packRun, end int64, sizeBytes int) {
	if pk.open != nil && pk.open.sizeBytes+sizeBytes > pk.bucket.MaxPackBytes() {
		pk.seal()
	}
	if pk.open == nil {
		pk.numbered++
		k := &pack{number: pk.numbered, openedAt: time.Now()}
		pk.open, k.due = k, time.AfterFunc(transit.PackEvery, func() { pk.sealIfOpen(k) })
	}
	k := pk.open
	if k.sizeBytes < minPackBytes && k.sizeBytes+sizeBytes >= minPackBytes {
		// The wait only limits the rate of requests, so the time since the last upload counts towards it.
		k.due.Reset(max(transit.PackEvery-time.Since(pk.sealedAt), min(minGather, transit.PackEvery-time.Since(k.openedAt))))
	}
	if k.sizeBytes += sizeBytes; end <= r.taken { // the call for a later append has come first
		return
	}
	if r.last == nil || r.last.pack != k {
		r.last = &piece{run: r, pack: k, from: r.taken}
		k.pieces = append(k.pieces, r.last)
	}
	r.last.to, r.taken = end, end
}

func (pk *packer) sealIfOpen(k *pack) {
	pk.mu.Lock()
	defer pk.mu.Unlock()
	if pk.open == k && !pk.closed {
		pk.seal()
	}
}

// seal begins the upload of the open pack. A timer limits that, because the read of a log may hang.
func (pk *packer) seal() {
	k := pk.open
	k.due.Stop()
	pk.open, pk.sealed = nil, append(pk.sealed, k)
	if k.sizeBytes < minPackBytes || len(k.pieces) == 0 {
		pk.decideLocked(k, nil)
		return
	}
	pk.sealedAt = time.Now()
	pieces := slices.Clone(k.pieces)
	k.due = time.AfterFunc(transit.PutTimeout, func() { pk.decide(k, nil) })
	pk.shipping.Go(func() { pk.decide(k, pk.upload(pieces)) })
}

func (pk *packer) decide(k *pack, uploaded []packedPiece) {
	pk.mu.Lock()
	defer pk.mu.Unlock()
	pk.decideLocked(k, uploaded)
}

// decideLocked takes the first outcome of a pack, and offers all packs that no longer wait for an earlier one.
func (pk *packer) decideLocked(k *pack, uploaded []packedPiece) {
	if k.isDecided {
		return
	}
	k.due.Stop()
	k.isDecided, k.uploaded = true, uploaded
	for len(pk.sealed) > 0 && pk.sealed[0].isDecided {
		pk.sealed[0].offer()
		pk.sealed = slices.Delete(pk.sealed, 0, 1)
	}
}

func (k *pack) offer() {
	for _, u := range k.uploaded {
		chunk := stream.Chunk{From: u.from, To: u.to, Pack: k.number, Pointer: u.pointer}
		u.run.offers.Store(u.run.offers.Load().With(chunk, u.run.p.view.Load().log.HighWatermark()))
	}
	for _, pc := range k.pieces {
		if offers := pc.run.offers.Load(); offers.End < pc.to {
			pc.run.offers.Store(offers.Direct(pc.to))
		}
		pc.run.p.markFeeds()
	}
	k.pieces, k.uploaded = nil, nil // each run keeps its last pack
}

// close returns when no log is being read. Close the bucket first.
func (pk *packer) close() {
	pk.mu.Lock()
	if pk.closed = true; pk.open != nil {
		pk.open.due.Stop()
	}
	pk.mu.Unlock()
	pk.shipping.Wait()
}
