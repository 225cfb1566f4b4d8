package cleaner

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// A look at all logs serves for one more cleaning for each logsPerCleaning of them, but not for longer
// than maxRankingAge. So the cost of choosing does not grow with the number of logs, and a log that has
// become dirtier than the others does not wait long.
const (
	logsPerCleaning = 64
	maxRankingAge   = 5 * time.Second
)

// ranking holds the logs that were due at the last look and were not chosen, the dirtiest first.
type ranking struct {
	logs []Log
	at   time.Time
}

// choice is what the cleaner knows while it chooses.
type choice struct {
	now    time.Time
	nowMs  int64
	busy   map[types.TopicPartition]bool
	failed map[types.TopicPartition]*failure
}

// choose returns the log with the largest dirty share among those that are due, and that no other thread cleans.
func (c *Cleaner) choose() (j job, ok bool) {
	c.choosing.Lock()
	defer c.choosing.Unlock()
	c.mu.Lock()
	ch := choice{now: time.Now(), busy: maps.Clone(c.busy), failed: maps.Clone(c.failed)}
	c.mu.Unlock()
	ch.nowMs = c.o.Now()
	if j, ok = c.nextRanked(&ch); !ok {
		j, ok = c.look(&ch)
	}
	if ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.busy[j.log.TopicPartition()] = true
	}
	return j, ok
}

// nextRanked returns the first log of the ranking that can be cleaned now.
func (c *Cleaner) nextRanked(ch *choice) (job, bool) {
	r := &c.ranking
	for len(r.logs) > 0 && ch.now.Sub(r.at) < maxRankingAge {
		i := slices.IndexFunc(r.logs, func(l Log) bool { return !ch.busy[l.TopicPartition()] })
		if i < 0 {
			break
		}
		l := r.logs[i]
		r.logs = slices.Delete(r.logs, i, i+1)
		if j, ok := ch.plan(l); ok && j.plan.Due {
			return j, true
		}
	}
	return job{}, false
}

// look goes through all logs. It returns the one to clean, and ranks those that come next.
func (c *Cleaner) look(ch *choice) (best job, ok bool) {
	type dirty struct {
		log   Log
		ratio float64
	}
	var due []dirty
	var ratio float64
	var lateMs int64
	logs := c.o.Logs()
	for _, l := range logs {
		j, usable := ch.plan(l)
		if !usable {
			continue
		}
		delete(ch.failed, l.TopicPartition())
		ratio, lateMs = max(ratio, j.plan.Ratio()), max(lateMs, j.plan.LateMs)
		if j.plan.Roll {
			if err := l.RollNow(); err != nil {
				c.o.Logger.Warn("a segment was not rolled for max.compaction.lag.ms", "partition", l.TopicPartition().String(), "error", err)
			}
		}
		if !j.plan.Due {
			continue
		}
		due = append(due, dirty{l, j.plan.Ratio()})
		if !ch.busy[l.TopicPartition()] && (!ok || j.plan.Ratio() > best.plan.Ratio()) {
			best, ok = j, true
		}
	}
	due = slices.DeleteFunc(due, func(d dirty) bool { return d.log == best.log })
	slices.SortStableFunc(due, func(a, b dirty) int { return cmp.Compare(b.ratio, a.ratio) })
	c.ranking = ranking{at: time.Now()}
	for _, d := range due[:min(len(due), len(logs)/logsPerCleaning)] {
		c.ranking.logs = append(c.ranking.logs, d.log)
	}
	c.lookTook.Store(int64(time.Since(ch.now)))
	c.mu.Lock()
	defer c.mu.Unlock()
	for tp := range ch.failed { // these logs are gone, or not compacted any more
		delete(c.failed, tp)
	}
	c.stats.DirtiestRatio, c.stats.LateMs, c.stats.LastLook = ratio, lateMs, ch.now
	return best, ok
}

// plan returns the next cleaning of a log. It returns false if the log is closed or deleted, if it must not be
// compacted now, or if its data directory is offline.
func (ch *choice) plan(l Log) (job, bool) {
	v, err := l.CleanView(ch.nowMs)
	if err != nil {
		return job{}, false
	}
	j := job{log: l, view: v, nowMs: ch.nowMs}
	if f := ch.failed[l.TopicPartition()]; f != nil {
		if j.single = f.single; ch.now.Before(f.next) {
			j.part = true
			j.view.Decided = min(v.Decided, f.readable)
		}
	}
	j.plan = Make(j.view.State, ch.nowMs)
	return j, true
}
