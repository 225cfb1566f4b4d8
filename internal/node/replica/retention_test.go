package replica

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// The record is from 1970, so retention is overdue.
func TestOnlyAConfirmedLeaderAppliesRetention(t *testing.T) {
	for _, durability := range []config.Durability{config.Strict, config.Replicated, config.Relaxed} {
		for name, tc := range map[string]struct {
			then      func(*leasedRig)
			wantStart int64
		}{
			"the leader":                      {func(*leasedRig) {}, 1},
			"one that may have been replaced": {func(r *leasedRig) { r.setLease(brokerlease.Expired) }, 0},
			"a replica without a leader":      {func(r *leasedRig) { r.changeLeader(topicID(1), 0, partition.NoLeader) }, 0},
			"a log without a role":            {func(r *leasedRig) { r.stop(true); r.start() }, 0},
		} {
			r := newLeasedRig(t, durability)
			answer := r.begin()
			r.follow(0)
			if err := <-answer; err != nil {
				t.Fatal(err)
			}
			eventually(t, "the commit", func() bool { return r.follow(1) == 1 && len(r.readAll(first)) == 1 })
			tc.then(r)
			l, _ := r.logs.Get(first.TopicPartition())
			r.logs.StartRetention()
			r.logs.DeleteOldSegments()
			if l.HighWatermark() != 1 || l.LogStartOffset() != tc.wantStart {
				t.Errorf("%s, %v: the log starts at %d, want %d; its high watermark is %d", name, durability, l.LogStartOffset(), tc.wantStart, l.HighWatermark())
			}
		}
	}
}

func TestFollowerCompactsByItsOwnDefaultOnlyIfItsLeaderDoes(t *testing.T) {
	l := newFakeLeader(t, vfs.NewMem())
	l.addPartition(0, 2)
	own, _ := l.logs.Get(first.TopicPartition())
	f := l.next()
	for _, compacts := range []bool{false, true, false} {
		answer := l.records(0)
		answer.RecordBatches = nil
		if compacts {
			answer.UnknownTags.Set(10_012, nil)
		}
		f.answer(answer)
		f = l.next()
		if got := l.m.MayCompact(own); got != compacts {
			t.Errorf("its leader compacts: %t, and the follower: %t", compacts, got)
		}
	}
	l.apply(&recordschema.ConfigRecord{ResourceType: 2, ResourceName: "t", Name: "cleanup.policy", Value: new("compact")})
	if !l.m.MayCompact(own) {
		t.Error("the follower does not go by the topic's own setting")
	}
}

func TestLeaderTellsItsFollowersWhetherItCompacts(t *testing.T) {
	for _, compacts := range []bool{false, true} {
		r := newLeaderRig(t, func(rig *rig) {
			cfg := rig.cfg["t"]
			cfg.CleanupCompact = compacts
			rig.cfg["t"] = cfg
		})
		r.apply(sharedPartition(0, self, true, false))
		if got := r.fetchAll(followerFetch(0, fetchPart(first, 0)))[0]; got.ErrorCode != 0 || got.LeaderCompacts != compacts {
			t.Errorf("the leader compacts: %t, and answers %+v", compacts, got.FetchPartition)
		}
	}
}
