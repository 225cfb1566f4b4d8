package grouploss

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/companion"
	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
	"github.com/tidemark-io/tidemark/internal/extension/series"
)

// This file works out what a group has received in a partition. A fetch names no group, so a group's fetches are those
// with the client.id and host of whoever commits for it.

const (
	// lingerMs is how long after a consumer has left its last fetch may still be served.
	lingerMs = 5000
	// commitWithinMs is how long after its last fetch a client's commit still counts as a consumer's.
	commitWithinMs = 60_000
	// sharedMs is how long two consumers with one client.id are mentioned after they last fetched side by side.
	sharedMs = 3600_000
	// lateMs is how late the times of a run can be, because they count from when a replica's answer arrives.
	lateMs = 2000
)

// fetches has the runs of a group, ordered by their first offset. Without a Delivery it has none, and proves nothing.
type fetches struct {
	readerreport.Sent
	own   []readerreport.Run
	known bool
	// interrupted is the run in own that a broker has forgotten while the consumer was connected, if any.
	interrupted readerreport.Run
}

func fetchesOf(s *series.Sample, o *series.Offsets) (f fetches) {
	if f.known = o.Delivery != nil && o.Delivery.Sent != nil; !f.known {
		f.All, f.Sparse = readerreport.Never, true
		return f
	}
	f.Sent = *o.Delivery.Sent
	for _, r := range f.Runs {
		byCommitter := slices.ContainsFunc(o.Commits, func(c series.Commit) bool { return c.Client == r.Client && f.byConsumer(&c) })
		outlivesGroup := s.Committers.EmptyMs > 0 && r.LastMs > s.Committers.EmptyMs+lingerMs
		if byCommitter && !s.Committers.Joins || !outlivesGroup && (byCommitter || slices.Contains(s.Committers.Clients, r.Client)) {
			f.add(r)
		}
	}
	return f
}

func (f *fetches) add(r readerreport.Run) {
	i, _ := slices.BinarySearchFunc(f.own, r, func(a, b readerreport.Run) int { return cmp.Compare(a.From, b.From) })
	f.own = slices.Insert(f.own, i, r)
}

// recall adds a run of an earlier sample, if the brokers have forgotten it.
func (f *fetches) recall(r readerreport.Run) {
	isSame := func(o readerreport.Run) bool { return o.From == r.From && o.BeganMs < r.LastMs+lateMs }
	if !f.known || r.From == r.To || r.BeganMs >= f.All.SinceMs || slices.ContainsFunc(f.own, isSame) {
		return
	}
	if r.Open {
		r.Open = false
		f.interrupted = r
	}
	f.add(r)
}

// lastWith returns the newest run that has sent an offset, as it was before any interruption, or else the zero Run.
func (f *fetches) lastWith(offset int64) (last readerreport.Run) {
	for _, r := range f.own {
		if r.From <= offset && offset < r.To && r.BeganMs >= last.BeganMs {
			last = r
			last.Open = r.Open || r == f.interrupted
		}
	}
	return last
}

// heldBy returns the runs that have brought the offsets [from, to) to the consumer which made a commit. What a consumer
// has prefetched is gone when it stops or seeks, so a run counts only up to where a later one began. The first commit
// of a consumer is explained only by its last run, and by those that it still has open at former leaders.
func (f *fetches) heldBy(c *series.Commit, from, to int64, isFirst bool) *fetches {
	var last readerreport.Run
	for _, r := range f.own {
		if leadsTo(&r, to, c.AtMs) && r.BeganMs >= last.BeganMs {
			last = r
		}
	}
	held := &fetches{}
	for _, r := range f.own {
		isLive, isSince := r.Open || r == f.interrupted, r.BeganMs >= c.TookOverMs
		if r.To < from || isFirst && (!isLive || !isSince) && (r != last || !isLive && !isSince) {
			continue
		}
		for _, later := range f.own {
			if from <= later.To && r.BeganMs < later.BeganMs && r.LastMs <= later.BeganMs && later.BeganMs <= last.BeganMs {
				r.To = min(r.To, later.From)
			}
		}
		if r.From < r.To {
			held.own = append(held.own, r)
		}
	}
	return held
}

// leadsTo reports whether a run can have brought a consumer to an offset by some time. One that begins there afterwards
// is the result of a commit, not its cause.
func leadsTo(r *readerreport.Run, offset, atMs int64) bool {
	return r.From <= offset && offset <= r.To && (r.BeganMs <= atMs || r.From < offset && r.BeganMs <= atMs+lateMs)
}

// adoptPredecessor handles a commit that none of the group's known clients has fetched up to. A new coordinator does not
// know who made it, so that may have been any client that had stopped when the group's present ones began.
func (f *fetches) adoptPredecessor(committed, committedMs int64) (adopted bool) {
	explains := func(r readerreport.Run) bool {
		return r.From <= committed && (committed < r.To || r.BeganMs <= committedMs)
	}
	if len(f.own) == 0 || slices.ContainsFunc(f.own, explains) {
		return false
	}
	first := f.own[0]
	for _, r := range f.Runs {
		if r.From <= first.From && committed < r.To && r.LastMs <= first.BeganMs && r.Client != first.Client {
			f.add(r)
			adopted = true
		}
	}
	return adopted
}

