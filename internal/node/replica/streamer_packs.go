package replica

import (
	"math"

	"github.com/tidemark-io/tidemark/internal/node/replica/stream"
)

// This file has what a leader's end of a stream does for a follower that reads packs.

func (e *fed) readsPacks() bool {
	s := e.feed.streamer
	return s != nil && s.readsPacks.Load()
}

// setReadsPacks takes the follower's word. Records that wait for a pack go out at once if it can no longer read one. The
// caller holds mu.
func (s *streamer) setReadsPacks(reads bool) {
	if s.window.IsWide = reads; s.readsPacks.Swap(reads) && !reads {
		for _, e := range s.all {
			s.markLocked(e)
		}
	}
}

// offersFor returns nil if the follower gets all records directly. A leader that hands over keeps nothing from its
// successor. The caller holds mu.
func (s *streamer) offersFor(e *fed) *stream.Offers {
	if !s.readsPacks.Load() || !e.inISR || e.p == nil {
		return nil
	}
	r := e.p.packRun.Load()
	if r == nil || r.leaderEpoch != e.want.CurrentLeaderEpoch || e.p.view.Load().IsHandingOver() {
		return nil
	}
	return r.offers.Load()
}

// route limits each planned entry to what is offered. A frame points into one pack, the oldest, so the follower needs one
// request for it.
func (s *streamer) route() {
	oldest := uint64(math.MaxUint64)
	for i := range s.planned {
		pl := &s.planned[i]
		if offers := s.offersFor(pl.e); offers != nil {
			pl.offeredEnd = offers.End
			if pl.chunk, pl.want.below = offers.Route(pl.want.FetchOffset); pl.chunk != nil {
				oldest = min(oldest, pl.chunk.Pack)
			}
		}
	}
	for i := range s.planned {
		if pl := &s.planned[i]; pl.chunk != nil && pl.chunk.Pack != oldest {
			pl.chunk = nil
		}
	}
}
