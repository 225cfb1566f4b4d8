package replica

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/replica/stream"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// fakeFollower is broker 2 at the end of a stream, in virtual time.
type fakeFollower struct {
	*leasedRig
	acks    chan []byte
	frames  chan []wire.StreamEntry
	closed  chan struct{}
	closing sync.Once
	why     error
	applied uint64
	denied  atomic.Bool

	readsPacks bool
}

func (f *fakeFollower) Read() ([]byte, error) {
	select {
	case b := <-f.acks:
		return b, nil
	case <-f.closed:
		return nil, io.EOF
	}
}

// bytesOf releases the payload.
func bytesOf(p *wire.Payload) (all []byte) {
	defer p.Release()
	for c := range p.Chunks() {
		if c.Range.File != nil {
			c.Bytes = make([]byte, c.Range.Len)
			_, _ = c.Range.File.ReadAt(c.Bytes, c.Range.Pos)
		}
		all = append(all, c.Bytes...)
	}
	return all
}

func (f *fakeFollower) Write(p *wire.Payload) error {
	entries, err := wire.ReadStreamFrame(nil, bytesOf(p))
	f.frames <- entries
	return err
}

func (f *fakeFollower) Close(why error) { f.closing.Do(func() { f.why = why; close(f.closed) }) }

func withStream(t *testing.T, test func(f *fakeFollower)) {
	synctest.Test(t, func(t *testing.T) { test(startStream(t)) })
}

func startStream(t *testing.T, tune ...func(*rig)) *fakeFollower {
	f := &fakeFollower{
		leasedRig: newLeasedRig(t, config.Relaxed, tune...),
		acks:      make(chan []byte), frames: make(chan []wire.StreamEntry, 100), closed: make(chan struct{}),
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		f.m.ServeStream(f, StreamInput{
			ReplicaID: 2, ReplicaEpoch: 22, HeartbeatMs: 500, MaxBytes: 1 << 20,
			Authorized: func() bool { return !f.denied.Load() }, OnCopied: func(string) {},
		})
	})
	t.Cleanup(func() { f.Close(nil); serving.Wait() })
	return f
}

func positionAt(offset int64) wire.StreamPosition {
	return wire.StreamPosition{PartitionKey: first.Key(), Generation: 1, Offset: offset, Durable: offset, MaxBytes: 1 << 20}
}

// ack acknowledges all frames that the test has taken.
func (f *fakeFollower) ack(positions ...wire.StreamPosition) {
	f.acks <- (&wire.StreamAck{Frames: f.applied, ReadsPacks: f.readsPacks, Positions: positions}).AppendTo(nil)
	synctest.Wait()
}

// take returns the entries that have been sent.
func (f *fakeFollower) take() (entries []wire.StreamEntry) {
	for synctest.Wait(); len(f.frames) > 0; f.applied++ {
		entries = append(entries, <-f.frames...)
	}
	return entries
}

func (f *fakeFollower) join() {
	f.t.Helper()
	f.ack(positionAt(0))
	if got := f.take(); len(got) != 1 || got[0].ErrorCode != 0 || got[0].NeedsFetch {
		f.t.Fatalf("the first position gets %+v", got)
	}
	f.ack()
}

func (f *fakeFollower) highWatermark() int64 {
	return f.m.table.Load().get("t", 0).view.Load().log.HighWatermark()
}

func TestAStreamSendsAheadAndCountsOnlyAcknowledgements(t *testing.T) {
	withStream(t, func(f *fakeFollower) {
		f.join()
		for range 5 {
			f.write(1)
			synctest.Wait()
		}
		got := f.take()
		if len(got) != stream.MaxFrames || got[2].From != 2 || got[2].To != 3 || f.highWatermark() != 0 {
			f.t.Fatalf("%d entries are in flight, and the high watermark is %d", len(got), f.highWatermark())
		}
		f.ack(positionAt(2))
		if got = f.take(); len(got) != 1 || got[0].From != 3 || got[0].To != 5 || got[0].HighWatermark != 2 {
			f.t.Errorf("what has waited for the window does not leave together: %d entries", len(got))
		}
	})
}

func TestAStreamWaitsToBeToldWhereACutEntryEnds(t *testing.T) {
	withStream(t, func(f *fakeFollower) {
		f.write(5)
		at := positionAt(0)
		for at.MaxBytes = 2500; at.Offset < 5; at.Offset += 2 {
			f.ack(at)
			got := f.take()
			if isLast := at.Offset == 4; len(got) != 1 || got[0].From != at.Offset || (got[0].To == stream.UnknownEnd) == isLast {
				f.t.Fatalf("at offset %d, %d entries follow", at.Offset, len(got))
			}
		}
	})
}