// NeedsFollowers reports whether the leader's runs leave something about a partition unexplained.
func (d *Detector) NeedsFollowers(s *series.Sample, o *series.Offsets) bool {
	if o.Committed < 0 || o.Delivery == nil || o.Delivery.Sent == nil || companion.Is(s.Group) {
		return false
	}
	tr := d.tracks[series.Key{Group: s.Group, Topic: s.Topic}]
	switch {
	case tr == nil || tr.commits[o.Partition] == nil || tr.topicID != s.TopicID || tr.commits[o.Partition].hasMissed(o):
		return true
	case len(o.Commits) == 0 && o.Committed >= o.Start:
		return false
	}
	from, to := min(o.Committed, tr.commits[o.Partition].base), max(o.Committed, o.Start)
	f := fetchesOf(s, o)
	return !slices.ContainsFunc(f.own, func(r readerreport.Run) bool { return r.From <= from && to <= r.To })
}

// byConsumer tells a consumer's commit from a reset: whoever made it is a member, or had fetched up to there.
func (f *fetches) byConsumer(c *series.Commit) bool {
	return c.Member || slices.ContainsFunc(f.Runs, func(r readerreport.Run) bool {
		return r.Client == c.Client && leadsTo(&r, c.To, c.AtMs) && (r.Open || c.Repeated || r.LastMs > c.AtMs-commitWithinMs)
	})
}

// mayHaveForgotten reports whether a commit has passed offsets whose fetches a broker may have forgotten.
func (f *fetches) mayHaveForgotten(c *series.Commit, from int64) bool {
	return f.known && from < min(c.To, f.All.Offset) && c.AtMs-commitWithinMs < f.All.SinceMs
}

// gap has offsets that are in none of a group's runs.
type gap struct {
	from, to int64
	// proven is false if a broker may have sent them, and has forgotten it.
	proven bool
	// cut is true if the gap may begin a few batches earlier.
	cut bool
}

// gaps returns those among the offsets [from, to).
func (f *fetches) gaps(from, to int64) (gaps []gap) {
	var before readerreport.Run // the run that has reached from, if any
	add := func(end int64, followsBefore bool) {
		// All that a consumer received after that run's last fetch is known, if the brokers remember as far back.
		proven := from >= f.All.Offset || followsBefore && before.LastMs > 0 && before.LastMs >= f.All.SinceMs
		if from < min(end, to) {
			gaps = append(gaps, gap{from, min(end, to), proven, before.Cut})
		}
	}
	for _, r := range f.own {
		add(r.From, r.From > from && f.jumped(&before, r.From))
		if r.To > from || r.To == from && r.LastMs > before.LastMs {
			from, before = r.To, r
		}
	}
	add(to, true)
	return gaps
}

// wasSentToAny reports whether each of the offsets [from, to) is in the run of some client.
func (f *fetches) wasSentToAny(from, to int64) bool {
	var all fetches
	for _, r := range f.Runs {
		all.add(r)
	}
	return len(all.gaps(from, to)) == 0
}

// jumped reports whether a consumer may have left a run to continue at an offset. If anybody had already got that far,
// the runs are those of two consumers with one client.id, and one says nothing about what the other had received.
func (f *fetches) jumped(left *readerreport.Run, to int64) bool {
	return !left.Open && !slices.ContainsFunc(f.own, func(r readerreport.Run) bool { return r.From >= to && r.BeganMs < left.LastMs })
}

// end returns the offset after the last that the group has received or asked for, or -1.
func (f *fetches) end() int64 {
	end := int64(series.Unknown)
	for _, r := range f.own {
		end = max(end, r.To)
	}
	return end
}

// firstOf returns the lowest offset at which one of some runs began, or else limit. A fetch of deleted offsets does not count.
func (f *fetches) firstOf(some func(readerreport.Run) bool, logStart, limit int64) int64 {
	for _, r := range f.own {
		if some(r) && (r.To > r.From || r.From >= logStart) {
			return min(r.From, limit)
		}
	}
	return limit
}

// filledByOther reports whether another client began where the group had stopped, and stopped where the group went on.
// That is how two groups take turns with offsets that are kept outside Kafka.
func (f *fetches) filledByOther(committed int64, g gap) bool {
	return slices.ContainsFunc(f.Runs, func(r readerreport.Run) bool {
		return committed <= r.From && r.From <= g.from && (r.To == g.to || r.To > g.to && !r.Open)
	})
}

// shared reports whether two connections with the group's client.id have lately fetched side by side.
func (f *fetches) shared(nowMs int64) bool {
	for i, a := range f.own {
		for _, b := range f.own[:i] {
			untilMs := min(a.LastMs, b.LastMs)
			overlaps := a.From < b.To && max(a.BeganMs, b.BeganMs) < untilMs
			if a.Client == b.Client && overlaps && nowMs-untilMs < sharedMs {
				return true
			}
		}
	}
	return false
}
