package log

import (
	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
)

// This file has the retention of a tiered log. Local retention deletes segments that the bucket has, and leaves the log
// start alone. Single slices are removed by the leader, which has the manifest (package remote).

// localRule is the rule of local retention.
var localRule = rule{reason: "local retention", begin: inBucket, keepsStart: true}

// inBucket lets a segment go if local retention no longer keeps it, and the bucket has it. While the log is copied to
// another data directory, only a full disk is a reason.
func inBucket(r *retained) due {
	if r.tiered == nil || r.tiered.ID != r.cfg.RemoteLogID || r.moving && !r.full {
		return never
	}
	unwanted := beyondLocalRetention(r)
	return func(seg, next *segment.Segment) (bool, error) {
		if r.upperOf(next) > r.tiered.End() {
			return false, nil
		}
		return unwanted(seg, next)
	}
}

func beyondLocalRetention(r *retained) due {
	if r.cfg.RemoteLogID == "" {
		return never
	}
	limitBytes, limitMs := r.cfg.LocalRetention()
	excess := r.segs.SizeBytes() - limitBytes
	return func(seg, _ *segment.Segment) (bool, error) {
		excess -= seg.Size()
		if r.full || limitBytes >= 0 && excess >= 0 {
			return true, nil
		}
		if limitMs < 0 {
			return false, nil
		}
		return isOlderThan(seg, limitMs, r.nowMs)
	}
}

// fileClockSlackMs is how far the time of a file may be ahead, as on a network file system, and still be believed.
const fileClockSlackMs = 3600 * 1000

// isOlderThan is for local retention, which loses nothing. A timestamp in the future says nothing about the age of a
// segment, and would keep all later ones on the disk too. So the time of the file takes its place (KAFKA-20609). If
// that is in the future as well, the clock was ahead when the segment was written, and its age will never be known.
func isOlderThan(seg *segment.Segment, limitMs, nowMs int64) (bool, error) {
	newestMs, err := seg.LargestTimestamp()
	if err == nil && newestMs > nowMs {
		newestMs, err = seg.ModifiedMs()
	}
	return nowMs-newestMs > limitMs || newestMs-nowMs > fileClockSlackMs, err
}

// UnwantedEnd returns the offset below which local retention would delete the segments, if the bucket had them. It is
// 0 if it keeps all.
func (l *Log) UnwantedEnd(nowMs int64) (int64, error) {
	if err := l.usable(); err != nil {
		return 0, err
	}
	r := l.retainedAt(nowMs)
	n, err := l.countDue(r, beyondLocalRetention(r))
	switch {
	case err != nil || n == 0:
		return 0, l.storage(err, "retention")
	case n == len(r.segs):
		return r.end, nil
	}
	return r.segs[n].BaseOffset(), nil
}

// ApplyRetention is DeleteOldSegments as the manager runs it from time to time.
func (l *Log) ApplyRetention() { l.home.m.deleteOldSegments([]*Log{l}) }

// expireTiered raises the log start to the local start if retention keeps nothing of what is only in the bucket. That
// needs no store, so retention still limits the disk while the store is down.
func (l *Log) expireTiered(nowMs int64) error {
	cfg := l.cfg.Load()
	if l.ranges.Load().Bucket == nil || !cfg.CleanupDelete {
		return nil
	}
	limits := l.LimitsInForce(nowMs, cfg)
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.ranges.Load().Bucket
	if t == nil || l.LogStartOffset() == l.LocalStartOffset() || l.cfg.Load() != cfg || l.cutting != nil {
		return nil
	}
	tooLarge := limits.Bytes >= 0 && countedBytes(l.segs.View(), l.LocalStartOffset()) >= limits.Bytes
	tooOld := limits.Ms >= 0 && t.End() > 0 && nowMs-t.NewestMs > limits.Ms
	if !tooLarge && !tooOld {
		return nil
	}
	l.apply(ranges.DeleteBelow(l.LocalStartOffset()))
	l.home.checkpointWithin(startDelayMs)
	return nil
}

// countedBytes leaves out the segments that a crash has left below the local start.
func countedBytes(v segments.View, local int64) int64 { return v[v.Floor(local):].SizeBytes() }
