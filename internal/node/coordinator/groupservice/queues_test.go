package groupservice

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/sharestate"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// slowStates is a share coordinator. meanwhile runs once, before it answers the next summary.
type slowStates struct {
	meanwhile atomic.Pointer[func()]
	deletions atomic.Int64
}

func (*slowStates) Initialize(context.Context, types.QueueKey, int32, int64) error { return nil }

func (s *slowStates) Delete(context.Context, types.QueueKey, int32) error {
	s.deletions.Add(1)
	return nil
}

func (s *slowStates) Summary(context.Context, types.QueueKey) (sharestate.State, error) {
	if meanwhile := s.meanwhile.Swap(nil); meanwhile != nil {
		(*meanwhile)()
	}
	return sharestate.State{}, nil
}

func TestACoordinatorThatWasReplacedMeanwhileConfirmsNoResetAndDeletesNoState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		states := &slowStates{}
		jobs := []recordschema.QueueTopic{{TopicID: types.UUID{1}, Name: "jobs", Partitions: []int32{0}}}
		n := startNodeWith(t, vfs.NewMem(), 0, func(o *Options) { o.QueueStates = func() QueueStates { return states } },
			&recordschema.TopicRecord{Name: "jobs", TopicID: jobs[0].TopicID},
			&recordschema.PartitionRecord{
				TopicID: jobs[0].TopicID, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: []types.UUID{types.UnassignedDir},
			})
		defer n.stop(true)
		synctest.Wait()
		shard, err := n.s.shardOf("g")
		if err != nil {
			t.Fatal(err)
		}
		awayAndBack := func() {
			n.s.OnResigned(shard)
			n.s.OnElected(shard, 0)
			synctest.Wait()
		}
		reset := func() kerrors.Code { return kerrors.CodeOf(n.s.ResetQueues(t.Context(), "g", jobs, nil)) }

		states.meanwhile.Store(&awayAndBack)
		if code := reset(); code != kerrors.NotCoordinator {
			t.Errorf("the interrupted reset gets %s", code.Name())
		}
		if code := reset(); code != kerrors.None {
			t.Errorf("its repetition gets %s", code.Name())
		}

		states.meanwhile.Store(&awayAndBack)
		if _, err := n.s.DeleteQueues(t.Context(), "g", nil); kerrors.CodeOf(err) != kerrors.NotCoordinator || states.deletions.Load() > 0 {
			t.Errorf("the interrupted deletion removes %d states, and gets %v", states.deletions.Load(), err)
		}
		if _, err := n.s.DeleteQueues(t.Context(), "g", nil); err != nil || states.deletions.Load() != 1 {
			t.Errorf("its repetition removes %d states, and gets %v", states.deletions.Load(), err)
		}
	})
}
