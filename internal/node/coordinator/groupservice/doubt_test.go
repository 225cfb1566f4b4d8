package groupservice

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/streams"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

// settledMember is the only member of a stable group.
type settledMember struct {
	// beat sends a heartbeat that changes nothing, and askAgain a request that gets the member's assignment once more.
	beat, askAgain func() kerrors.Code
}

func settleClassicMember(n *node) settledMember {
	joined := n.join("g", "")
	sync := func() kerrors.Code {
		req := kmsg.NewPtrSyncGroupRequest()
		req.Group, req.MemberID, req.Generation = "g", joined.MemberID, joined.Generation
		req.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: []byte("all")}}
		answered := make(chan *kmsg.SyncGroupResponse, 1)
		n.s.SyncGroup(req, func(r *kmsg.SyncGroupResponse) { answered <- r })
		return kerrors.Code((<-answered).ErrorCode)
	}
	sync()
	beat := func() kerrors.Code {
		req := kmsg.NewPtrHeartbeatRequest()
		req.Group, req.MemberID, req.Generation = "g", joined.MemberID, joined.Generation
		return kerrors.Code(n.s.Heartbeat(n.t.Context(), req).ErrorCode)
	}
	return settledMember{beat: beat, askAgain: sync}
}

func settleConsumer(n *node) settledMember {
	join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	join.Version, join.Group, join.MemberID, join.RebalanceTimeoutMillis = 1, "g", "m", 30_000
	join.SubscribedTopicNames, join.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	stay := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	stay.Version, stay.Group, stay.MemberID = 1, "g", "m"
	send := func(req *kmsg.ConsumerGroupHeartbeatRequest) kerrors.Code {
		resp := n.s.ConsumerHeartbeat(n.t.Context(), req, "c", "/h", func(string) bool { return true })
		stay.MemberEpoch = max(stay.MemberEpoch, resp.MemberEpoch)
		return kerrors.Code(resp.ErrorCode)
	}
	send(join)
	return settledMember{beat: func() kerrors.Code { return send(stay) }, askAgain: func() kerrors.Code { return send(join) }}
}

func settleStreamsThread(n *node) settledMember {
	m := &streamsapp.Member{Group: "g", ID: "m", Process: "p", Topology: streamsapp.Reading("t")}
	beat := func() kerrors.Code { return kerrors.CodeOf(n.streamsBeat(m)) }
	beat()
	return settledMember{beat: beat, askAgain: func() kerrors.Code {
		rejoined := streamsapp.Member{Group: m.Group, ID: m.ID, Process: m.Process, Topology: m.Topology}
		return kerrors.CodeOf(n.streamsBeat(&rejoined))
	}}
}

// A coordinator that may have a successor must not repeat an old assignment, because the successor may have given the
// partitions to another member.
func TestCoordinatorInDoubtGivesAnAssignmentOnlyIfItCanCommit(t *testing.T) {
	kinds := map[string]func(*node) settledMember{"classic": settleClassicMember, "consumer": settleConsumer, "streams": settleStreamsThread}
	for name, settle := range kinds {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var doubt atomic.Bool
				n := startNodeWith(t, vfs.NewMem(), 1, func(o *Options) {
					o.InDoubt = func(types.TopicPartition) bool { return doubt.Load() }
					o.Group.Streams.Of = func(string) streams.GroupConfig { return streams.GroupConfig{SessionMs: 3_600_000} }
				}, topicRecords("t", types.UUID{1}, 0, 2)...)
				defer n.stop(true)
				n.fetch("g", "t", 0, false) // waits for the load
				m := settle(n)
				want := func(what string, got, code kerrors.Code) {
					t.Helper()
					if got != code {
						t.Errorf("%s gets %v, want %v", what, got, code)
					}
				}
				time.Sleep(2 * time.Second)
				want("the first heartbeat", m.beat(), kerrors.None)
				doubt.Store(true)
				want("a request for the assignment, while records can be committed,", m.askAgain(), kerrors.None)
				n.full.Store(1000)
				want("a request for the assignment", m.askAgain(), kerrors.CoordinatorNotAvailable)
				want("a heartbeat", m.beat(), kerrors.None)
				doubt.Store(false)
				want("a request for the assignment, without a doubt,", m.askAgain(), kerrors.None)
			})
		})
	}
}
