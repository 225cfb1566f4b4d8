package world

import (
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/sim/machine"
)

// oneBatchBytes is a replica.fetch.max.bytes that seldom has room for a second batch.
const oneBatchBytes = 200

func (w *world) fetchBytes() int { return choose(w, "replica-fetch-bytes", oneBatchBytes, 1<<20) }

// fetchesOneBatch reports whether producers can outrun a follower. They then write as fast as the followers in the ISR
// fetch, and one that is behind fetches no faster.
func (w *world) fetchesOneBatch() bool { return w.fetchBytes() == oneBatchBytes }

// copyProgress has the followers that are behind their leaders and outside the ISR.
type copyProgress map[follower]lastCopy

type follower struct {
	partition *partition
	node      int32
}

// lastCopy says when a follower's log has got its present end.
type lastCopy struct {
	end int64
	at  time.Duration
}

// longestPauseInCopy is how long a follower may copy nothing before it counts as stuck.
const longestPauseInCopy = 10 * time.Second

// next returns the progress that the partitions show now.
func (c copyProgress) next(partitions []*partition) copyProgress {
	now := copyProgress{}
	for _, p := range partitions {
		if p.state == nil || p.state.Leader < 0 {
			continue
		}
		for _, id := range p.state.Replicas {
			end := p.replicas[id].end
			if slices.Contains(p.state.ISR, id) || end >= p.replicas[p.state.Leader].end {
				continue
			}
			last, known := c[follower{p, id}]
			if !known || end > last.end {
				last = lastCopy{end, machine.Now()}
			}
			now[follower{p, id}] = last
		}
	}
	return now
}

// allGoOn reports whether there are such followers, and none is stuck.
func (c copyProgress) allGoOn() bool {
	for _, last := range c {
		if machine.Now()-last.at > longestPauseInCopy {
			return false
		}
	}
	return len(c) > 0
}

// offsetsToCopy returns how far all replicas together are behind their leaders.
func (w *world) offsetsToCopy() (offsets int64) {
	for _, p := range w.partitions {
		if p.state == nil || p.state.Leader < 0 {
			continue
		}
		for _, id := range p.state.Replicas {
			offsets += p.replicas[p.state.Leader].end - p.replicas[id].end
		}
	}
	return offsets
}

// awaitsSlowCopy reports whether the recovery waits for a copy that could never finish if the producers went on: a move
// with a low limit, or a follower that they outrun.
func (w *world) awaitsSlowCopy() bool {
	isMoving := func(p *partition) bool { return p.state != nil && p.isMoving() }
	return w.isOutrunning || w.isCalm && slices.ContainsFunc(w.partitions, isMoving) && w.moveRate() > 0
}
