package partition

import (
	"slices"
	"testing"
)

// trio is the replicas 0, 1 and 2 of a partition.
type trio struct {
	t           *testing.T
	state       State
	cores       [3]*Core
	logs, aside [3]epochLog
}

// newTrio returns replicas that take all their records for committed.
func newTrio(t *testing.T, logs [3]epochLog) *trio {
	r := &trio{t: t, logs: logs, state: State{Replicas: []int32{0, 1, 2}, LeaderEpoch: 5, CleanIsComplete: true}}
	for id, log := range logs {
		cfg := Config{NodeID: int32(id), MinISR: 2, LagTimeMaxMs: testLagMs, Brokers: func(int32) Broker { return Broker{Known: true} }}
		r.cores[id] = New(cfg, int64(len(log)))
	}
	return r
}

// elect lets the others fetch from a new leader for a while, and returns what it proposes.
func (r *trio) elect(leader int32) (proposals []AlterPartition) {
	r.state.Leader = leader
	r.state.ISR = []int32{leader}
	r.state.LeaderEpoch++
	r.state.PartitionEpoch++
	r.cores[leader].BecomeLeader(1, r.state, r.logs[leader].ends())
	followers := []int32{(leader + 1) % 3, (leader + 2) % 3}
	for _, id := range followers {
		r.cores[id].BecomeFollower(r.state, r.logs[id].ends())
	}
	for _, id := range slices.Repeat(followers, 5) {
		if fx := r.fetch(id); fx.Alter != nil {
			proposals = append(proposals, *fx.Alter)
		}
	}
	return proposals
}

func (r *trio) fetch(id int32) (fx Effects) {
	leader, theirs := r.cores[r.state.Leader], r.logs[r.state.Leader]
	follower, own := r.cores[id], r.logs[id]
	at, _ := follower.NextFetch(own)
	diverging, code := Divergence(append(slices.Clone(theirs), r.state.LeaderEpoch), 0, at.Offset, at.LastEpoch)
	if diverging == nil {
		fx, _ = leader.ReplicaFetched(1, ReplicaFetch{
			ReplicaID: id, FetchOffset: at.Offset, Durable: at.Durable, LeaderEnd: int64(len(theirs)), KeepsCommitted: at.KeepsCommitted,
		})
	}
	switch step := follower.Fetched(at, FetchAnswer{Code: code, Diverging: diverging}, own); step.Action {
	case Truncate:
		if step.SetAside {
			r.aside[id] = slices.Concat(own[step.Offset:], r.aside[id])
		}
		r.logs[id] = own[:step.Offset]
		follower.Truncated(r.logs[id].ends())
	case AppendRecords:
		r.logs[id] = slices.Concat(own, theirs[at.Offset:])
		follower.FollowerAppended(r.logs[id].ends(), leader.HighWatermark())
	case Keep:
	default:
		r.t.Fatalf("replica %d does %+v", id, step)
	}
	return fx
}

func (r *trio) want(logs, aside [3]epochLog) {
	r.t.Helper()
	for id := range logs {
		if !slices.Equal(r.logs[id], logs[id]) || !slices.Equal(r.aside[id], aside[id]) {
			r.t.Errorf("replica %d has %v and %v aside, want %v and %v", id, r.logs[id], r.aside[id], logs[id], aside[id])
		}
	}
}

func TestAllFollowersSetTheirOwnRecordsAsideAfterAnUncleanElection(t *testing.T) {
	elected := epochLog{0, 0, 3}
	r := newTrio(t, [3]epochLog{elected, {0, 0, 0, 1}, {0, 0, 2, 4}})
	r.state.CleanSince = r.state.LeaderEpoch + 1
	r.elect(0)
	r.want([3]epochLog{elected, elected, elected}, [3]epochLog{nil, {0, 1}, {2, 4}})
}

// The follower that asks first lacks records too, so the lead moves twice.
func TestAllFollowersKeepCommittedRecordsUntilTheLongestLogLeads(t *testing.T) {
	whole := epochLog{0, 0, 0, 1, 1, 1}
	r := newTrio(t, [3]epochLog{whole[:2], whole[:4], whole})
	for leader := range int32(2) {
		proposals := r.elect(leader)
		if len(proposals) != 1 || proposals[0].Transfer != LacksCommitted || proposals[0].ISR[1].ID != leader+1 {
			t.Fatalf("leader %d proposes %+v", leader, proposals)
		}
		for id, c := range r.cores {
			if _, _, keeps := c.KeptRecords(); keeps != (int32(id) > leader) {
				t.Errorf("under leader %d, replica %d keeps records: %t", leader, id, keeps)
			}
		}
	}
	r.elect(2)
	r.want([3]epochLog{whole, whole, whole}, [3]epochLog{})
}

func TestEnoughFollowersStayInSyncWhenAllStall(t *testing.T) {
	l := newLeaders(1)
	l.run(testTickMs, always)
	c := l.cores[0]
	c.LocalAppended(l.nowMs, c.logEnd+1)
	c.LocalDurable(l.nowMs, c.logEnd)
	for range testLagMs / 2 / testTickMs {
		l.nowMs += testTickMs
		l.paces.Checking(l.nowMs, testTickMs)
		l.settle(c, c.Tick(l.nowMs))
	}
	if len(c.committed) < 2 || c.HighWatermark() == c.logEnd {
		t.Errorf("the ISR is %v, and the high watermark %d", c.committed, c.HighWatermark())
	}
	l.run(2*testTickMs, always)
	if len(c.committed) != 3 || c.HighWatermark() != c.logEnd {
		t.Errorf("afterwards the ISR is %v, and the high watermark %d", c.committed, c.HighWatermark())
	}
}
