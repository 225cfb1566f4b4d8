package replica

import (
	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// A group that has read the lost end of a log would skip new records at those offsets. So the leader fills them with one
// batch without records, as compaction leaves it. Followers copy it like any other. It has the new leader's epoch, so a
// replica that returns with the lost records sees that it differs.
//
// Producers are waiting for the election. So a replica is told before it, and writes the batch before it leads.

// canResume is false where a bucket or the source of a mirror may still have records for those offsets, and where no
// group reads.
func (p *Partition) canResume() bool {
	return !p.m.isTiered(p.tp.Topic) && p.mirror.Load() == nil && !types.IsInternalTopic(p.tp.Topic)
}

// giveUpEnd keeps new records from the offsets below resumeAt.
func (p *Partition) giveUpEnd(resumeAt int64) error {
	if err := p.resumeNowOrWhenElected(resumeAt); err != nil {
		return err
	}
	return p.view.Load().log.Sync()
}

func (p *Partition) resumeNowOrWhenElected(offset int64) error {
	p.awaitCut()
	p.leadership.Lock()
	defer p.leadership.Unlock()
	v := p.view.Load()
	if v.check() == kerrors.None && v.Leader == partition.NoLeader {
		p.acceptedEnd = offset
		return nil
	}
	if code := v.leading(-1); code != kerrors.None {
		return code
	}
	if err := skipTo(v.log, offset, v.LeaderEpoch); err != nil {
		return err
	}
	p.appended(v.log, false)
	return nil
}

// resumeIfElected comes before a change of the role. The caller holds p.leadership exclusively.
func (p *Partition) resumeIfElected(l *log.Log, st *partition.State) {
	offset := p.acceptedEnd
	if offset == 0 || st.Leader == partition.NoLeader {
		return
	}
	p.acceptedEnd = 0
	if st.Leader != p.m.opts.NodeID {
		return
	}
	if err := skipTo(l, offset, st.LeaderEpoch); err != nil { // the command asks again, and gets the error
		p.m.opts.Logger.Error("cannot skip the lost offsets, so groups may miss new records below this one",
			"partition", p.tp.TopicPartition().String(), "offset", offset, "err", err)
	}
}

// skipTo raises the log end to offset. Nobody else may append meanwhile.
func skipTo(l *log.Log, offset int64, leaderEpoch int32) error {
	end := l.LogEndOffset()
	if offset <= end {
		return nil
	}
	if offset-end > lossreport.MaxSkippedOffsets {
		return kerrors.New(kerrors.OffsetOutOfRange, "offset %d is too far beyond the log end %d", offset, end)
	}
	// A placeholder itself would tell a start that the log begins after it.
	empty := record.AppendEmpty(nil, record.NewPlaceholder(end, offset, leaderEpoch))
	_, err := l.AppendAsFollower(empty, leaderEpoch)
	return err
}
