package replica

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// Unserved returns the replicas that have no log, or lack records before their end, sorted. Those in a data directory
// that has failed are left out, because DescribeLogDirs tells of that.
func (m *Manager) Unserved() (all []strayreport.Unserved) {
	for _, p := range m.table.Load().all() {
		if u, ok := p.unserved(); ok {
			all = append(all, u)
		}
	}
	slices.SortFunc(all, func(a, b strayreport.Unserved) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all
}

// BucketFault returns why this broker has not found the bucket of its cluster, or false if it has, or needs none.
func (m *Manager) BucketFault() (strayreport.BucketFault, bool) {
	if m.opts.Remote == nil {
		return strayreport.BucketFault{}, false
	}
	return m.opts.Remote.BucketFault()
}

// PackFault returns why replication through the bucket has failed, if it has lately.
func (m *Manager) PackFault() (strayreport.PackFault, bool) { return m.opts.Transit.Fault() }

func (p *Partition) unserved() (strayreport.Unserved, bool) {
	v := p.view.Load()
	u := strayreport.Unserved{Topic: p.tp.Topic, Partition: p.tp.Partition, HasLog: v.log != nil}
	if cause := p.noLog.Load(); cause != nil && v.log == nil && !v.deleted {
		u.Cause = *cause
		return u, true
	}
	if v.check() != kerrors.None {
		return u, false
	}
	err := v.log.CheckWhole()
	if err == nil {
		return u, false
	}
	u.Cause = kerrors.MessageOf(err)
	return u, true
}
