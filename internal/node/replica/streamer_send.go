package replica

import (
	"math"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica/stream"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// plannedEntry is a partition of the frame that is being put together. The logs are read without Feed.mu.
type plannedEntry struct {
	e      *fed
	p      *Partition
	before streamed       // when the frame was begun
	want   FetchPartition // at the cursor
	// logStart is the one that the follower was told last.
	logStart int64
	// For a follower that reads packs: the end of what it may get, and the chunk at its cursor if this frame has that pack.
	offeredEnd int64
	chunk      *stream.Chunk

	// What the read has found.
	entry     wire.StreamEntry
	isSent    bool
	seenEnd   int64
	isPutOff  bool // it has records that this frame did not take
	isRefused bool
}

// mark is fed.mark for a stream.
func (s *streamer) mark(e *fed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.markLocked(e)
	s.wakeIfDue()
}

func (s *streamer) markLocked(e *fed) {
	if e.at < 0 {
		return
	}
	if !e.marked {
		e.marked, s.marked = true, append(s.marked, e)
	}
	s.urgent = s.urgent || s.isUrgent(e)
}

// isUrgent reports whether the follower must hear of a partition now. Otherwise the next frame takes the news along. It
// takes no lock of the partition.
func (s *streamer) isUrgent(e *fed) bool {
	if _, open := e.cursor.Next(); !open || e.cursor.OwesAnswer() {
		return e.cursor.OwesAnswer()
	}
	v := e.p.view.Load()
	if v.leading(e.want.CurrentLeaderEpoch) != kerrors.None {
		return true
	}
	end := v.log.LogEndOffset()
	if offers := s.offersFor(e); offers != nil {
		end = min(end, offers.End)
	}
	return end > e.seenEnd || v.log.LogStartOffset() != e.logStart || e.want.AwaitsHighWatermark && v.log.HighWatermark() > e.toldHW
}

func (s *streamer) wakeIfDue() {
	if s.urgent && s.window.Room() > 0 {
		signal(s.wake)
	}
}

// send sends frames until done is closed or the connection fails.
func (s *streamer) send(done <-chan struct{}) {
	untilHeartbeat := func() time.Duration { return alignedWait(s.m.opts.SteadyMs(), int64(s.in.HeartbeatMs)) }
	heartbeat := time.NewTimer(untilHeartbeat())
	defer heartbeat.Stop()
	var err error
	for err == nil {
		select {
		case <-done:
			return
		case <-s.wake:
		case <-heartbeat.C:
			heartbeat.Reset(untilHeartbeat())
			err = s.beat()
		}
		if err == nil {
			err = s.sendFrame()
		}
	}
	s.conn.Close(err)
}

// beat asks for a frame, whether there is news or not.
func (s *streamer) beat() error {
	nowMs := s.m.opts.SteadyMs()
	if nowMs-s.usedMs.Load() > s.m.opts.Config.SocketTimeoutMs+int64(s.in.HeartbeatMs) {
		return errFollowerSilent
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sweep(nowMs, s.markLocked)
	s.urgent = true
	return nil
}

// sendFrame sends the marked partitions, if that is urgent and the window has room.
func (s *streamer) sendFrame() error {
	room := s.planFrame()
	if room == 0 {
		return nil
	}
	var frame wire.Payload
	sentBytes := 0
	for i := range s.planned {
		sentBytes += s.readEntry(&frame, &s.planned[i], max(room-sentBytes, 0), sentBytes == 0)
	}
	s.noteFrame(sentBytes)
	return s.conn.Write(&frame)
}

// planFrame takes the marked partitions, and returns the room for their records. It returns 0 if no frame is due.
func (s *streamer) planFrame() (roomBytes int) {
	if s.readsPacks.Load() {
		s.m.packer.mu.Lock()
		defer s.m.packer.mu.Unlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if roomBytes = s.window.Room(); !s.urgent || roomBytes == 0 {
		return 0
	}
	s.urgent, s.prompted, s.planned = false, false, s.planned[:0]
	for _, e := range s.marked {
		e.marked = false
		if e.at >= 0 && e.p != nil && e.p.view.Load() != e.notedIn {
			s.doubt(e) // the ISR may have changed
		}
		if from, open := e.cursor.Next(); e.at >= 0 && (open || e.cursor.OwesAnswer()) {
			want := e.want
			want.FetchOffset, want.LastFetchedEpoch = from, -1 // acknowledgements compare the epochs
			s.planned = append(s.planned, plannedEntry{e: e, p: e.p, before: e.streamed, want: want, logStart: e.logStart})
		}
	}
	clear(s.marked)
	s.marked = s.marked[:0]
	s.route()
	return roomBytes
}

// readEntry adds a partition to the frame if it has news, and returns the size of its records.
func (s *streamer) readEntry(frame *wire.Payload, pl *plannedEntry, budget int, minOne bool) (sizeBytes int) {
	var res FetchResult
	refusal, refused := pl.before.cursor.Refusal()
	if !refused {
		s.sending.waited = !pl.before.cursor.OwesAnswer() // a follower that meets damage begins one generation after the other
		s.m.readPartition(&s.sending, &pl.want, &res, budget, minOne)
		refusal, refused = refusalOf(&res)
	}
	from := pl.want.FetchOffset
	pl.entry = wire.StreamEntry{
		PartitionKey: pl.want.TP.Key(), Generation: pl.before.cursor.Generation(), ErrorCode: int16(refusal.Code),
		NeedsFetch: refusal.NeedsFetch, LeaderCompacts: res.LeaderCompacts,
		From: from, HighWatermark: res.HighWatermark, LogStart: res.LogStartOffset,
	}
	sizeBytes = res.Records.SizeBytes()
	pl.isRefused, pl.entry.To, pl.seenEnd = refused, from, res.visibleEnd
	switch isCut := res.olderSegment || res.throttled || sizeBytes >= min(budget, int(pl.want.MaxBytes)); {
	case pl.chunk != nil && !refused: // nothing was read
		pl.entry.Pointer, pl.entry.To, pl.seenEnd = pl.chunk.Pointer, pl.chunk.To, pl.chunk.To
		sizeBytes = int(pl.chunk.Pointer.SizeBytes)
	case sizeBytes == 0 && res.throttled:
		pl.isPutOff, pl.seenEnd = true, math.MaxInt64 // no append hurries it
	case sizeBytes == 0 && !minOne && from < res.visibleEnd: // the frame is full
		pl.isPutOff, pl.seenEnd = true, from
	case sizeBytes == 0:
	case isCut || !pl.before.inISR: // outside the ISR, only one entry at a time proves that the follower has caught up
		pl.entry.To = stream.UnknownEnd
	default:
		pl.entry.To = res.visibleEnd
	}
	pl.isPutOff = pl.isPutOff || pl.seenEnd < pl.offeredEnd
	pl.isSent = refused || sizeBytes > 0 || pl.before.cursor.OwesAnswer() ||
		res.HighWatermark != pl.before.toldHW || res.LogStartOffset != pl.logStart
	if pl.isSent {
		wire.AppendStreamEntry(frame, &pl.entry, &res.Records)
	}
	if sizeBytes == 0 {
		return 0
	}
	if s.in.OnCopied(pl.want.TP.Topic); pl.entry.Pointer.IsSet() {
		pl.p.countViaBucket(sizeBytes)
	} else {
		pl.p.countDirect(s.in.ReplicaID, sizeBytes)
	}
	return sizeBytes
}

// noteFrame moves the cursors, before the follower can acknowledge the frame.
func (s *streamer) noteFrame(sizeBytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	frame := s.window.Sent(s.nowUs(), sizeBytes)
	var putOff []*fed
	for i := range s.planned {
		pl := &s.planned[i]
		switch e := pl.e; {
		case pl.isRefused:
			e.cursor.SentRefusal(pl.entry.Generation)
		case e.cursor.Generation() == pl.entry.Generation:
			if e.seenEnd = pl.seenEnd; pl.isSent {
				e.cursor.Sent(pl.entry.Generation, frame, pl.entry.To)
				e.toldHW, e.logStart = pl.entry.HighWatermark, pl.entry.LogStart
			}
			if pl.isPutOff {
				putOff = append(putOff, e)
			}
		}
	}
	clear(s.planned)
	s.markFirst(putOff)
	// A partition that was marked during the reads was judged by its old cursor.
	s.urgent = s.prompted || slices.ContainsFunc(s.marked, func(e *fed) bool { return e.at >= 0 && s.isUrgent(e) })
	s.wakeIfDue()
}

// markFirst puts partitions at the head of the next frame, so that all get their turn.
func (s *streamer) markFirst(first []*fed) {
	if len(first) == 0 {
		return
	}
	rest := s.marked
	for _, e := range rest {
		e.marked = false
	}
	s.marked = nil
	for _, e := range append(first, rest...) {
		s.markLocked(e)
	}
}
