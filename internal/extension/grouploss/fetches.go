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
	sharedMs  = 3600_000
	anyClient = 0
)

// fetches has the runs of a group, ordered by their first offset. Without a Delivery it has none, and proves nothing.
type fetches struct {
	readerreport.Sent
	own   []readerreport.Run
	known bool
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

// recall adds offsets that an earlier sample has shown as sent.
func (f *fetches) recall(from, to int64) {
	if f.known && f.reach(from) < to {
		f.add(readerreport.Run{From: from, To: to})
	}
}

// reach returns the first offset from one on that the group has not received.
func (f *fetches) reach(from int64) int64 {
	for _, r := range f.own {
		if r.From <= from {
			from = max(from, r.To)
		}
	}
	return from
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
	case tr == nil || tr.commits[o.Partition] == nil || tr.topicID != s.TopicID:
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
		isCurrent := r.BeganMs <= c.AtMs && (r.Open || c.Repeated || r.LastMs > c.AtMs-commitWithinMs)
		return r.Client == c.Client && r.From <= c.To && c.To <= r.To && isCurrent
	})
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

// firstSince returns the lowest offset at which a client began a run after sinceMs, or -1. A fetch of deleted offsets
// does not count.
func (f *fetches) firstSince(client uint32, sinceMs, logStart int64) int64 {
	for _, r := range f.own {
		if (r.Client == client || client == anyClient) && r.BeganMs >= max(sinceMs, 1) && (r.To > r.From || r.From >= logStart) {
			return r.From
		}
	}
	return series.Unknown
}

// successorStart returns where a consumer that took over began to read, or -1. Times from other brokers are late by the
// latency of their answer, so a run that has ended and began below the commit counts as the predecessor's anyway.
func (f *fetches) successorStart(c *series.Commit, committed, logStart int64) int64 {
	later := fetches{own: slices.DeleteFunc(slices.Clone(f.own), func(r readerreport.Run) bool { return !r.Open && r.From < committed && r.To < c.To })}
	return later.firstSince(c.Client, c.TookOverMs, logStart)
}

// startInside returns the offset above committed at which a run began inside an earlier one that has ended, or -1. A
// consumer that only reconnects goes on at the end of its run.
func (f *fetches) startInside(committed int64) int64 {
	for _, r := range f.own {
		isEarlier := func(e readerreport.Run) bool {
			return !e.Open && !e.Cut && e.LastMs > 0 && e.LastMs <= r.BeganMs && e.From <= committed && r.From < e.To
		}
		if r.From > committed && slices.ContainsFunc(f.own, isEarlier) {
			return r.From
		}
	}
	return series.Unknown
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
