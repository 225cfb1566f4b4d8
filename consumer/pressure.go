package consumer

import (
	"github.com/tidemark-io/tidemark/consumer/internal/pauseset"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// pauseCheckMs is how often the partitions that the client has paused are compared with
// those that should be paused, even if nothing changed here. The client may have changed
// its set in a rebalance.
const pauseCheckMs = 100

// pauseLevel pauses and resumes partitions in the client until its set is the wanted one.
func (l *loop) pauseLevel(now int64) {
	if !l.decidePauses() && now-l.pausedMs < pauseCheckMs {
		return
	}
	l.pausedMs = now
	wanted := make(map[types.TopicPartition]string, len(l.order))
	for _, p := range l.order {
		wanted[p.tp] = p.paused
	}
	pause, resume := pauseset.Diff(wanted, l.cl.PauseFetchPartitions(nil))
	if len(pause) > 0 {
		l.cl.PauseFetchPartitions(pause)
	}
	if len(resume) > 0 {
		l.cl.ResumeFetchPartitions(resume)
	}
}

// decidePauses computes which partitions must not be fetched, and why. It reports whether
// anything changed. When the bound over all partitions is reached, each partition may
// still use a small share of it. Otherwise a few partitions whose records wait for
// retries would stop all others.
func (l *loop) decidePauses() (changed bool) {
	limits := pauseset.Limits{Records: l.cfg.PartitionRecords, Bytes: l.cfg.PartitionBytes, Window: l.cfg.PartitionWindow}
	all := pauseset.Limits{Records: l.cfg.TotalRecords, Bytes: l.cfg.TotalBytes}
	share := all.Share(len(l.order))
	var inHand, claimed pauseset.Load
	for _, p := range l.order {
		load := p.a.Load()
		inHand.Records, inHand.Bytes = inHand.Records+load.Records, inHand.Bytes+load.Bytes
		claimed.Records += max(load.Records, share.Records)
		claimed.Bytes += max(load.Bytes, share.Bytes)
	}
	l.total.held, l.pollMost = all.Reason(claimed, l.total.held), pollRecords
	if l.total.held != "" && inHand.Records > 0 {
		// A poll may exceed the share of its partition. Limit it to a quarter of a share,
		// because every partition may exceed its share once.
		l.pollMost = min(share.Records, int(share.Bytes/(inHand.Bytes/int64(inHand.Records)+1))) / 4
	}
	for _, p := range l.order {
		reason := limits.Reason(p.a.Load(), p.paused)
		switch {
		case p.held != nil:
			reason = "held"
		case l.drained:
			reason = "drain"
		case reason == "" && l.total.held != "" && share.Reason(p.a.Load(), "") != "":
			reason = "total"
		}
		changed = changed || p.paused != reason
		p.paused = reason
	}
	return changed
}

// fetchSizer adapts how many bytes of a partition are fetched at once to the room that
// the partition has. When a partition is paused, the client discards what it has buffered
// of it. With a slow consumer and large fetches, the same records would be read from the
// broker many times.
type fetchSizer struct {
	largest, now   int32
	records, bytes int64
}

// smallestShare avoids a request for every few records when records are tiny.
const smallestShare = 32 << 10

// sampleRecords is how many records are averaged.
const sampleRecords = 200

// add counts delivered records. It returns the new fetch size, or 0 to keep the present
// one. The size changes only if it is wrong by half, so that it does not follow every
// variation of the record size.
func (f *fetchSizer) add(records int, bytes int64, bound int) int32 {
	f.records += int64(records)
	f.bytes += bytes
	if f.records < sampleRecords {
		return 0
	}
	want := f.bytes / f.records * int64(bound) / 2
	f.records, f.bytes = 0, 0
	share := int32(min(max(want, smallestShare), int64(f.largest)))
	if share > f.now/2 && share < f.now+f.now/2 {
		return 0
	}
	f.now = share
	return share
}
