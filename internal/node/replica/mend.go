package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// mender fills the gaps of one replica from the others, whatever its role (partition/gap.go). It works in rounds. Each
// asks the sources in turn, and ends with the first change of the log: one segment, or a compacted log (mend_copy.go).
//
//	the source says of an offset                   the mender
//	here are the records, or there are none        fills the gap, if the source's log is known to be this one
//	my log starts above it                         raises the log start; a leader only if no source has the records
//	only the bucket has it                         raises the local start
//	I lack it too, or my log ends before it        asks for the next offset that the source may have
//	nothing                                        asks again later
//
// If all sources lack the records, a leader gives them up, and a follower goes on without them. Both keep asking,
// because somebody may put files back or accept the loss.
type mender struct {
	p     *Partition
	woken chan struct{}
	// sharesGap is set if the last round has found that no source has the records.
	sharesGap atomic.Bool

	// Only the mender's goroutine uses the fields below.
	strays   []string // that have not been compared with the leader's log
	hadGap   bool     // as the core was last told
	isSealed bool     // copyAll has rolled the log
	// setbacks says by broker why the copy of a compacted log has failed.
	setbacks map[int32]setback
}

// mendRound is what one round has learnt so far.
type mendRound struct {
	*mender
	view *view
	l    *log.Log
	// deletedBelow is the highest log start of a source, as far as that keeps it from filling a gap.
	deletedBelow int64
	// hasParts is set if a source of a compacted log has gaps itself, or can never catch up. With takesParts that will do.
	hasParts, takesParts bool
}

var errUnproven = errors.New("it has records there, which are not known yet to be those of this log")

func (md *mender) logger() *slog.Logger {
	return md.p.m.opts.Logger.With("partition", md.p.tp.TopicPartition().String())
}

func (md *mender) hasWork() bool {
	v := md.p.view.Load()
	switch {
	case v.check() != kerrors.None:
		return false
	case v.Solo && v.Role == partition.RoleLeader:
		return v.log.AwaitsPeers()
	}
	_, missing := v.log.FirstMissing()
	return missing || md.hadGap || len(md.strays) > 0
}

// round reports whether it has changed the log.
func (md *mender) round(ctx context.Context) (changed bool, err error) {
	p := md.p
	p.mu.Lock()
	v := p.view.Load()
	sources, ok := p.core.GapSources()
	p.mu.Unlock()
	if v.check() != kerrors.None {
		return false, nil
	}
	defer md.tellCore(v.log)
	r := &mendRound{mender: md, view: v, l: v.log}
	_, missing := v.log.FirstMissing()
	md.hadGap = md.hadGap || missing
	switch {
	case !ok:
		return false, nil
	case !missing && v.Role == partition.RoleFollower:
		r.dropStrays(ctx)
		return false, nil
	case !missing:
		return false, nil
	}
	changed, err = r.askAll(ctx, sources)
	if !changed && err == nil && r.hasParts && v.Role == partition.RoleLeader {
		r.takesParts = true // a deleted key may come back, but the others would be lost
		changed, err = r.askAll(ctx, sources)
	}
	switch {
	case changed:
		return true, nil
	case r.deletedBelow > v.log.LogStartOffset():
		return r.whileInRole(func() error { return v.log.NoteDeletedBelow(r.deletedBelow) })
	case err == nil:
		err = r.goOnWithout()
	}
	md.sharesGap.Store(err == nil)
	return false, err
}

// tellCore ends a round. The gap may also have been closed by others: a truncation, retention, or a person.
func (md *mender) tellCore(l *log.Log) {
	if !md.hadGap {
		return
	}
	p := md.p
	p.step(func(c *partition.Core, _ int64) partition.Effects {
		ends := logEnds(l)
		if md.hadGap = ends.HasGap; p.view.Load().log != l {
			return partition.Effects{}
		}
		return c.LogMended(ends)
	})
	if md.hadGap {
		return
	}
	md.logger().Info("the replica lacks no records any more", "logStartOffset", l.LogStartOffset())
	md.isSealed = false
	clear(md.setbacks)
	md.sharesGap.Store(false)
	p.m.waker.wake(p)
	p.fetchSoon()
}

func (p *Partition) fetchSoon() {
	if f := p.fetcher.Load(); f != nil {
		f.interrupt(p)
		signal(f.changed)
	}
}

