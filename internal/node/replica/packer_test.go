package replica

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/replica/transit"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit/membucket"
)

// packReader is a follower that reads packs. It has offsets 0 and 1, which came directly while the leader got ready.
type packReader struct {
	*fakeFollower
	store *membucket.Store
}

func withPacks(t *testing.T, test func(f packReader)) {
	synctest.Test(t, func(t *testing.T) {
		store := membucket.New()
		f := packReader{store: store, fakeFollower: startStream(t, func(r *rig) {
			r.opts.Transit = transit.New(transit.Options{Store: store, ClusterID: "c", NodeID: self})
		})}
		f.readsPacks = true
		f.join()
		for offset := range int64(2) {
			f.write(1)
			f.want(offset, offset+1, false)
		}
		test(f)
	})
}

// writeLarge appends a batch that is worth a pack.
func (f packReader) writeLarge() {
	f.mustProduce(1, first, batchOf(f.t, 1, strings.Repeat("x", minPackBytes)))
}

func (f packReader) records() (entries []wire.StreamEntry) {
	for _, e := range f.take() {
		if e.To != e.From {
			entries = append(entries, e)
		}
	}
	return entries
}

func (f packReader) wantNothing() {
	f.t.Helper()
	if got := f.records(); len(got) > 0 {
		f.t.Fatalf("offsets %d to %d were sent too early", got[0].From, got[0].To)
	}
}

func (f packReader) want(from, to int64, isPointer bool) wire.StreamEntry {
	f.t.Helper()
	got := f.records()
	if len(got) != 1 {
		f.t.Fatalf("%d entries were sent, want offsets %d to %d", len(got), from, to)
	}
	if e := got[0]; e.From != from || e.To != to || e.Pointer.IsSet() != isPointer || (len(e.Records) == 0) != isPointer {
		f.t.Fatalf("offsets %d to %d came as %+v and %d bytes, want %d to %d", e.From, e.To, e.Pointer, len(e.Records), from, to)
	}
	f.ack(positionAt(to))
	return got[0]
}

