package replica

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// TestDirectoryFailsWhileMetadataIsApplied lets the data directory of a coordinator's
// partition fail at each step of its creation, and at each step of a new leader epoch. The
// partition must be offline afterwards, and its coordinator must not think that it leads.
func TestDirectoryFailsWhileMetadataIsApplied(t *testing.T) {
	for _, change := range []string{"creation", "new epoch"} {
		for step, failed := 1, true; failed; step++ {
			t.Run(fmt.Sprint(change, "/", step), func(t *testing.T) { failed = failDuring(t, change, step) })
		}
	}
}

// failDuring makes the data directory fail when the manager asks for the time for the
// step-th time during the change. It returns false if the change has fewer steps.
func failDuring(t *testing.T, change string, step int) (failed bool) {
	events := &recorder{}
	r := newRig(t, vfs.NewMem())
	r.opts.Leadership = []LeadershipListener{events}
	left := 0
	var late func()
	r.opts.SteadyMs = func() int64 {
		if left--; left == 0 {
			dir, broken := r.set.Dirs[0], errors.New("injected")
			failed = true
			dir.Offline(broken)
			report := func() { r.m.OnDirOffline(dir, broken) }
			if p := r.m.table.Load().get(types.ConsumerOffsetsTopic, 0); p != nil && !p.mu.TryLock() {
				late = report // the partition is being changed right now, and the report has to wait
			} else {
				if p != nil {
					p.mu.Unlock()
				}
				report()
			}
		}
		return 1
	}
	r.start()
	defer r.stop(false)
	id := topicID(1)
	if change == "creation" {
		left = step
	}
	r.topic(types.ConsumerOffsetsTopic, id, 1, 0)
	if change == "new epoch" {
		left = step
		r.changeLeader(id, 0, self)
	}
	left = 0
	if late != nil {
		late()
	}
	if !failed {
		return false
	}
	res := r.m.ListOffsets(&ListOffsetsInput{ReplicaID: -1, Version: 7, Partitions: []ListOffsetsPartition{
		{TP: types.TopicPartition{Topic: types.ConsumerOffsetsTopic}, CurrentLeaderEpoch: -1, Timestamp: TimestampLatest},
	}})[0]
	if res.Code != kerrors.KafkaStorageError {
		t.Errorf("a partition in a failed data directory answers %v", res.Code)
	}
	if n := len(events.events); n > 0 && strings.HasPrefix(events.events[n-1], "elected") {
		t.Errorf("the coordinator was told last: %q", events.events)
	}
	return true
}

// TestDirectoryFailsBeforeANewRole lets a data directory fail while a change of role waits
// for an append. The change must not bring the partition back.
func TestDirectoryFailsBeforeANewRole(t *testing.T) {
	r, p := ledPartition(t)
	p.leadership.RLock() // an append
	applied := make(chan struct{})
	go func() {
		defer close(applied)
		c := recordschema.NewPartitionChange()
		c.TopicID, c.Leader = topicID(1), self
		r.apply(c)
	}()
	for p.leadership.TryRLock() { // fails as soon as the change of role waits for the lock
		p.leadership.RUnlock()
	}
	r.set.Dirs[0].Offline(errors.New("injected"))
	r.m.OnDirOffline(r.set.Dirs[0], errors.New("injected"))
	p.leadership.RUnlock()
	<-applied
	res := r.fetchAll(consumerFetch(0, fetchPart(p.tp, 3)))[0]
	if res.Code() != kerrors.KafkaStorageError {
		t.Errorf("a partition in a failed data directory answers %v", res.Code())
	}
}