func TestAStreamLeavesADivergedLogToFetch(t *testing.T) {
	withStream(t, func(f *fakeFollower) {
		f.write(2)
		f.ack(positionAt(3))
		f.write(2)
		f.ack(positionAt(3)) // the same offset now exists, with other records
		if got := f.take(); len(got) != 1 || !got[0].NeedsFetch || len(got[0].Records) > 0 {
			f.t.Errorf("a log that is longer than the leader's gets %+v", got)
		}
		if hw := f.highWatermark(); hw != 0 {
			f.t.Errorf("its position has raised the high watermark to %d", hw)
		}
	})
}

func TestAReplacedLeaderEndsTheGenerationAtOnce(t *testing.T) {
	withStream(t, func(f *fakeFollower) {
		f.join()
		f.changeLeader(topicID(1), 0, partition.NoLeader)
		if got := f.take(); len(got) != 1 || kerrors.Code(got[0].ErrorCode) != kerrors.FencedLeaderEpoch {
			f.t.Errorf("the follower gets %+v", got)
		}
	})
}

func TestOnlyAFollowerWithConsumersHearsOfACommitAtOnce(t *testing.T) {
	for _, awaits := range []bool{false, true} {
		withStream(t, func(f *fakeFollower) {
			f.join()
			f.write(1)
			f.take()
			at := positionAt(1)
			at.AwaitsHighWatermark = awaits
			f.ack(at)
			got := f.take()
			if len(got) > 0 != awaits {
				t.Errorf("with consumers: %t; it gets %+v", awaits, got)
			}
			<-time.After(500 * time.Millisecond)
			if got = append(got, f.take()...); len(got) != 1 || got[0].HighWatermark != 1 {
				t.Errorf("with consumers: %t; until the heartbeat it gets %+v", awaits, got)
			}
		})
	}
}

// An acknowledgement that has waited in the socket of a paused leader shows only that the follower ran before the pause.
func TestAStreamConfirmsItsLeaderAsOfTheFrameThatIsAcknowledged(t *testing.T) {
	withStream(t, func(f *fakeFollower) {
		f.join()
		isConfirmed := func() bool { return f.finalAnswers()["ListOffsets"] == kerrors.None }
		f.write(1)
		f.setLease(brokerlease.Expired)
		f.take()
		f.now.Add(5000)
		<-time.After(5 * time.Second)
		if f.ack(positionAt(1)); isConfirmed() {
			t.Error("an acknowledgement of a frame from before the pause confirms the leader")
		}
		f.take()
		f.ack()
		f.take()
		if f.ack(); !isConfirmed() {
			t.Error("an acknowledgement of a new frame does not confirm the leader")
		}
	})
}

func TestALateFetchDoesNotOverruleAStreamForLong(t *testing.T) {
	withStream(t, func(f *fakeFollower) {
		f.join()
		f.write(2)
		f.take()
		f.ack(positionAt(2))
		release(f.fetchAll(followerFetch(0, fetchPart(first, 1))))
		f.take()
		f.ack()
		p := f.m.table.Load().get("t", 0)
		p.mu.Lock()
		defer p.mu.Unlock()
		if got := p.core.Followers()[0].Position; got != 2 {
			t.Errorf("the follower counts at %d", got)
		}
	})
}

func TestAStreamEndsWithItsPermissionOrItsFollower(t *testing.T) {
	for want, then := range map[error]func(*fakeFollower){
		errStreamDenied:   func(f *fakeFollower) { f.denied.Store(true); f.now.Add(authorizeEveryMs); f.ack() },
		errFollowerSilent: func(f *fakeFollower) { f.now.Add(f.opts.Config.SocketTimeoutMs + 1000) },
		stream.ErrUnsent:  func(f *fakeFollower) { f.applied++; f.ack() },
	} {
		withStream(t, func(f *fakeFollower) {
			f.join()
			then(f)
			select {
			case <-f.closed:
			case <-time.After(time.Second):
			}
			if !errors.Is(f.why, want) {
				t.Errorf("it ends with %v, want %v", f.why, want)
			}
		})
	}
}

// A follower cannot report a batch with a wrong CRC. It asks for it again, and that tells the scrub where to read.
func TestAStreamThatKeepsBeginningAtOneOffsetHintsAtDamage(t *testing.T) {
	withStream(t, func(f *fakeFollower) {
		f.write(1)
		at := positionAt(0)
		for ; at.Generation <= firstHintAt; at.Generation++ {
			f.ack(at)
			f.write(1) // the leader sends ahead meanwhile
			f.take()
		}
		last, _ := f.m.table.Load().get("t", 0).repeats.take((&FetchInput{ReplicaID: 2}).reader())
		if last.offset != 0 || last.answers != firstHintAt {
			t.Errorf("the follower's last read is noted as %+v", last)
		}
	})
}
