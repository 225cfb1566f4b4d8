package replica

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/replica/stream"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// minHeartbeatMs keeps a stream from spinning if replica.fetch.wait.max.ms is 0.
	minHeartbeatMs = 10
	// authorizeEveryMs is how long a stream may outlive its permission.
	authorizeEveryMs = 1000
)

var (
	errStreamDenied   = errors.New("the follower has lost ClusterAction on the cluster")
	errStreamTooWide  = errors.New("the follower names too many partitions")
	errFollowerSilent = errors.New("the follower has acknowledged nothing within replica.socket.timeout.ms")
)

// StreamConn is a leader's end of a stream. network.Duplex is one.
type StreamConn interface {
	// Read returns the next message, which is valid until the next call.
	Read() ([]byte, error)
	// Write sends a message and releases it.
	Write(*wire.Payload) error
	// Close ends both. Any goroutine may call it, more than once.
	Close(why error)
}

// StreamInput describes a follower that opens a stream.
type StreamInput struct {
	ReplicaID    int32
	ReplicaEpoch int64
	HeartbeatMs  int32
	MaxBytes     int32
	// Authorized reports whether the follower still has its permission.
	Authorized func() bool
	// OnCopied is called for each entry with records.
	OnCopied func(topic string)
}

// streamer is a leader's end of a stream. One goroutine reads the follower's acknowledgements (this file), and another
// sends the frames (streamer_send.go), so neither side can block the other with a full socket.
//
// Both go through Manager.readPartition, so every rule of a follower's Fetch holds. An acknowledgement is a fetch that
// reads nothing, and an entry is a read that counts for nothing.
type streamer struct {
	Feed
	in      StreamInput
	conn    StreamConn
	started time.Time
	wake    chan struct{} // there may be a frame to send
	// readsPacks is as in the last acknowledgement.
	readsPacks atomic.Bool

	// Feed.mu guards these, and Feed.marked has the partitions that the next frame looks at.
	window   stream.Window
	urgent   bool   // a frame cannot wait for the heartbeat
	prompted bool   // that is because the core needs an acknowledgement (see overrule)
	doubted  []*fed // the core must hear their positions again with the next acknowledgement

	// Only the goroutine that reads uses these.
	ack          wire.StreamAck
	acking       FetchInput
	positions    []*fed
	authorizedMs int64

	// Only the goroutine that sends uses these.
	sending FetchInput
	planned []plannedEntry
}

// streamed is what a stream keeps about a partition, as a part of fed.
type streamed struct {
	cursor stream.Cursor
	// notedIn is the partition's view when the core last heard the position.
	notedIn *view
	// seenEnd is the log end before the last read, and toldHW the high watermark in the last entry.
	seenEnd, toldHW int64
	inISR, doubted  bool
}

// ServeStream replicates to a follower until the connection ends, and closes it.
func (m *Manager) ServeStream(conn StreamConn, in StreamInput) {
	in.HeartbeatMs = max(in.HeartbeatMs, minHeartbeatMs)
	s := &streamer{in: in, conn: conn, started: time.Now(), wake: make(chan struct{}, 1)}
	s.m, s.streamer, s.window.MaxBytes = m, s, int(in.MaxBytes)
	s.sweptMs = m.opts.SteadyMs()
	s.usedMs.Store(s.sweptMs)
	s.acking = FetchInput{
		ReplicaID: in.ReplicaID, ReplicaEpoch: in.ReplicaEpoch, MaxWaitMs: in.HeartbeatMs, Version: followerFetchVersion, Feed: &s.Feed,
	}
	s.sending = s.acking
	s.acking.acknowledges, s.sending.atCursor = true, true

	var sender sync.WaitGroup
	done := make(chan struct{})
	defer func() {
		close(done)
		sender.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.clear()
	}()
	sender.Go(func() { s.send(done) })
	var err error
	defer func() { conn.Close(err) }() // also after a panic, or the sender would never end
	for err == nil {
		err = s.receive()
	}
}

func (s *streamer) nowUs() int64 { return time.Since(s.started).Microseconds() }

// receive handles one acknowledgement.
func (s *streamer) receive() error {
	message, err := s.conn.Read()
	if err != nil {
		return err
	}
	if err := s.ack.ReadFrom(message); err != nil {
		return err
	}
	nowMs := s.m.opts.SteadyMs()
	if nowMs-s.authorizedMs >= authorizeEveryMs {
		if s.authorizedMs = nowMs; !s.in.Authorized() {
			return errStreamDenied
		}
	}
	s.acking.Health = replicahealth.Parse(s.ack.Health)
	s.m.noteFetchOf(&s.acking)
	if err := s.takeAck(nowMs); err != nil {
		return err
	}
	for _, e := range s.positions {
		s.notePosition(e)
	}
	clear(s.positions)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wakeIfDue()
	return nil
}

