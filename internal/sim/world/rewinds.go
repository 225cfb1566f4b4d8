package world

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// maxParked is how many groups parkGroups leaves behind.
const maxParked = 40

// noteRewind follows replication.md: an unclean election rewinds groups, unless it is that of an only replica whose
// records were all fsynced and are all there.
func (w *world) noteRewind(p *partition, before *image.Partition) {
	if before == nil || p.state.LeaderEpoch == before.LeaderEpoch {
		return
	}
	isSolo := len(p.state.Replicas) == 1
	isUnclean := p.state.CleanSince != before.CleanSince || isSolo && !w.metadata.Features.ELREnabled()
	isHarmed := p.isHarmed(func(*harm) bool { return true })
	p.maySetGroupsBack = p.maySetGroupsBack || isUnclean && (!isSolo || !p.topic.isStrict || isHarmed)
	w.mayReportLoss = w.mayReportLoss || p.maySetGroupsBack
}

func isElectedUncleanly(p *image.Partition) bool {
	return len(p.Replicas) > 1 && p.LeaderRecoveryState == recordschema.Recovering
}

// parked is a group whose last commit was the high watermark, in a leader epoch or before it.
type parked struct {
	group  string
	offset int64
	epoch  int32
}

// parkGroups leaves groups behind that never send another request, so only their coordinator can rewind them.
// Within a leader epoch, two groups commit in turn. So one of them is parked near the end that an election may lose.
func parkGroups(ps *probes) {
	c := ps.newCounter("parker")
	p := c.topics[0].partitions[0]
	var all []parked
	ended := make(chan struct{})
	defer close(ended)
	c.checkInTheEnd(promise.NoNewRecordIsSkipped, func(context.Context) error {
		<-ended // a caller sends one request at a time
		for _, g := range all {
			offset, err := c.fetchOffset(g.group, c.topics[0], false)
			if err == nil && !c.isExcused() {
				err = g.check(p, offset)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	for i := 0; !c.isOver && len(all) < maxParked; i++ {
		c.pause(300 * time.Millisecond)
		c.group = fmt.Sprint("parked-", i)
		if older := len(all) - 2; older >= 0 && p.state != nil && all[older].epoch == p.state.LeaderEpoch {
			c.group = all[older].group
			all = slices.Delete(all, older, older+1) // its offset is unknown unless this commit is confirmed
		}
		if offset := p.committed; p.state != nil && c.commit(offset) {
			c.lookAtMetadata()
			c.lookAt(p)
			all = append(all, parked{c.group, offset, p.state.LeaderEpoch})
		}
	}
}

func (g parked) check(p *partition, offset int64) error {
	if offset != g.offset && !p.maySetGroupsBack {
		return fmt.Errorf("group %s has committed %d in %v, which has lost nothing, and now has %d", g.group, g.offset, p, offset)
	}
	// A later unclean election may have brought the old records back.
	i := slices.IndexFunc(p.lost, func(l loss) bool { return l.epoch > g.epoch && l.epoch == p.state.CleanSince })
	if i >= 0 && !p.mayHaveLost && offset > max(p.lost[i].reusedFrom, p.highestStart) {
		return fmt.Errorf("group %s resumes %v at %d, and skips the new records from %d on", g.group, p, offset, p.lost[i].reusedFrom)
	}
	return nil
}
