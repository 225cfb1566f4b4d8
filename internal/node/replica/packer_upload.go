package replica

import (
	"math"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/replica/transit"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// packedPiece is a piece with its place in the pack.
type packedPiece struct {
	*piece
	pointer wire.PackPointer
	readers []int32 // the followers, in order
	records wire.Payload
}

// upload stores a pack, and returns the pieces that are in it, or nil.
func (pk *packer) upload(pieces []*piece) []packedPiece {
	var packed []packedPiece
	sizeBytes := 0
	for _, pc := range pieces {
		if records, ok := pc.locate(); ok {
			packed = append(packed, packedPiece{piece: pc, readers: pc.run.p.packReaders(), records: records})
			sizeBytes += records.SizeBytes()
		}
	}
	defer func() {
		for i := range packed {
			packed[i].records.Release()
		}
	}()
	if len(packed) == 0 {
		return nil
	}
	// A follower reads from its first piece to its last, so those with the same readers are adjacent.
	slices.SortStableFunc(packed, func(a, b packedPiece) int { return slices.Compare(a.readers, b.readers) })
	id, ok := pk.bucket.Upload(sizeBytes, func(pack []byte) error { return fillPack(pack, packed) })
	if !ok {
		return nil
	}
	for i := range packed {
		packed[i].pointer.Pack = wire.PackID(id)
	}
	return packed
}

// locate finds the batches of a piece. It returns false if the leader epoch has ended, or the log no longer has them all.
func (pc *piece) locate() (records wire.Payload, ok bool) {
	p := pc.run.p
	p.leadership.RLock()
	defer p.leadership.RUnlock()
	v := p.view.Load()
	if v.leading(pc.run.leaderEpoch) != kerrors.None {
		return records, false
	}
	for at := pc.from; at < pc.to; {
		got, err := v.log.Read(log.ReadInput{StartOffset: at, UpperBound: pc.to, MaxBytes: math.MaxInt32, ForCopy: true, IncludeEnd: true})
		if records.AppendRange(got.Records); err != nil || got.End <= at {
			records.Release()
			return records, false
		}
		at = got.End
	}
	return records, true
}

// fillPack copies the records, and notes where they are.
func fillPack(pack []byte, pieces []packedPiece) error {
	at := 0
	for i := range pieces {
		pc, start := &pieces[i], at
		for c := range pc.records.Chunks() {
			if n, err := c.Range.File.ReadAt(pack[at:at+c.Range.Len], c.Range.Pos); n < c.Range.Len {
				return err
			}
			at += c.Range.Len
		}
		pc.records.Release()
		pc.pointer = wire.PackPointer{Position: int32(start), SizeBytes: int32(at - start), CRC: transit.Sum(pack[start:at])}
	}
	return nil
}

func (p *Partition) packReaders() (followers []int32) {
	for _, e := range p.feeds() {
		if e.readsPacks() {
			followers = append(followers, e.follower)
		}
	}
	slices.Sort(followers)
	return followers
}
