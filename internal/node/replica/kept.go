package replica

import (
	"errors"

	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// This file tells of followers that keep committed records which their leader lacks. The decisions are in
// partition/committed.go.

var errHistoriesDiffer = errors.New("this replica keeps committed records that its leader lacks, and the leader has others at their offsets; " +
	strayreport.KeptRemedy)

// keep reports what the core has decided about an answer. If the leader sends records, the error makes the fetcher pause.
func (p *Partition) keep(asked partition.FetchPosition, a *leaderAnswer) error {
	if kept, ok := p.keptRecords(); ok && !asked.KeepsCommitted {
		p.m.opts.Logger.Error("the leader lacks committed records, although its election was clean; its disk may be an old copy. "+
			"This replica keeps them, and becomes the leader unless other records have been committed since. If it does not: "+strayreport.KeptRemedy,
			"partition", p.tp.TopicPartition().String(), "leader", kept.Leader, "firstOffset", kept.From, "lastOffset", kept.End-1)
	}
	if len(a.records) > 0 {
		return errHistoriesDiffer
	}
	return nil
}

func (p *Partition) keptRecords() (strayreport.Kept, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	from, end, keeps := p.core.KeptRecords()
	return strayreport.Kept{Topic: p.tp.Topic, Partition: p.tp.Partition, Leader: p.view.Load().Leader, From: from, End: end}, keeps
}

// KeptOffsets returns how many committed offsets this broker's replica keeps although its leader lacks them.
func (m *Manager) KeptOffsets(tp types.TopicPartition) int64 {
	p := m.table.Load().get(tp.Topic, tp.Partition)
	if p == nil {
		return 0
	}
	kept, _ := p.keptRecords()
	return kept.End - kept.From
}

// Kept returns the followers that keep committed records which their leaders lack, at most strayreport.MaxKept.
func (m *Manager) Kept() (all []strayreport.Kept) {
	for _, p := range m.table.Load().all() {
		if kept, ok := p.keptRecords(); ok && len(all) < strayreport.MaxKept {
			all = append(all, kept)
		}
	}
	return all
}
