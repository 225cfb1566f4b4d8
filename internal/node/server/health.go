package server

import (
	"context"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
	"github.com/tidemark-io/tidemark/internal/node/metadata/lifecycle"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/diskwatch"
)

// watchLoad lets the health of each data directory include what its scheduler sees.
func (b *brokerRole) watchLoad() {
	for _, dir := range b.dataDirs() {
		if disk := b.fs.Disk(dir.Path); disk != nil {
			disk.WatchLoad(func() (waited, throttling, work time.Duration) { return b.logs.TakeLoad(dir) })
		}
	}
}

// reportHealth refreshes the report that goes with this broker's fetches and heartbeats.
func (b *brokerRole) reportHealth(context.Context) {
	report := replicahealth.Report{Unreachable: b.replicas.Unreachable(), Isolated: b.replicas.Isolated()}
	for _, disk := range b.fs.Disks() {
		state := disk.Health()
		if state == (replicahealth.Disk{}) {
			continue
		}
		for _, dir := range b.dataDirs() {
			if b.fs.Disk(dir.Path) == disk {
				state.Dir = dir.ID
			}
		}
		state.Contained = state.StuckMs > 0 && b.worksWithout(disk)
		report.Disks = append(report.Disks, state)
	}
	select {
	case <-b.replicas.Replicated():
		b.publishHealth(report, b.node.Starved())
	default: // nobody could take over, so fencing would only stop the reads too
		b.publishHealth(report, false)
	}
}

// worksWithout reports whether the broker's other data directories keep working while a disk is stuck. They do as long as
// metadata reaches the replicas, which never happens without the metadata directory.
func (b *brokerRole) worksWithout(disk *diskwatch.Disk) bool {
	isLate := b.loader.Delay() >= replicahealth.HangMs*time.Millisecond
	return len(b.dataDirs()) > 1 && disk != b.fs.Disk(b.metadataDir().Path) && !isLate
}

// publishHealth also asks for fencing while a disk hangs, or metadata cannot be written. Heartbeats would go on, so the
// broker would keep partitions for which it can acknowledge nothing, or be elected and never learn it.
func (b *brokerRole) publishHealth(report replicahealth.Report, starved bool) {
	report.Known, report.LimitMs = true, replicahealth.LimitFor(b.cfg.Replica.StallTimeMaxMs)
	b.health.Store(&report)
	b.lifecycle.SetHealth(lifecycle.Health{Starved: starved, Report: report})
}
