package transit

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/bucket/tier"
	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/wire"
)

// A record waits at most MaxDelay for the bucket.
const (
	// PackEvery is the longest that a leader collects records for a pack, and the shortest time between two uploads
	// of packs that are not full.
	PackEvery = 250 * time.Millisecond
	// PutTimeout and getTimeout include the second attempt.
	PutTimeout, getTimeout = 1500 * time.Millisecond, time.Second
	MaxDelay               = PackEvery + PutTimeout + getTimeout
)

// maxPackBytes is the size at which a pack is uploaded before its time.
const maxPackBytes = 4 << 20

var (
	errBypassed = errors.New("replication is bypassing the bucket")
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
)

// Sum returns the CRC of a part of a pack. That of a batch does not cover its offset and its leader epoch.
func Sum(part []byte) uint32 { return crc32.Checksum(part, castagnoli) }

// MaxPackBytes returns the size of a full pack. At least four fit into the budget.
func (s *Service) MaxPackBytes() int { return int(min(maxPackBytes, s.o.BudgetBytes/4)) }

// Upload has fill write a pack of some size, and stores it. It returns false if that has failed, or the budget has no
// room.
func (s *Service) Upload(sizeBytes int, fill func(pack []byte) error) (tier.TransitID, bool) {
	p, chargedBytes := s.period.Load(), int64(memory.RoundUp(sizeBytes))
	defer s.usedBytes.Add(-chargedBytes)
	if s.usedBytes.Add(chargedBytes) > s.o.BudgetBytes || p == nil {
		return tier.TransitID{}, false
	}
	pack := s.buffers.Get(sizeBytes)
	if fill(pack.B) != nil { // the log has changed, or its disk will fail the direct read too
		return tier.TransitID{}, false
	}
	id, err := s.put(p.ctx, pack)
	if err != nil {
		s.fail(p, err, sizeBytes)
	}
	return id, err == nil
}

// put takes the buffer over.
func (s *Service) put(ctx context.Context, pack *memory.Buffer) (tier.TransitID, error) {
	id := tier.TransitID{TimeMs: time.Now().UnixMilli(), Random: rand.Uint64()}
	data := pack.B
	isSettled, err := s.request(ctx, PutTimeout, func(ctx context.Context) error {
		s.puts.Add(1)
		defer s.hasWritten.Store(true)
		return s.o.Store.Put(ctx, s.key(s.o.NodeID, id), objstore.SelfChecked(data))
	})
	if isSettled {
		s.buffers.Put(pack)
	}
	if err != nil {
		return id, fmt.Errorf("cannot upload a pack: %w", err)
	}
	return id, nil
}

func (s *Service) key(broker int32, id tier.TransitID) string {
	return tier.TransitFolderOf(s.o.ClusterID, broker) + id.String()
}