// whileInRole changes the log, unless the role has changed for which the sources were asked. Appends and reads wait.
func (r *mendRound) whileInRole(change func() error) (changed bool, err error) {
	p := r.p
	p.following.Lock()
	defer p.following.Unlock()
	p.leadership.Lock()
	defer p.leadership.Unlock()
	if now := p.view.Load(); now.check() != kerrors.None || now.log != r.l || now.LeaderEpoch != r.view.LeaderEpoch {
		return false, kerrors.FencedLeaderEpoch
	}
	err = change()
	return err == nil, err
}

func (r *mendRound) goOnWithout() error {
	if r.view.Role == partition.RoleLeader {
		if !r.l.AwaitsPeers() {
			return nil
		}
		_, err := r.whileInRole(r.l.GiveUpGaps)
		return err
	}
	waited := false
	r.p.step(func(c *partition.Core, _ int64) partition.Effects {
		waited = c.AwaitsMend()
		return c.GapIsShared(r.view.LeaderEpoch)
	})
	if waited {
		r.logger().Warn("the leader lacks records too, so this replica follows it without its own missing ones", "leader", r.view.Leader)
		r.p.fetchSoon()
	}
	return nil
}

func (r *mendRound) source(broker int32) *mendSource {
	return &mendSource{conn: leaderConn{m: r.p.m, leader: broker}, tp: r.p.tp, leaderEpoch: r.view.LeaderEpoch}
}

// askAll returns no error and no change only if each source has said that it lacks all that this log lacks.
func (r *mendRound) askAll(ctx context.Context, brokers []int32) (changed bool, failed error) {
	if len(brokers) > 0 {
		if err := r.l.SealDamaged(); err != nil {
			return false, err
		}
	}
	for _, broker := range brokers {
		changed, err := r.ask(ctx, broker)
		if changed {
			return true, nil
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("broker %d: %w", broker, err))
		}
	}
	return false, failed
}

func (r *mendRound) ask(ctx context.Context, broker int32) (changed bool, err error) {
	if b := r.p.m.broker(broker); !b.Known || b.Fenced {
		return false, kerrors.BrokerNotAvailable
	}
	s := r.source(broker)
	defer s.conn.close()
	if changed, err := r.compareEnd(ctx, s); changed || err != nil {
		return changed, err
	}
	for _, g := range r.l.Missing() {
		if changed, err := r.askForGap(ctx, s, g); changed || err != nil {
			return changed, err
		}
	}
	return false, nil
}

// compareEnd does for a follower that does not fetch what its first fetch would do: it removes what the leader lacks.
func (r *mendRound) compareEnd(ctx context.Context, s *mendSource) (changed bool, err error) {
	p := r.p
	position := func() (partition.FetchPosition, bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.core.Position(r.l), p.core.AwaitsMend() && p.view.Load().LeaderEpoch == s.leaderEpoch
	}
	at, waits := position()
	if !waits {
		return false, nil
	}
	a, err := s.compare(ctx, at.Offset, at.LastEpoch)
	if err != nil || a.agrees() && a.LogStart < at.Offset {
		return false, err
	}
	if a.agrees() {
		a.Code = kerrors.None
	}
	p.following.Lock()
	defer p.following.Unlock()
	if now, waits := position(); !waits || now.LastEpoch != at.LastEpoch {
		return false, errUnproven
	}
	action, err := p.fetched(at, &a)
	if action == partition.Keep {
		p.fetchSoon()
	}
	return err == nil && action.RemovesRecords(), err
}

func (r *mendRound) askForGap(ctx context.Context, s *mendSource, g log.Gap) (changed bool, err error) {
	for offset := max(g.Start, r.l.LogStartOffset()); offset < g.End; {
		a, err := s.read(ctx, offset)
		if err != nil {
			return false, err
		}
		switch next := min(a.highWatermark, g.End); {
		case a.LogStart > offset:
			offset = min(a.LogStart, g.End)
			r.deletedBelow = max(r.deletedBelow, offset)
			if r.view.Role == partition.RoleFollower {
				return false, nil
			}
		case a.Code == kerrors.None:
			return r.take(ctx, s, g, offset, a.leaderCompacts)
		case a.Code == kerrors.OffsetMovedToTieredStorage && r.p.m.isTiered(r.p.tp.Topic) && next > offset:
			if g.Corrupt && next < g.End {
				return false, a.Code // local retention will delete the damaged segment
			}
			return r.whileInRole(func() error { return r.l.NoteInBucketBelow(next) })
		case a.Code == kerrors.OffsetOutOfRange, a.Code == kerrors.KafkaStorageError && g.Corrupt:
			return false, nil
		case a.Code == kerrors.KafkaStorageError && next > offset:
			offset = next
		default:
			return false, a.Code
		}
	}
	return false, nil
}

