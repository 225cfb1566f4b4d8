package groupservice

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func startWithMemory(t *testing.T, fs vfs.FS, epoch int32, memoryBytes int64) *node {
	id, one := types.UUID{9}, []int32{1}
	defer synctest.Wait() // until the shards are loaded
	return startNodeWith(t, fs, epoch, func(o *Options) { o.Memory = memory.NewBudget(memoryBytes) },
		&recordschema.TopicRecord{Name: "sized", TopicID: id},
		&recordschema.PartitionRecord{TopicID: id, Replicas: one, ISR: one, Leader: 2, Directories: make([]types.UUID, 1)})
}

// untilRefused returns how many tries succeed, and checks the code of the first that does not.
func untilRefused(t *testing.T, want kerrors.Code, try func(name string) kerrors.Code) int {
	t.Helper()
	for i := range 1000 {
		if code := try(fmt.Sprint("new", i)); code == want {
			return i
		} else if code != kerrors.None {
			t.Fatalf("try %d: %v, want %v", i, code, want)
		}
	}
	t.Fatal("nothing was refused")
	return 0
}

func TestAFloodOfGroupsLeavesRoomForThoseThatExist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		n := startWithMemory(t, fs, 0, 768<<10)
		expect := func(what string, got, want kerrors.Code) {
			t.Helper()
			if got != want {
				t.Errorf("%s: %v, want %v", what, got, want)
			}
		}
		commit := func(g string) kerrors.Code { return n.commit(g, "sized", 0, 7) }
		join := func(g, member string) kerrors.Code {
			req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
			req.Version, req.Group, req.MemberID, req.RebalanceTimeoutMillis = 1, g, member, 1000
			req.SubscribedTopicNames, req.Topics = []string{"sized"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
			return kerrors.Code(n.s.ConsumerHeartbeat(t.Context(), req, "c", "/h", nil).ErrorCode)
		}
		expect("the first member", join("old", "first"), kerrors.None)
		if groups := untilRefused(t, kerrors.PolicyViolation, commit); groups < 500 || groups > 800 {
			t.Errorf("%d groups of 700 bytes fit, but they should leave a third for those of a failed broker", groups)
		}
		expect("a member of a new group", join("other", "m"), kerrors.GroupMaxSizeReached)
		if untilRefused(t, kerrors.GroupMaxSizeReached, func(member string) kerrors.Code { return join("old", member) }) == 0 {
			t.Error("a group that exists got no new member")
		}
		expect("a member that joins again", join("old", "first"), kerrors.None)
		expect("a commit that replaces one", commit("new0"), kerrors.None)

		time.Sleep(2 * time.Minute) // the members' sessions end
		expect("a member after others have gone", join("old", "late"), kerrors.None)

		n.stop(true)
		if usage := n.s.opts.Memory.Usage(); usage.UsedBytes != 0 {
			t.Errorf("shards that are closed keep %+v", usage)
		}
		n = startWithMemory(t, fs, 1, 256<<10)
		defer n.stop(true)
		if got := n.fetch("new9", "sized", 0, false); got != 7 {
			t.Errorf("with less memory than the groups need, the offset is %d", got)
		}
		expect("a commit that replaces one", commit("new9"), kerrors.None)
		expect("a new group", commit("another"), kerrors.PolicyViolation)
		expect("a member of a stored group", join("new8", "m"), kerrors.None)
		for id, want := range map[string]bool{"new7": false, "another": true} {
			if h, err := n.s.Rebalances(t.Context(), id); err != nil || h.NoMemory != want {
				t.Errorf("%s is told %+v, %v", id, h, err)
			}
		}
	})
}

func TestClassicMembersThatNeverFinishJoiningCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWithMemory(t, vfs.NewMem(), 0, 16<<10)
		defer n.stop(true)
		untilRefused(t, kerrors.GroupMaxSizeReached, func(string) kerrors.Code {
			time.Sleep(2 * time.Second) // so that they are counted, and not only charged
			req := kmsg.NewPtrJoinGroupRequest()
			req.Version, req.Group, req.ProtocolType, req.SessionTimeoutMillis = 5, "g", "consumer", 1_800_000
			req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
			codes := make(chan int16, 1)
			n.s.JoinGroup(req, "c", "/h", func(r *kmsg.JoinGroupResponse) { codes <- r.ErrorCode })
			if code := kerrors.Code(<-codes); code != kerrors.MemberIDRequired {
				return code
			}
			return kerrors.None
		})
	})
}
