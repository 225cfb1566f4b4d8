package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/replica/fetchsession"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// This file has both sides of a fetch with MendsTag. docs/formats/wire.md describes it.

// MendsTag is an empty field of a Fetch request. The replica that sends it lacks records before its end. Followers answer
// it too, and a leader does not count it for the ISR or the high watermark.
const MendsTag = 10_013

// mendTimeout limits one such fetch, so that a silent broker does not keep the other partitions waiting for long.
const mendTimeout = 10 * time.Second

// readForMend answers one partition. An error that is about the records keeps the offsets of the answer.
func (p *Partition) readForMend(v *view, in *FetchInput, fp *FetchPartition, res *FetchResult, maxBytes int) kerrors.Code {
	if c := v.readable(fp.CurrentLeaderEpoch, false); c != kerrors.None {
		return c
	}
	if c := p.checkFollower(in, fp); c != kerrors.None {
		return c
	}
	l := v.log
	res.LogStartOffset, res.HighWatermark = l.LogStartOffset(), l.HighWatermark()
	res.LeaderCompacts = l.MayLackDeletions()
	if c := checkPosition(l, fp, res); c != kerrors.None || res.DivergingEpoch != nil {
		res.ErrorCode = int16(c)
		return kerrors.None
	}
	goOnAt := func(c kerrors.Code, offset int64) kerrors.Code {
		res.ErrorCode, res.HighWatermark = int16(c), offset
		return kerrors.None
	}
	gaps := l.Missing()
	if fp.MaxBytes == 0 { // it only compares
		if len(gaps) > 0 && gaps[0].Start < fp.FetchOffset {
			return goOnAt(kerrors.KafkaStorageError, gaps[0].End)
		}
		return kerrors.None
	}
	local := l.LocalStartOffset()
	if len(gaps) > 0 {
		local = min(local, gaps[0].Start)
	}
	if fp.FetchOffset < local {
		return goOnAt(kerrors.OffsetMovedToTieredStorage, local)
	}
	p.recheck(fp.FetchOffset, int64(maxBytes)) // the other replica is about to give up its own bytes for these
	got, err := l.Read(log.ReadInput{StartOffset: fp.FetchOffset, UpperBound: l.LogEndOffset(), MaxBytes: max(maxBytes, 0), MinOneBatch: true, ForCopy: true})
	if err == nil {
		if got.SizeBytes > 0 {
			res.Records.AppendRange(got.Records)
		} else {
			got.Release()
		}
		return kerrors.None
	}
	for _, g := range gaps {
		if g.Start <= fp.FetchOffset && fp.FetchOffset < g.End {
			return goOnAt(kerrors.KafkaStorageError, g.End)
		}
	}
	return kerrors.CodeOf(err)
}

// mendSource is another replica, while it is being asked. All that it says holds for one leader epoch.
type mendSource struct {
	conn        leaderConn
	tp          types.TopicIDPartition
	leaderEpoch int32
}

var (
	errNoAnswer = errors.New("the response does not have the partition")
	errSilent   = errors.New("it does not answer")
)

// compare asks whether the source has the log up to offset, where the record before has lastEpoch.
func (s *mendSource) compare(ctx context.Context, offset int64, lastEpoch int32) (leaderAnswer, error) {
	a, err := s.ask(ctx, fetchsession.Partition{FetchOffset: offset, LastFetchedEpoch: lastEpoch})
	a.records = nil // an older release sends a batch
	return a, err
}

// read returns records that are valid until the next call.
func (s *mendSource) read(ctx context.Context, offset int64) (leaderAnswer, error) {
	maxBytes := max(s.conn.m.opts.Config.FetchMaxBytes, 1)
	return s.ask(ctx, fetchsession.Partition{FetchOffset: offset, LastFetchedEpoch: -1, MaxBytes: int32(maxBytes)})
}

// ask returns an error unless the answer is about the records. The durable end is 0, for a leader of an older release,
// which takes the request for a usual fetch.
func (s *mendSource) ask(ctx context.Context, want fetchsession.Partition) (leaderAnswer, error) {
	c := &s.conn
	if c.nc == nil {
		if err := c.dial(ctx); err != nil {
			return leaderAnswer{}, fmt.Errorf("%w: %w", errSilent, err)
		}
	}
	want.TP, want.CurrentLeaderEpoch = s.tp, s.leaderEpoch
	req := c.request(fetchsession.Request{Epoch: -1, Partitions: []fetchsession.Partition{want}}, 0)
	req.UnknownTags.Set(MendsTag, nil)
	nc := c.nc
	limit := time.AfterFunc(mendTimeout, func() { _ = nc.Close() })
	defer limit.Stop()
	resp, err := c.exchange(ctx, req)
	if err != nil {
		c.close()
		return leaderAnswer{}, fmt.Errorf("%w: %w", errSilent, err)
	}
	for _, a := range answersOf(resp) {
		if a.Code != kerrors.None && a.LogStart < 0 {
			return leaderAnswer{}, a.Code
		}
		return a, nil
	}
	return leaderAnswer{}, errNoAnswer
}

// agrees reports whether the answer to compare says that the logs are the same, apart from gaps.
func (a *leaderAnswer) agrees() bool {
	return a.Diverging == nil && (a.Code == kerrors.None || a.Code == kerrors.KafkaStorageError)
}