// takeAck applies the follower's changes to the feed, and lists the positions that the cores must hear.
func (s *streamer) takeAck(nowMs int64) error {
	s.usedMs.Store(nowMs)
	s.mu.Lock()
	defer s.mu.Unlock()
	ageUs, err := s.window.Acknowledged(s.nowUs(), s.ack.Frames, int64(s.ack.DelayUs))
	if err != nil {
		return err
	}
	s.setReadsPacks(s.ack.ReadsPacks)
	for _, key := range s.ack.Left {
		s.forget(key)
	}
	for i := range s.ack.Positions {
		s.takePosition(&s.ack.Positions[i])
	}
	if len(s.all) > wire.MaxStreamPartitions {
		return errStreamTooWide
	}
	if ageUs >= 0 { // only now, since it says nothing about the partitions that the follower has left
		s.aliveMs.Store(nowMs - ageUs/1000)
	}
	s.positions = s.positions[:0]
	for _, e := range s.doubted {
		if e.doubted = false; e.at >= 0 && !e.cursor.IsOver() {
			s.positions = append(s.positions, e)
		}
	}
	clear(s.doubted)
	s.doubted = s.doubted[:0]
	return nil
}

func (s *streamer) takePosition(at *wire.StreamPosition) {
	want := FetchPartition{
		TP:                 types.TopicIDPartition{TopicID: at.TopicID, Partition: at.Partition},
		CurrentLeaderEpoch: max(at.LeaderEpoch, 0), LastFetchedEpoch: at.LastEpoch, FetchOffset: at.Offset,
		DurableOffset: max(at.Durable, 0), LogStartOffset: at.LogStart, MaxBytes: at.MaxBytes,
		KeepsCommitted: at.KeepsCommitted, AwaitsHighWatermark: at.AwaitsHighWatermark, Holds: at.Holds,
	}
	e := s.entries[at.PartitionKey]
	if e != nil && e.cursor.Generation() == at.Generation {
		want.TP, want.Code = e.want.TP, e.want.Code
		e.want = want
	} else {
		if t, ok := s.m.image.Load().Topics.ByID(at.TopicID); ok {
			want.TP.Topic = t.Name
		}
		p := s.m.table.Load().get(want.TP.Topic, at.Partition)
		if p == nil || p.tp.TopicID != at.TopicID { // one that is created a moment later would not tell the feed of its changes
			p, want.Code = nil, kerrors.UnknownTopicOrPartition
		}
		e = s.put(s.in.ReplicaID, &want)
		e.cursor.Join(at.Generation)
		e.listenTo(p) // before the first read, so that no change is missed
	}
	s.doubt(e)
}

// doubt has the core hear the position of e with the next acknowledgement. Without one, a follower that is gone would
// count as caught up. The caller holds mu.
func (s *streamer) doubt(e *fed) {
	if !e.doubted {
		e.doubted, s.doubted = true, append(s.doubted, e)
	}
}

// notePosition compares the logs, and tells the core where the follower is. Only this goroutine changes e.want and e.p.
func (s *streamer) notePosition(e *fed) {
	var v *view
	if e.p != nil {
		v = e.p.view.Load()
	}
	var res FetchResult
	if !e.want.KeepsCommitted {
		s.m.readPartition(&s.acking, &e.want, &res, 0, false)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e.notedIn, e.inISR = v, res.inISR
	if r, refused := refusalOf(&res); refused || e.want.KeepsCommitted {
		r.NeedsFetch = r.NeedsFetch || e.want.KeepsCommitted
		e.cursor.Refuse(r)
		s.markLocked(e)
		return
	}
	if !e.inISR { // any position may let it join
		s.doubt(e)
	}
	if e.cursor.Acknowledged(e.want.FetchOffset, s.ack.Frames) {
		e.seenEnd = partition.UnknownOffset
		s.markLocked(e)
	} else if e.want.AwaitsHighWatermark {
		s.markLocked(e)
	}
}

// refusalOf returns why a generation must end after a read, if it must.
func refusalOf(res *FetchResult) (stream.Refusal, bool) {
	code := res.Code()
	if res.DivergingEpoch != nil || code == kerrors.OffsetOutOfRange || code == kerrors.OffsetMovedToTieredStorage {
		return stream.Refusal{NeedsFetch: true}, true
	}
	return stream.Refusal{Code: code}, code != kerrors.None
}

// overrule is fed.overrule for a stream. It sends a frame, so that an acknowledgement comes soon.
func (s *streamer) overrule(e *fed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.doubt(e)
	s.urgent, s.prompted = true, true
	s.wakeIfDue()
}
