package replica

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/history/emit"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
)

type topicConfig = config.TopicConfig

// proposeBackoff is the wait before a proposal is repeated. The controller may be moving
// to another node.
const proposeBackoff = 50 * time.Millisecond

// isrCheckMs is how often leaders look for followers that lag or stall.
const isrCheckMs = 250

// OnDirOffline is called by the log manager when a data directory fails. The partitions
// in it answer KAFKA_STORAGE_ERROR from now on, and their waiting operations are
// answered. Other partitions continue. OnDirOffline takes no lock that an append holds,
// because appends may hang on the failed disk.
func (m *Manager) OnDirOffline(dir *logdir.Dir, err error) {
	n := 0
	for _, p := range m.table.Load().all() {
		if v := p.view.Load(); v.log == nil || v.log.Dir() != dir {
			continue
		}
		m.resign(p)
		n++
	}
	m.opts.Logger.Error("data directory is offline", "dir", dir.Path, "partitions", n, "err", err, "action", emit.DiskFailing)
	if m.opts.OnDirFailed != nil {
		m.opts.OnDirFailed(dir.ID, err)
	}
}

// resign ends the role of a replica whose data directory has failed, until the broker is
// restarted.
func (m *Manager) resign(p *Partition) {
	p.step(func(c *partition.Core, _ int64) partition.Effects { return c.Resign() })
	m.waker.wake(p) // the partition answers KAFKA_STORAGE_ERROR, whatever its role was
	m.mirrors.note([]*Partition{p})
	m.announce(p)
}

// propose sends an ISR proposal to the controller and gives the result to the core.
func (m *Manager) propose(p *Partition, a partition.AlterPartition, retry bool) {
	if m.opts.Controller == nil {
		return
	}
	if a.Transfer == partition.LacksCommitted && !retry {
		m.opts.Logger.Error("a follower has committed records that this leader lacks, so this disk may be an old copy; asking the controller to let "+
			"that follower lead", "partition", p.tp.TopicPartition().String(), "follower", a.ISR[1].ID)
	}
	send := func() {
		select {
		case <-m.stop:
			return
		default:
		}
		m.opts.Controller.AlterPartition(p.tp, a, func(res partition.AlterResult) {
			p.step(func(c *partition.Core, now int64) partition.Effects {
				return c.AlterPartitionResult(now, res)
			})
		})
	}
	if !retry {
		send()
		return
	}
	time.AfterFunc(proposeBackoff, send)
}

// shrinkISRs lets the leaders propose to remove the followers that have fallen behind. One
// that has no followers any more may still have to take back partition.State.Fsynced.
func (m *Manager) shrinkISRs() {
	m.paces.checking(m.opts.SteadyMs(), isrCheckMs)
	m.watchSilentPeers(m.opts.SteadyMs())
	m.ticking.each(func(p *Partition) (again bool) {
		p.stepQuietly(func(c *partition.Core, now int64) partition.Effects {
			c.AckedAloneBelow(p.acksOneEnd.Load())
			fx := c.Tick(now)
			again = !c.Idle(now)
			return fx
		})
		return again
	})
}
