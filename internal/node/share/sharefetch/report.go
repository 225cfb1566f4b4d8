package sharefetch

import (
	"cmp"
	"context"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/sharestate"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Report describes a group's queue in a partition that this broker leads. It delivers and finishes nothing.
// If no worker uses the queue, it waits for the stored state.
func (m *Manager) Report(ctx context.Context, group string, tp types.TopicIDPartition) (*sharereport.Report, error) {
	led, code := m.opts.Replicas.Lead(tp)
	if code != kerrors.None {
		return nil, code
	}
	key, s := types.QueueKey{Group: group, TopicID: tp.TopicID, Partition: tp.Partition}, m.settingsOf(m.opts.Image(), group)
	logStart, end, err := led.Bounds(s.readCommitted)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	q := m.queues[key]
	m.mu.Unlock()
	if q != nil && q.led == led {
		if report := q.report(logStart, end); report != nil {
			return report, nil
		}
	}
	notBegun := &sharereport.Report{Start: -1, Delivered: -1, End: end, DeliveryLimit: s.queue.DeliveryLimit}
	if _, ok := s.im.Topics.ByName(types.ShareGroupStateTopic); !ok { // a read would create it
		return notBegun, nil
	}
	stored, err := m.opts.Store.Read(ctx, key, led.Epoch)
	if kerrors.CodeOf(err) == kerrors.InvalidRequest || err == nil && stored.StartOffset == sharestate.NotBegun {
		return notBegun, nil
	}
	if err != nil {
		return nil, err
	}
	now := m.now()
	core, err := load(led, s, tp.Topic, stored)
	if err != nil {
		return nil, err
	}
	core.LogStartMoved(now, logStart) // as the next fetch will
	if _, changed := core.NextWrite(); changed {
		core.Written()
	}
	report := core.Report(now, end)
	if stored.Notes == nil && report.Notes.Expired == 0 {
		report.Notes = nil
	}
	return report, nil
}

// report returns nil if the queue is not loaded, or if nobody uses it, so that it may be from before a reset.
func (q *queue) report(logStart, end int64) (report *sharereport.Report) {
	q.update(func(now sharepartition.Now) {
		stuck := cmp.Or(q.storing.write, q.storing.letter)
		if q.core == nil || q.users == 0 && stuck.err == nil {
			return
		}
		q.core.LogStartMoved(now, logStart)
		report = q.core.Report(now, end)
		report.Loaded, report.IdleMs = true, now.TickMs-q.storing.progressMs
		if stuck.err != nil {
			report.Trouble, report.TroubleMs = stuck.err.Error(), now.TickMs-stuck.sinceMs
		}
	})
	return report
}
