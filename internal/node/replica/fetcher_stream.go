package replica

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/replica/stream"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

const (
	// frameBufferBytes lets one read return several small frames.
	frameBufferBytes = 32 << 10
	// noAckDue is the plan of a stream on which no partition waits for a time.
	noAckDue = time.Duration(math.MaxInt64)
	// deadlineSlack is how much later than its timeout a stream may end. Moving a deadline for each frame costs too much.
	deadlineSlack = time.Second
)

// streaming is a follower's end of a stream. One goroutine reads and applies the frames. Another sends the acknowledgements
// that wait for an fsync, a time or a change of the partitions.
//
// An acknowledgement names the positions that have changed, as a Fetch in a session does, so both come from the same plan.
// It waits briefly for the fsyncs of a frame, so that a fast disk needs one message for each round of its journal.
type streaming struct {
	f        *fetcher
	frames   *bufio.Reader
	entries  []wire.StreamEntry
	deadline time.Time
	// Frames that wait for a pack, or for one that does, are applied by goroutines of their own (fetcher_packs.go).
	downloading sync.WaitGroup
	queued      atomic.Int32
	lastQueued  chan struct{} // closed when the last of them has been applied

	mu          sync.Mutex // guards the fields below, and those of the fetcher that its method run uses
	ack         wire.StreamAck
	applied     uint64    // frames
	arrivedAt   time.Time // of the last frame
	generations uint32
	ackDue      *time.Timer
	ackDueAt    time.Time // zero while the timer is not set
	err         error     // of a write
}

// offersStream connects, and reports whether the partitions of this fetcher can be streamed.
func (f *fetcher) offersStream(ctx context.Context) (bool, error) {
	if f.lane < 0 {
		return false, nil
	}
	if f.conn.nc == nil {
		if err := f.conn.dial(ctx); err != nil {
			return false, err
		}
	}
	return f.conn.nc.ServesStreams(), nil
}

// stream follows the leader until the connection fails or its login must be renewed.
func (f *fetcher) stream(ctx context.Context) error {
	defer f.conn.close()
	o := &f.m.opts
	s := &streaming{f: f, frames: bufio.NewReaderSize(f.conn.nc, frameBufferBytes), ackDue: time.NewTimer(0)}
	defer s.ackDue.Stop()
	if err := s.extendDeadline(time.Now()); err != nil {
		return err
	}
	epoch := o.BrokerEpoch()
	// On an idle stream, only a heartbeat leads to a check of the login.
	heartbeat := f.conn.nc.RenewalCheckInterval(time.Duration(min(o.Config.FetchWaitMaxMs, math.MaxInt32)) * time.Millisecond)
	if err := f.conn.nc.OpenStream(&wire.StreamRequest{
		ReplicaID: o.NodeID, ReplicaEpoch: epoch,
		HeartbeatMs: int32(heartbeat.Milliseconds()), MaxBytes: int32(o.Config.FetchResponseMaxBytes),
	}); err != nil {
		return err
	}
	f.replan(s)
	defer f.replan(nil)

	var acknowledging sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	acknowledging.Go(func() { s.acknowledgeLater(ctx) })
	err := s.receive(ctx)
	for err == nil {
		if f.conn.nc.IsRenewalDue() || o.BrokerEpoch() != epoch {
			err = errHurried // a new connection follows at once
		} else {
			err = s.receive(ctx)
		}
	}
	cancel()
	_ = f.conn.nc.Close() // it ends a write
	acknowledging.Wait()
	s.downloading.Wait()
	if s.err != nil && !errors.Is(err, errHurried) {
		return s.err
	}
	return err
}

// replan begins or ends a stream. The next plan names every partition.
func (f *fetcher) replan(s *streaming) {
	f.streaming = s
	f.session.Reset()
	for _, p := range f.partitions() {
		if fp := f.parts[p.tp.Key()]; fp != nil {
			fp.generation = 0
			f.makeDue(fp)
		}
	}
}

func (s *streaming) extendDeadline(now time.Time) error {
	c := &s.f.m.opts.Config
	timeout := time.Duration(c.SocketTimeoutMs+c.FetchWaitMaxMs) * time.Millisecond
	if s.deadline.Sub(now) >= timeout {
		return nil
	}
	s.deadline = now.Add(timeout + deadlineSlack)
	return s.f.conn.nc.SetDeadline(s.deadline)
}

// receive reads and applies one frame.
func (s *streaming) receive(ctx context.Context) error {
	c := &s.f.conn
	var head [4]byte
	if _, err := io.ReadFull(s.frames, head[:]); err != nil {
		return err
	}
	size := int64(binary.BigEndian.Uint32(head[:]))
	if size > int64(c.m.opts.Config.FetchResponseMaxBytes)+maxOversizeBytes {
		return fmt.Errorf("a frame of %d bytes on a stream of %d", size, c.m.opts.Config.FetchResponseMaxBytes)
	}
	err := c.readBody(s.frames, size)
	if err == nil {
		s.entries, err = wire.ReadStreamFrame(s.entries[:0], c.in.Bytes())
	}
	if err != nil {
		return err
	}
	now := time.Now()
	if s.queued.Load() == 0 && !slices.ContainsFunc(s.entries, func(e wire.StreamEntry) bool { return e.Pointer.IsSet() }) {
		s.apply(now, s.entries)
	} else if err := s.enqueue(ctx, c.in.Bytes()); err != nil {
		return err
	}
	return s.extendDeadline(now)
}

