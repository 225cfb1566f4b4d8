package cluster

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
)

// BlockedPartition looks writable in the metadata, but a replica in its ISR cannot append, and acks=all waits for it.
type BlockedPartition struct {
	TopicPartition
	// By are the brokers of those replicas.
	By []int32
	// LeaderGone is set if the leader is down or unreachable and cannot be replaced. Reads fail too.
	LeaderGone bool
}

// QuorumLost reports whether no controller is active, so that no leader and no ISR can change.
func (s *Status) QuorumLost() bool {
	return s.NoQuorum != nil || s.Quorum != nil && s.Quorum.Leader < 0
}

// Blocked returns the partitions whose writes are known to be blocked. It leaves out those that are offline or under
// min ISR, unless their leader is gone.
func (s *Status) Blocked() (blocked []BlockedPartition) {
	var gone []int32
	if s.QuorumLost() {
		gone = append(s.BrokersIn(BrokerDown), s.BrokersIn(BrokerUnreachable)...)
	}
	failed := s.failedDisks()
	if len(gone)+len(failed) == 0 {
		return nil
	}
	refusing := map[TopicPartition]bool{}
	for _, p := range s.Replication.Degraded {
		refusing[p.Place()] = p.State == UnderMinISR
	}
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			b := BlockedPartition{TopicPartition: TopicPartition{t.Name, p.ID}, LeaderGone: slices.Contains(gone, p.Leader)}
			for _, id := range p.ISR {
				if disk := failed[id]; slices.Contains(gone, id) || disk != nil && disk.stops(b.TopicPartition, t.Internal) {
					b.By = append(b.By, id)
				}
			}
			if p.Leader >= 0 && len(b.By) > 0 && (b.LeaderGone || !refusing[b.TopicPartition]) {
				blocked = append(blocked, b)
			}
		}
	}
	return blocked
}

// failedDisk is a broker's report of a full or hung disk, which does not name the directory.
type failedDisk struct {
	full bool
	dirs []Dir // all of the broker's that were read
}

func (s *Status) failedDisks() map[int32]*failedDisk {
	failed := map[int32]*failedDisk{}
	for _, u := range s.Unhealthy {
		if u.HasFailedDisk() {
			failed[u.Broker] = &failedDisk{full: u.Kind == replicahealth.FullDisk}
		}
	}
	for _, d := range s.Dirs {
		if disk := failed[d.Broker]; disk != nil {
			disk.dirs = append(disk.dirs, d)
		}
	}
	return failed
}

// stops reports whether the disk is known to hold a partition, and to take no more of its records.
func (f *failedDisk) stops(at TopicPartition, internal bool) bool {
	if f.full && internal { // they append to the reserve
		return false
	}
	return len(f.dirs) == 1 || f.full && slices.ContainsFunc(f.dirs, func(d Dir) bool {
		_, holds := d.Sizes[at]
		return holds && d.IsFull()
	})
}

// IsFull reports whether less than 2% of the volume is free.
func (d Dir) IsFull() bool { return d.Total > 0 && d.Usable >= 0 && d.Usable < d.Total/50 }
