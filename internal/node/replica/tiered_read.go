package replica

import (
	"context"
	"errors"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/remote"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// ErrLoading means that the records are on their way from tiered storage. Whoever watches the partition is woken when
// it is worth asking again.
var ErrLoading = remote.ErrLoading

// askAgainAfter is how long a reader waits for a load at most before it asks again. A load that has failed is repeated
// only then.
const askAgainAfter = 250 * time.Millisecond

// readRecords is like Log.Read, and also serves what only the bucket has. It never waits for the store.
func (p *Partition) readRecords(l *log.Log, in log.ReadInput) (log.ReadResult, error) {
	got, err := l.Read(in)
	if kerrors.CodeOf(err) != kerrors.OffsetMovedToTieredStorage {
		return got, err
	}
	got = log.ReadResult{}
	err = ErrLoading // while the metadata is being applied
	if tiered := p.tiered.Load(); tiered != nil {
		got, err = tiered.Read(in)
	}
	if errors.Is(err, ErrLoading) {
		p.wakeReadersSoon()
	}
	return got, err
}

// tieredReady reports whether a read of an offset below the local start has an answer now.
func (p *Partition) tieredReady(offset int64) bool {
	if tiered := p.tiered.Load(); tiered != nil && tiered.Ready(offset) {
		return true
	}
	p.wakeReadersSoon()
	return false
}

// tieredHasRecords is tieredReady for a fetch. A read that fails is answered only when the fetch has waited its time,
// because consumers ask again without a pause.
func (p *Partition) tieredHasRecords(offset int64) bool {
	if tiered := p.tiered.Load(); tiered != nil && tiered.HasRecords(offset) {
		return true
	}
	p.wakeReadersSoon()
	return false
}

func (p *Partition) wakeReadersSoon() {
	if p.awaitingLoad.Swap(true) {
		return
	}
	time.AfterFunc(askAgainAfter, func() {
		p.awaitingLoad.Store(false)
		p.m.waker.wake(p)
	})
}

// tieredSearch is the part of a search by time that needs the bucket. It runs without a lock.
type tieredSearch struct {
	tiered *remote.Partition
	// The offsets from start to local are only in the bucket. Records from fetchable on must not be found.
	start, local, fetchable int64
}

// searchBefore returns what is left to do after a search of the local records, or nil. The local start is read after
// that search, so no offset lies between the two.
func (p *Partition) searchBefore(l *log.Log, ts, fetchable int64) *tieredSearch {
	s := &tieredSearch{tiered: p.tiered.Load(), local: l.LocalStartOffset(), start: l.LogStartOffset(), fetchable: fetchable}
	noted := l.Tiered()
	if s.tiered == nil || s.start >= s.local || noted.End() > 0 && noted.NewestMs < ts {
		return nil
	}
	return s
}

// first returns the first record with timestamp ts or later. With largest, it looks for the largest timestamp, if that
// is at least ts.
func (s *tieredSearch) first(ctx context.Context, ts int64, largest bool) (log.TimestampOffset, bool, error) {
	if largest {
		most, err := s.tiered.MaxTimestamp(ctx, s.start, s.local)
		if err != nil || most < max(ts, 0) {
			return log.TimestampOffset{}, false, err
		}
		ts = most
	}
	found, ok, err := s.tiered.FindTime(ctx, ts, s.start, s.local)
	return found, ok && found.Offset < s.fetchable, err
}

// tieredTimeout returns for how long a search may wait for the store. timeoutMs is that of the request, or 0.
func (m *Manager) tieredTimeout(timeoutMs int32) time.Duration {
	if timeoutMs > 0 {
		return time.Duration(timeoutMs) * time.Millisecond
	}
	return time.Duration(m.opts.Remote.Config().ListOffsetsTimeoutMs) * time.Millisecond
}

// tieredOffset answers the three timestamps of ListOffsets that ask about tiered storage, as UnifiedLog does.
func (p *Partition) tieredOffset(l *log.Log, ts int64, res *ListOffsetsResult) {
	noted := l.Tiered()
	tiered := p.tiered.Load() != nil
	switch {
	case ts == TimestampEarliestLocal:
		res.Offset = l.LocalStartOffset()
	case !tiered:
		return
	case ts == TimestampLatestTiered:
		res.Offset = noted.End() - 1
	case noted.End() == 0 && l.LogStartOffset() < l.LocalStartOffset():
		return // this leader has not read the manifest yet
	default:
		res.Offset = max(noted.End(), l.LogStartOffset())
	}
	res.LeaderEpoch = epochAt(l, res.Offset)
}

// TieringReport returns where the records of a partition are, or false unless this broker leads it. If only the bucket
// has the offset about, it waits for that record's time as long as ctx allows.
func (m *Manager) TieringReport(ctx context.Context, tp types.TopicPartition, about int64) (tiering.Report, bool) {
	p, code := m.local(tp)
	if code != kerrors.None {
		return tiering.Report{}, false
	}
	tiered := p.tiered.Load()
	if tiered == nil {
		v := p.view.Load()
		if v.check() != kerrors.None || v.Role != partition.RoleLeader || m.isTiered(tp.Topic) {
			return tiering.Report{}, false
		}
		start := v.log.LogStartOffset()
		return tiering.Report{Start: start, LocalStart: start, NotAfterMs: tiering.Unknown}, true
	}
	report, leads := tiered.Report()
	if leads && report.Start <= about && about < report.LocalStart {
		report.NotAfterMs, _ = tiered.NotAfter(ctx, about) // it is Unknown after an error, which later reports name
	}
	return report, leads
}
