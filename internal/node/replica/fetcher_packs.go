package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica/stream"
	"github.com/tidemark-io/tidemark/internal/node/wire"
)

// This file has what a follower's end of a stream does with pointers to packs.

// viaBucket is the lane of the replicas in sync that read packs. They have a connection of their own, so a slow bucket
// delays no other topic. There is one for each leader, so each pack is read once.
const viaBucket = math.MaxInt32

var errBadPointers = errors.New("a frame has pointers that overlap, name several packs or exceed the window")

// readsPacks reports whether this replica gets its records through the bucket, while that works. Within a rack, the
// network is free.
func (p *Partition) readsPacks() bool {
	return p.viaBucket.Load() && p.m.zoneOfBroker(p.view.Load().Leader) != sameZone
}

// pointersOf returns the entries of a frame that point into a pack, in the order of their records there.
func pointersOf(entries []wire.StreamEntry, limitBytes int64) (pointing []*wire.StreamEntry, err error) {
	for i := range entries {
		if entries[i].Pointer.IsSet() {
			pointing = append(pointing, &entries[i])
		}
	}
	slices.SortFunc(pointing, func(a, b *wire.StreamEntry) int { return cmp.Compare(a.Pointer.Position, b.Pointer.Position) })
	end := int64(0)
	for _, e := range pointing {
		if e.Pointer.Pack != pointing[0].Pointer.Pack || int64(e.Pointer.Position) < end || e.Pointer.End() > limitBytes {
			return nil, errBadPointers
		}
		end = e.Pointer.End()
	}
	return pointing, nil
}

// enqueue applies a frame once its pack is downloaded, and the frames before it are applied. The downloads overlap.
func (s *streaming) enqueue(ctx context.Context, frame []byte) error {
	entries, _ := wire.ReadStreamFrame(nil, bytes.Clone(frame)) // it has been read once
	pointing, err := pointersOf(entries, maxOversizeBytes)
	if err != nil || s.queued.Add(1) > 2*stream.MaxWideFrames {
		return errBadPointers
	}
	before, done := s.lastQueued, make(chan struct{})
	s.lastQueued = done
	s.downloading.Go(func() {
		defer close(done)
		defer s.queued.Add(-1)
		defer s.download(ctx, pointing)()
		if before != nil {
			<-before
		}
		if ctx.Err() == nil {
			s.apply(time.Now(), entries)
		}
	})
	return nil
}

// download gives the entries their records, which are valid until release. After a failure they have none.
func (s *streaming) download(ctx context.Context, pointing []*wire.StreamEntry) (release func()) {
	if len(pointing) == 0 {
		return func() {}
	}
	parts := make([]wire.PackPointer, len(pointing))
	for i, e := range pointing {
		parts[i] = e.Pointer
	}
	bucket := s.f.m.opts.Transit
	got, err := bucket.Download(ctx, s.f.leader, parts)
	if err == nil { // the service reports an error
		records := got.B
		for _, e := range pointing {
			e.Records, records = records[:e.Pointer.SizeBytes], records[e.Pointer.SizeBytes:]
		}
	}
	return func() { bucket.Release(got) }
}