// Download reads some parts of one pack of a leader with one request, and returns them back to back. They must be in
// order. Give the buffer to Release.
func (s *Service) Download(ctx context.Context, leader int32, parts []wire.PackPointer) (*memory.Buffer, error) {
	p := s.period.Load()
	if p == nil {
		return nil, errBypassed
	}
	running, cancel := context.WithCancel(p.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	got, err := s.get(running, leader, parts)
	if err != nil && ctx.Err() == nil {
		s.fail(p, err, sizeOf(parts))
	}
	return got, err
}

// Release takes back the result of Download, which may be nil.
func (s *Service) Release(b *memory.Buffer) { s.buffers.Put(b) }

func sizeOf(parts []wire.PackPointer) (sizeBytes int) {
	for _, part := range parts {
		sizeBytes += int(part.SizeBytes)
	}
	return sizeBytes
}

func (s *Service) get(ctx context.Context, leader int32, parts []wire.PackPointer) (*memory.Buffer, error) {
	key := s.key(leader, tier.TransitID(parts[0].Pack))
	var first atomic.Pointer[memory.Buffer]
	_, err := s.request(ctx, getTimeout, func(ctx context.Context) error {
		s.gets.Add(1)
		got := s.buffers.Get(sizeOf(parts))
		err := s.read(ctx, key, parts, got.B)
		if err != nil || !first.CompareAndSwap(nil, got) {
			s.buffers.Put(got)
		}
		return err
	})
	switch {
	case errors.Is(err, objstore.ErrNotFound):
		return nil, fmt.Errorf("pack %s is missing: something has deleted it, or broker %d uses another bucket", key, leader)
	case err != nil:
		return nil, fmt.Errorf("cannot download a pack: %w", err)
	}
	return first.Load(), nil
}

func (s *Service) read(ctx context.Context, key string, parts []wire.PackPointer, dst []byte) error {
	at := int64(parts[0].Position)
	body, err := s.o.Store.Get(ctx, key, at, parts[len(parts)-1].End()-at)
	if err != nil {
		return err
	}
	defer body.Close()
	for _, part := range parts {
		if err := readPart(body, int64(part.Position)-at, dst[:part.SizeBytes]); errors.Is(err, io.EOF) {
			return fmt.Errorf("%s is truncated", key)
		} else if err != nil {
			return err
		}
		if Sum(dst[:part.SizeBytes]) != part.CRC {
			return fmt.Errorf("%s is corrupt: the %d bytes at %d do not match their CRC", key, part.SizeBytes, part.Position)
		}
		at, dst = part.End(), dst[part.SizeBytes:]
	}
	return nil
}

// readPart returns io.EOF only if the object ends. io.ReadFull would not tell that from a lost connection.
func readPart(body io.Reader, skipBytes int64, dst []byte) error {
	_, err := io.CopyN(io.Discard, body, skipBytes)
	for len(dst) > 0 && err == nil {
		var n int
		n, err = body.Read(dst)
		dst = dst[n:]
	}
	if len(dst) == 0 {
		return nil
	}
	return err
}

// probe tries all that a leader and a follower need, with a pack that has no records.
func (s *Service) probe(sizeBytes int) error {
	if s.attempts.Load() > 0 { // each may hold a thread, as on a hung NFS mount
		return fmt.Errorf("%w: an earlier request has not returned", objstore.ErrNoAnswer)
	}
	pack := s.buffers.Get(sizeBytes)
	clear(pack.B)
	part := wire.PackPointer{SizeBytes: int32(sizeBytes), CRC: Sum(pack.B)}
	id, err := s.put(s.ctx, pack)
	if err != nil {
		return err
	}
	part.Pack = wire.PackID(id)
	got, err := s.get(s.ctx, s.o.NodeID, []wire.PackPointer{part})
	s.Release(got)
	_, notDeleted := s.request(s.ctx, PutTimeout, func(ctx context.Context) error { return s.o.Store.Delete(ctx, s.key(s.o.NodeID, id)) })
	if err == nil && notDeleted != nil {
		return fmt.Errorf("cannot delete a pack: %w", notDeleted)
	}
	return err
}

// request returns with the first attempt that succeeds. It starts a second one if the first meets a passing error, or
// has used two fifths of the timeout: a slow request to an object store says little about the next. isSettled is false
// if an attempt may still be running.
func (s *Service) request(ctx context.Context, timeout time.Duration, attempt func(context.Context) error) (isSettled bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("%w within %v", objstore.ErrNoAnswer, timeout))
	defer cancel()
	results := make(chan error, 2)
	started, ended := 0, 0
	start := func() {
		if started == cap(results) {
			return
		}
		started++
		s.attempts.Add(1)
		go func() {
			err := attempt(ctx)
			s.attempts.Add(-1)
			results <- err
		}()
	}
	slow := time.NewTimer(timeout * 2 / 5)
	defer slow.Stop()
	for start(); ended < started; {
		select {
		case <-ctx.Done():
			return false, context.Cause(ctx)
		case <-slow.C:
			start()
		case err = <-results:
			if ended++; err != nil && ctx.Err() != nil {
				return ended == started, context.Cause(ctx)
			} else if !objstore.IsPassing(err) {
				return ended == started, err
			}
			start()
		}
	}
	return true, err
}