// holdUploads lets no PUT end before the returned channel is closed.
func (f packReader) holdUploads() chan struct{} {
	done := make(chan struct{})
	f.store.Before(func(ctx context.Context, _ string) error {
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return done
}

func TestAPointerIsSentAfterItsUploadAndLeadsToTheBytesOfTheLog(t *testing.T) {
	withPacks(t, func(f packReader) {
		uploaded := f.holdUploads()
		f.writeLarge()
		f.write(2)
		time.Sleep(2 * transit.PackEvery)
		f.wantNothing()
		close(uploaded)
		e := f.want(2, 5, true)
		got, err := f.m.opts.Transit.Download(f.t.Context(), self, []wire.PackPointer{e.Pointer})
		if err != nil {
			f.t.Fatal(err)
		}
		inLog := f.fetchAll(consumerFetch(0, fetchPart(first, 2)))[0].Records
		if !bytes.Equal(got.B, bytesOf(&inLog)) {
			f.t.Error("the pack differs from the log")
		}
		if counted := f.m.Traffic("").Topics[0]; counted.ViaBucketBytes != int64(len(got.B)) || counted.Replicated.CrossZone != 2000 {
			f.t.Errorf("the traffic is %+v", counted)
		}
	})
}

func TestASmallPackGoesDirectlyAndTheNextOneDoesNot(t *testing.T) {
	withPacks(t, func(f packReader) {
		f.write(3)
		f.wantNothing()
		time.Sleep(transit.PackEvery)
		f.want(2, 5, false)
		f.writeLarge()
		time.Sleep(transit.PackEvery)
		f.want(5, 6, true)
	})
}

func TestAPackWaitsOnlyUntilThePreviousOneIsOldEnough(t *testing.T) {
	withPacks(t, func(f packReader) {
		f.writeLarge()
		time.Sleep(minGather)
		f.want(2, 3, true)
		time.Sleep(transit.PackEvery / 2)
		f.writeLarge()
		time.Sleep(transit.PackEvery/2 - time.Millisecond)
		f.wantNothing()
		time.Sleep(time.Millisecond)
		f.want(3, 4, true)
	})
}

func TestAFullPackDoesNotWaitForItsDeadline(t *testing.T) {
	withPacks(t, func(f packReader) {
		fit := int64(f.m.opts.Transit.MaxPackBytes()/minPackBytes - 1)
		for range fit + 1 {
			f.writeLarge()
		}
		f.want(2, 2+fit, true)
	})
}

func TestWaitingRecordsGoDirectly(t *testing.T) {
	for name, event := range map[string]func(packReader){
		"the bucket hangs":         func(packReader) { time.Sleep(transit.PutTimeout) },
		"the follower cannot read": func(f packReader) { f.readsPacks = false; f.ack() },
		"the leader hands over": func(f packReader) {
			f.m.table.Load().get("t", 0).step(func(c *partition.Core, _ int64) partition.Effects { return c.Retire() })
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPacks(t, func(f packReader) {
				f.holdUploads()
				f.writeLarge()
				time.Sleep(transit.PackEvery)
				f.wantNothing()
				event(f)
				f.want(2, 3, false)
			})
		})
	}
}

func TestNothingWaitsWhileTheBucketFails(t *testing.T) {
	withPacks(t, func(f packReader) {
		f.store.Before(func(context.Context, string) error { return objstore.ErrFull })
		f.writeLarge()
		time.Sleep(transit.PackEvery)
		f.want(2, 3, false)
		f.writeLarge()
		f.want(3, 4, false)
		if fault, _ := f.m.PackFault(); !strings.Contains(fault.Cause, "is full") {
			f.t.Errorf("the fault is %+v", fault)
		}
	})
}

func TestAMarkerWaitsOnlyBehindRecordsThatDo(t *testing.T) {
	withPacks(t, func(f packReader) {
		commit := func(producer int64) {
			in := MarkerAppend{TP: first.TopicPartition(), Marker: record.Marker{Producer: record.Producer{ID: producer}}}
			if _, err := f.m.AppendMarker(in); err != nil {
				f.t.Fatal(err)
			}
		}
		commit(1)
		f.want(2, 3, false)
		f.writeLarge()
		commit(2)
		f.wantNothing()
		time.Sleep(transit.PackEvery)
		f.want(3, 5, true)
	})
}

func TestAPointerFromAnEarlierLeaderEpochIsNotSent(t *testing.T) {
	withPacks(t, func(f packReader) {
		uploaded := f.holdUploads()
		f.writeLarge()
		time.Sleep(transit.PackEvery)
		synctest.Wait()
		f.changeLeader(topicID(1), 0, self)
		close(uploaded)
		f.take()
		at := positionAt(2)
		at.Generation, at.LeaderEpoch = 2, 1
		f.ack(at)
		f.want(2, 3, false)
	})
}

func TestPointersMustBeDisjointPartsOfOnePack(t *testing.T) {
	part := func(pack uint64, position, sizeBytes int32) wire.StreamEntry {
		return wire.StreamEntry{Pointer: wire.PackPointer{Pack: wire.PackID{Random: pack}, Position: position, SizeBytes: sizeBytes}}
	}
	if got, err := pointersOf([]wire.StreamEntry{part(1, 9, 1), {}, part(1, 0, 9)}, 10); err != nil || len(got) != 2 || got[0].Pointer.Position != 0 {
		t.Errorf("got %v: %v", got, err)
	}
	for _, entries := range [][]wire.StreamEntry{{part(1, 0, 5), part(1, 4, 1)}, {part(1, 0, 5), part(2, 5, 1)}, {part(1, 9, 2)}} {
		if _, err := pointersOf(entries, 10); !errors.Is(err, errBadPointers) {
			t.Errorf("%+v: %v", entries, err)
		}
	}
}