// apply gives each partition its entry, and acknowledges the frame unless that can wait for an fsync.
func (s *streaming) apply(now time.Time, entries []wire.StreamEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.f
	f.heard()
	var changeLanes []*Partition
	owes, sizeBytes := false, 0
	for i := range entries {
		e := &entries[i]
		sizeBytes += len(e.Records)
		fp := f.parts[e.PartitionKey]
		if fp == nil || fp.generation == 0 || fp.generation != e.Generation {
			continue
		}
		s.applyEntry(fp, e)
		if fp.p.needsFetch.Load() {
			changeLanes = append(changeLanes, fp.p)
		}
		owes = owes || len(e.Records) > 0 && fp.p.owesDurable()
	}
	if len(changeLanes) > 0 {
		f.m.assignFetchers(changeLanes)
	}
	s.applied, s.arrivedAt = s.applied+1, now
	if owes {
		s.acknowledgeWithin(now, s.syncWait(sizeBytes))
	} else {
		s.acknowledge()
	}
}

func (s *streaming) applyEntry(fp *followed, e *wire.StreamEntry) {
	s.f.makeDue(fp)
	code := kerrors.Code(e.ErrorCode)
	switch {
	case e.NeedsFetch:
		fp.p.needsFetch.Store(true)
	case code == kerrors.None && e.From != fp.asked.Offset:
		fp.generation = 0
	case e.Pointer.IsSet() && e.Records == nil: // the download has failed
		fp.generation = 0
	default:
		a := leaderAnswer{highWatermark: e.HighWatermark, records: e.Records, leaderCompacts: e.LeaderCompacts, isStreamed: true}
		a.Code, a.LogStart = code, e.LogStart
		s.f.answered(fp, a)
		if e.To != stream.UnknownEnd && e.To != fp.asked.Offset { // the leader's log has offsets without records there
			fp.generation = 0
		}
	}
}

// streamedTo notes where the next entry must begin. If this one has not been appended, the generation ends.
func (fp *followed) streamedTo(a *leaderAnswer, isAppended bool) {
	if !isAppended || len(a.records) > 0 && a.reached.Offset == fp.asked.Offset {
		fp.generation = 0
		return
	}
	fp.asked.Offset, fp.asked.LastEpoch = a.reached.Offset, a.reached.LastEpoch
}

// continueAt begins a new generation unless the log is as the last entry has left it.
func (s *streaming) continueAt(fp *followed, at partition.FetchPosition) {
	if fp.generation == 0 || at.Offset != fp.asked.Offset || at.LastEpoch != fp.asked.LastEpoch {
		s.generations = max(s.generations+1, 1)
		fp.generation = s.generations
	}
}

// syncWait is how long an acknowledgement waits for the fsyncs of a frame. See fetcher.firstSyncWait.
func (s *streaming) syncWait(sizeBytes int) time.Duration {
	if sizeBytes > smallAnswerBytes {
		return minSyncWait
	}
	return min(max(s.f.conn.distance/2, minSyncWait), maxSyncWait)
}

func (s *streaming) acknowledgeWithin(now time.Time, d time.Duration) {
	if at := now.Add(d); s.ackDueAt.IsZero() || at.Before(s.ackDueAt) {
		s.ackDueAt = at
		s.ackDue.Reset(d)
	}
}

func (s *streaming) acknowledgeLater(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.f.synced:
		case <-s.f.changed:
		case <-s.ackDue.C:
		}
		s.mu.Lock()
		s.acknowledge()
		s.mu.Unlock()
	}
}

// acknowledge sends what has changed, if anything. The caller holds mu.
func (s *streaming) acknowledge() {
	f := s.f
	f.adopt()
	wait := f.plan()
	changes := f.session.Next()
	f.session.Answered(1) // any id will do
	now := time.Now()
	if s.ackDueAt = (time.Time{}); wait == noAckDue {
		s.ackDue.Stop()
	} else {
		s.acknowledgeWithin(now, max(wait, time.Millisecond))
	}
	a := &s.ack
	if a.Frames == s.applied && len(changes.Partitions)+len(changes.Forgotten) == 0 || s.err != nil {
		return
	}
	a.Frames, a.DelayUs = s.applied, uint32(min(now.Sub(s.arrivedAt).Microseconds(), math.MaxUint32))
	a.ReadsPacks = f.lane == viaBucket && f.m.opts.Transit.Works()
	a.Health = f.m.opts.Health().AppendToAck(a.Health[:0])
	a.Positions, a.Left = a.Positions[:0], a.Left[:0]
	for _, want := range changes.Partitions {
		a.Positions = append(a.Positions, wire.StreamPosition{
			PartitionKey: want.TP.Key(), Generation: want.Generation, LeaderEpoch: want.CurrentLeaderEpoch, LastEpoch: want.LastFetchedEpoch,
			Offset: want.FetchOffset, Durable: want.DurableOffset, LogStart: want.LogStartOffset, MaxBytes: want.MaxBytes,
			KeepsCommitted: want.KeepsCommitted, AwaitsHighWatermark: want.AwaitsHighWatermark, Holds: want.Holds,
		})
	}
	for _, tp := range changes.Forgotten {
		a.Left = append(a.Left, tp.Key())
	}
	c := &f.conn
	c.out = a.AppendTo(append(c.out[:0], 0, 0, 0, 0))
	binary.BigEndian.PutUint32(c.out, uint32(len(c.out)-4))
	if _, s.err = c.nc.Write(c.out); s.err != nil {
		_ = c.nc.Close() // it ends the read
	}
}