// compareAt compares the logs below end. If this log has a record there, that one vouches for all before it. The epochs
// within a gap may be unknown. At its log end, a follower compares as its next fetch would.
func (r *mendRound) compareAt(ctx context.Context, s *mendSource, end int64) (leaderAnswer, error) {
	if r.view.Role == partition.RoleFollower && end == r.l.LogEndOffset() {
		return s.compare(ctx, end, r.l.LatestEpoch())
	}
	end = min(end+1, r.l.LogEndOffset())
	epoch, known := r.l.EpochForOffset(end - 1)
	if !known {
		epoch = -1
	}
	return s.compare(ctx, end, epoch)
}

// take copies from a source that does not lack offset.
func (r *mendRound) take(ctx context.Context, s *mendSource, g log.Gap, offset int64, sourceCompacts bool) (changed bool, err error) {
	compacted := sourceCompacts || g.Outdated || r.l.MayLackDeletions()
	if compacted && (!r.takesParts || g.Outdated) {
		return r.copyAll(ctx, s)
	}
	a, err := r.compareAt(ctx, s, g.End)
	if err != nil {
		return false, err
	}
	if g.Corrupt && offset > max(g.Start, r.l.LogStartOffset()) {
		return false, nil // a damaged segment is replaced as a whole
	}
	f := r.l.Fill(g, offset)
	defer f.Discard()
	unproven := r.fill(ctx, s, f, g, a.agrees())
	if filled, err := f.Sync(); !filled {
		return false, errors.Join(err, unproven)
	}
	if changed, err = r.whileInRole(f.Commit); changed {
		r.logger().Info("copied missing records from another replica", "broker", s.conn.leader, "firstOffset", offset, "lastOffset", f.Next()-1)
	}
	return changed, err
}

// fill fetches until the segment is full, or the source has no more. Of a source that does not agree, as one that is
// behind, it takes only what this log's epochs vouch for.
func (r *mendRound) fill(ctx context.Context, s *mendSource, f *log.Filling, g log.Gap, agrees bool) error {
	for !f.IsFull() {
		offset := f.Next()
		a, err := s.read(ctx, offset)
		switch {
		case err != nil:
			return err
		case a.Code == kerrors.KafkaStorageError && g.Corrupt: // it lacks a part of the same segment
			return nil
		case a.Code != kerrors.None:
			return a.Code
		case len(a.records) == 0 && agrees:
			f.SkipRest()
			return nil
		case len(a.records) == 0: // its log ends here
			return nil
		}
		err = f.Append(a.records, func(b record.Batch) bool {
			epoch, known := r.l.EpochForOffset(b.LastOffset())
			known = known && !r.l.MayHideEpoch(b.PartitionLeaderEpoch())
			return agrees || known && epoch == b.PartitionLeaderEpoch() || !known && b.NextOffset() <= a.highWatermark
		})
		if err == nil && f.Next() == offset {
			err = errUnproven
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropStrays removes the strays of which the leader has committed every batch, byte for byte. The others stay for a
// person, and are not compared again before the next start.
func (r *mendRound) dropStrays(ctx context.Context) {
	s := r.source(r.view.Leader)
	defer s.conn.close()
	for len(r.strays) > 0 {
		var a leaderAnswer
		removed, err := r.l.RemoveStrayIfCopied(r.strays[0], func(b record.Batch) (_ bool, err error) {
			if !bytes.HasPrefix(a.records, b) {
				if a, err = s.read(ctx, b.BaseOffset()); err != nil {
					return false, err
				}
			}
			rest, isCopied := bytes.CutPrefix(a.records, b)
			if a.records = rest; isCopied && b.NextOffset() > a.highWatermark {
				return false, errUnproven
			}
			return isCopied, nil
		})
		if err != nil {
			return
		}
		if removed {
			r.logger().Info("removed records that were set aside, because the leader has them all", "directory", r.strays[0])
		}
		r.strays = r.strays[1:]
	}
}
