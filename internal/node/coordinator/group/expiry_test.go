package group

import (
	"testing"
)

// An application commits nothing while its topic is quiet. When it stops, it has the whole retention time to come back.
func TestG2_OffsetsAreKeptFromWhenTheGroupBecameEmpty(t *testing.T) {
	for _, kind := range []string{"classic", "consumer", "streams"} {
		for _, how := range []string{"leaves", "dies"} {
			t.Run(kind+" "+how, func(t *testing.T) {
				w := newStreamsWorld(t)
				retentionMs := w.cfg.Offsets.RetentionMs
				w.commitAs("", -1, 1, false)
				w.now += 2 * retentionMs
				leave := w.oneMember(kind)
				firstMs := w.now
				if how == "leaves" {
					leave()
				}
				w.pass(60_000)
				wantSame(t, "the group", w.kind(), kind+" Empty")
				for _, when := range []string{"at first", "after a load"} {
					wantSame(t, "expired early, "+when, w.s.Expire(wall(firstMs+retentionMs-1), 100).Response, 0)
					w.log = w.compacted()
					w.pass(60_000)
					w.move()
				}
				run(w.world, w.s.Expire(wall(firstMs+60_000+retentionMs), 100), nil)
				wantSame(t, "records that are left in the end", len(w.compacted()), 0)
			})
		}
	}
}

// An operator resets the offsets of an application that has been stopped for almost the retention time.
func TestG2_ACommitToAnEmptyGroupIsKeptFromItsOwnTime(t *testing.T) {
	for _, kind := range []string{"classic", "consumer", "streams"} {
		t.Run(kind, func(t *testing.T) {
			w := newStreamsWorld(t)
			retentionMs := w.cfg.Offsets.RetentionMs
			w.commitAs("", -1, 0, false)
			w.oneMember(kind)()
			w.pass(retentionMs - 1)
			w.commitAs("", -1, 1, false)
			resetMs := w.now
			w.log = w.compacted()
			w.move()
			run(w.world, w.s.Expire(wall(resetMs+retentionMs-1), 100), nil)
			wantSame(t, "the group", w.kind(), kind+" Empty")
			wantSame(t, "the old offset", w.committed(0), 0)
			wantSame(t, "the new one", w.committed(1), 7)
			run(w.world, w.s.Expire(wall(resetMs+retentionMs), 100), nil)
			wantSame(t, "records that are left in the end", len(w.compacted()), 0)
		})
	}
}

// oneMember lets a member join with a protocol.
func (w *streamsWorld) oneMember(kind string) (leave func()) {
	if kind != "streams" {
		return w.consumer(kind == "classic").leave
	}
	m := w.thread("a")
	w.beat(m)
	return func() { w.leave(m) }
}
