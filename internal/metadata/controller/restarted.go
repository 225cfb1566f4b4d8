package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/apis"
	"github.com/tidemark-io/tidemark/internal/recordschema"
)

// KIP-966 distrusts every broker that did not stop cleanly, because its page cache may be
// gone. After a power cut of all nodes only the last leader may lead, and if that machine
// stays dead, the partition waits for an operator.
//
// With strict durability that is needless: a member of ISR or ELR has every committed
// record on its disk. So when such a replica comes back from a crash, the controller
// keeps it in a third list, Restarted. Like the ELR, the list exists only while the ISR
// is below min.insync.replicas, because only then does the high watermark stand still.
// Its members are elected after those of ISR and ELR, since some disks lie about fsync.
//
// The controller does not go by the topic's setting: records from before a change to
// strict may be on no disk yet. It goes by Partition.Fsynced, which the leader reports.

// intactDirs returns the directories in which a registering broker still has all that it
// had fsynced. A disk that was replaced has a new id, which no partition names.
func intactDirs(req *kmsg.BrokerRegistrationRequest) [][16]byte {
	if !apis.FlagLogsIntact.In(&req.UnknownTags) {
		return nil
	}
	return req.LogDirs
}

// populateRestarted computes Restarted, in the order of the replicas.
func (b *change) populateRestarted() {
	if !b.elr || !b.fsynced || !b.belowMinISR() {
		return
	}
	for _, id := range b.replicas {
		complete := slices.Contains(b.part.Restarted, id)
		if slices.Contains(b.uncleanShutdown, id) {
			wasComplete := complete || b.part.InISR(id) || slices.Contains(b.part.ELR, id)
			complete = wasComplete && slices.Contains(b.intactDirs, [16]byte(b.directory(id)))
		}
		if complete && !slices.Contains(b.isr, id) {
			b.targetRestarted = append(b.targetRestarted, id)
		}
	}
}

func (b *change) recordRestarted(rec *recordschema.PartitionChangeRecord) {
	if !slices.Equal(b.targetRestarted, b.part.Restarted) {
		rec.Restarted = nonNil(b.targetRestarted)
	}
	switch {
	case b.fsynced && !b.part.Fsynced:
		rec.Fsynced = recordschema.FsyncedSet
	case !b.fsynced && b.part.Fsynced:
		rec.Fsynced = recordschema.FsyncedCleared
	}
}
