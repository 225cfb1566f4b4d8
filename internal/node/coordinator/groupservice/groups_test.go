package groupservice

import (
	"bytes"
	"context"
	"fmt"
	goruntime "runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func topicRecords(name string, id types.UUID, from, to int32) []recordschema.MetadataRecord {
	var recs []recordschema.MetadataRecord
	if from == 0 {
		recs = append(recs, &recordschema.TopicRecord{Name: name, TopicID: id})
	}
	for p := from; p < to; p++ {
		recs = append(recs, &recordschema.PartitionRecord{
			PartitionID: p, TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: []types.UUID{types.UnassignedDir},
		})
	}
	return recs
}

func joinRequest(group, memberID string) *kmsg.JoinGroupRequest {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Version, req.Group, req.MemberID, req.ProtocolType = 3, group, memberID, "consumer"
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = 10_000, 30_000
	p := kmsg.NewJoinGroupRequestProtocol()
	p.Name, p.Metadata = "range", []byte{1}
	req.Protocols = append(req.Protocols, p)
	return req
}

// join sends a JoinGroup, and repeats it while the coordinator loads the group.
func (n *node) join(group, memberID string) *kmsg.JoinGroupResponse {
	n.t.Helper()
	for {
		ch := make(chan *kmsg.JoinGroupResponse, 1)
		n.s.JoinGroup(joinRequest(group, memberID), "c", "/h", func(r *kmsg.JoinGroupResponse) { ch <- r })
		select {
		case r := <-ch:
			if r.ErrorCode != int16(kerrors.CoordinatorLoadInProgress) {
				return r
			}
			time.Sleep(time.Millisecond)
		case <-time.After(time.Minute):
			n.t.Fatal("JoinGroup was not answered")
		}
	}
}

// TestParkedJoinIsAnswered: a timer of the runtime ends the initial rebalance. When the
// shard moves to another broker, members that wait get NOT_COORDINATOR.
func TestParkedJoinIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, vfs.NewMem(), 1)
		defer n.stop(true)
		first := n.join("g", "")
		if first.ErrorCode != 0 || first.Generation != 1 || first.LeaderID != first.MemberID {
			t.Fatalf("%+v", first)
		}
		answered := make(chan *kmsg.JoinGroupResponse, 1)
		n.s.JoinGroup(joinRequest("g", ""), "c", "/h", func(r *kmsg.JoinGroupResponse) { answered <- r })
		ctx := context.Background()
		beat := kmsg.NewPtrHeartbeatRequest()
		beat.Version, beat.Group, beat.MemberID, beat.Generation = 4, "g", first.MemberID, 1
		for n.s.Heartbeat(ctx, beat).ErrorCode != int16(kerrors.RebalanceInProgress) {
			time.Sleep(time.Millisecond)
		}
		tp, err := n.s.shardOf("g")
		if err != nil {
			t.Fatal(err)
		}
		n.s.OnResigned(tp)
		select {
		case r := <-answered:
			if r.ErrorCode != int16(kerrors.NotCoordinator) {
				t.Fatalf("answered %v", kerrors.Code(r.ErrorCode))
			}
		case <-time.After(time.Minute):
			t.Fatal("the parked member was forgotten")
		}
		if code := n.s.Heartbeat(ctx, beat).ErrorCode; code != int16(kerrors.NotCoordinator) {
			t.Fatalf("heartbeat after the resignation: %v", kerrors.Code(code))
		}
	})
}

// TestMemberIDTooLongForItsRecord: the id of a new member contains its instance id or
// client id, and must fit a record. Kafka has the same limit and the same answer. Other
// members of the shard are not affected.
func TestMemberIDTooLongForItsRecord(t *testing.T) {
	n := startNode(t, vfs.NewMem(), 1, topicRecords("t", types.UUID{1}, 0, 2)...)
	defer n.stop(true)
	member := n.beat("m", 0) // classic members can join its group
	if member.ErrorCode != 0 {
		t.Fatal(kerrors.Code(member.ErrorCode))
	}
	waiting := make(chan *kmsg.JoinGroupResponse, 1)
	n.s.JoinGroup(joinRequest(n.sameShard("g"), ""), "c", "/h", func(r *kmsg.JoinGroupResponse) { waiting <- r })
	sub := kmsg.NewConsumerMemberMetadata()
	sub.Version, sub.Topics = 1, []string{"t"}
	join := func(instance, client string) kerrors.Code {
		req := joinRequest("g", "")
		req.Protocols[0].Metadata = sub.AppendTo(nil)
		if instance != "" {
			req.Version, req.InstanceID = 9, &instance
		}
		ch := make(chan *kmsg.JoinGroupResponse, 1)
		n.s.JoinGroup(req, client, "/h", func(r *kmsg.JoinGroupResponse) { ch <- r })
		return kerrors.Code((<-ch).ErrorCode)
	}
	for length, want := range map[int]kerrors.Code{32_730: kerrors.None, 32_731: kerrors.UnknownServerError, 32_767: kerrors.UnknownServerError} {
		if code := join(strings.Repeat("i", length), "c"); code != want {
			t.Errorf("an instance id of %d bytes: %v, want %v", length, code, want)
		}
		if code := join("", strings.Repeat("c", length)); code != want {
			t.Errorf("a client id of %d bytes: %v, want %v", length, code, want)
		}
	}
	if r := n.beat("m", member.MemberEpoch); r.ErrorCode != 0 {
		t.Errorf("the first member: %v", kerrors.Code(r.ErrorCode))
	}
	select {
	case r := <-waiting:
		if r.ErrorCode != 0 {
			t.Errorf("a member of another group is sent away: %v", kerrors.Code(r.ErrorCode))
		}
	default:
	}
}

// TestGroupSettingsAreNeverOld: the metadata changes while a heartbeat waits for the
// cache of settings. The heartbeat must not put the old ones into it.
func TestGroupSettingsAreNeverOld(t *testing.T) {
	var n *node
	n = startNodeWith(t, vfs.NewMem(), 1, func(o *Options) {
		o.GroupConfig = func(im *image.Image, id string) consumer.GroupConfig {
			if n.s.configs.mu.TryLock() {
				n.s.configs.mu.Unlock()
				t.Error("a change may come between the look and the cache")
			}
			c := o.Group.Consumer.Of(id)
			c.HeartbeatMs = 1000 * im.Offset
			return c
		}
	})
	defer n.stop(true)
	n.s.configs.mu.Lock()
	joined := make(chan *kmsg.ConsumerGroupHeartbeatResponse, 1)
	go func() { joined <- n.beat("m", 0) }()
	stacks := make([]byte, 1<<20)
	for deadline := time.Now().Add(time.Minute); !bytes.Contains(stacks[:goruntime.Stack(stacks, true)], []byte("(*groupConfigs[...]).get(")); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Error("the heartbeat does not ask for settings")
			break
		}
	}
	// As if OnMetadata had run and got the lock first: a new image, and an empty cache.
	n.s.topics.Store(&topics{im: image.NewDelta(n.im).Apply(2, 1)})
	n.s.configs.mu.Unlock()
	<-joined
	if got := n.s.configs.get("g").HeartbeatMs; got != 2000 {
		t.Errorf("an interval of %d ms is cached, want 2000", got)
	}
	n.publish(3)
	if got := n.s.configs.get("g").HeartbeatMs; got != 3000 {
		t.Errorf("an interval of %d ms after the next change, want 3000", got)
	}
}

// TestClassicMembersOutliveALoad: Java's consumers fail for good when SyncGroup or
// Heartbeat returns COORDINATOR_LOAD_IN_PROGRESS, so they must not get it.
func TestClassicMembersOutliveALoad(t *testing.T) {
	n := startNode(t, vfs.NewMem(), 1)
	defer n.stop(true)
	n.slow.Lock()
	defer n.slow.Unlock()
	for p := range int32(partitions) { // a new leader epoch, so that the shards load again
		c := recordschema.NewPartitionChange()
		c.TopicID, c.PartitionID, c.Leader = offsetsID, p, 1
		n.publish(int64(2+p), c)
	}
	synced := make(chan kerrors.Code, 1)
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Version, sync.Group, sync.MemberID, sync.Generation = 5, "g", "m", 1
	n.s.SyncGroup(sync, func(r *kmsg.SyncGroupResponse) { synced <- kerrors.Code(r.ErrorCode) })
	if code := <-synced; code != kerrors.RebalanceInProgress {
		t.Errorf("SyncGroup: %v", code)
	}
	beat := kmsg.NewPtrHeartbeatRequest()
	beat.Version, beat.Group, beat.MemberID, beat.Generation = 4, "g", "m", 1
	if code := kerrors.Code(n.s.Heartbeat(context.Background(), beat).ErrorCode); code != kerrors.None {
		t.Errorf("Heartbeat: %v", code)
	}
}

// TestHeartbeatOfACrowdedCoordinator: a classic heartbeat succeeds while the group loads,
// because every session restarts after the load. A heartbeat that is refused because too
// many requests wait does not renew the session, so it must return an error.
func TestHeartbeatOfACrowdedCoordinator(t *testing.T) {
	n := startNode(t, vfs.NewMem(), 1)
	defer n.stop(true)
	n.beat("m", 0) // loaded
	tp, err := n.s.shardOf("g")
	if err != nil {
		t.Fatal(err)
	}
	busy, done := make(chan struct{}), make(chan struct{})
	idle := func(*group.Shard, int64) (int, error) { return 0, nil }
	go runtime.Read(n.s.runtime, tp, func(*group.Shard, int64) (int, error) {
		close(busy)
		<-done
		return 0, nil
	}, func(int, error) {})
	<-busy
	defer close(done)
	for full := false; !full; {
		runtime.Read(n.s.runtime, tp, idle, func(_ int, err error) {
			if err != nil {
				full = true
			}
		})
	}
	req := kmsg.NewPtrHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.Generation = 4, "g", "classic", 1
	if code := kerrors.Code(n.s.Heartbeat(context.Background(), req).ErrorCode); code != kerrors.CoordinatorNotAvailable {
		t.Errorf("Heartbeat is answered %v", code)
	}
	fetch := kmsg.NewOffsetFetchRequestGroup()
	fetch.Group = "g"
	if code := kerrors.Code(n.s.Fetch(context.Background(), &fetch, true).ErrorCode); code != kerrors.NotCoordinator {
		t.Errorf("OffsetFetch is answered %v, which older consumers take for final", code)
	}
}

// beat sends a ConsumerGroupHeartbeat to group g, and repeats it while the shard loads.
func (n *node) beat(member string, epoch int32) *kmsg.ConsumerGroupHeartbeatResponse {
	for {
		r := n.s.ConsumerHeartbeat(context.Background(), consumerRequest(member, epoch), "c", "/h", nil)
		if r.ErrorCode != int16(kerrors.CoordinatorLoadInProgress) {
			return r
		}
		time.Sleep(time.Millisecond)
	}
}

// TestRequestFramesAreNotKept: the caller reuses the frame of a JoinGroup or SyncGroup as
// soon as the service returns, which may be before the shard handles the request.
func TestRequestFramesAreNotKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, vfs.NewMem(), 1)
		defer n.stop(true)
		n.join("other", "") // waits until the coordinator has loaded
		joined, synced := make(chan *kmsg.JoinGroupResponse, 1), make(chan *kmsg.SyncGroupResponse, 1)
		join := joinRequest("g", "")
		frame := []byte("a subscription")
		join.Protocols[0].Metadata = frame
		n.s.JoinGroup(join, "c", "/h", func(r *kmsg.JoinGroupResponse) { joined <- r })
		clear(frame)
		member := <-joined
		if len(member.Members) != 1 || string(member.Members[0].ProtocolMetadata) != "a subscription" {
			t.Fatalf("the leader is told %+v", member)
		}
		sync := kmsg.NewPtrSyncGroupRequest()
		sync.Version, sync.Group, sync.MemberID, sync.Generation = 3, "g", member.MemberID, member.Generation
		frame = []byte("an assignment")
		sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: member.MemberID, MemberAssignment: frame}}
		n.s.SyncGroup(sync, func(r *kmsg.SyncGroupResponse) { synced <- r })
		clear(frame)
		if r := <-synced; string(r.MemberAssignment) != "an assignment" {
			t.Fatalf("the member is told %+v", r)
		}
	})
}

// TestNewPartitionsAreNotSkipped: when a topic gains partitions, offset 0 is committed
// for the groups that read it, before any member can get the new partitions.
func TestNewPartitionsAreNotSkipped(t *testing.T) {
	n := startNode(t, vfs.NewMem(), 1)
	defer n.stop(true)
	id := types.UUID{1}
	n.publish(2, topicRecords("t", id, 0, 2)...)
	if code := n.commit("g", "t", 0, 7); code != kerrors.None {
		t.Fatal(code)
	}
	n.publish(3, topicRecords("t", id, 2, 4)...)
	for deadline := time.Now().Add(time.Minute); n.fetch("g", "t", 3, true) != 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the start of the new partition is not committed")
		}
	}
	if at := n.fetch("g", "t", 0, true); at != 7 {
		t.Fatalf("the old partition is at %d", at)
	}
	if at := n.fetch("other", "t", 3, true); at != -1 {
		t.Fatalf("a group without commits is at %d", at)
	}
}

// TestGrownWhileNobodyLed: a topic gains partitions and the coordinator dies before it
// commits offset 0 for them. The next coordinator does it, before any member can get
// them.
func TestGrownWhileNobodyLed(t *testing.T) {
	fs, id := vfs.NewMem(), types.UUID{1}
	n := startNode(t, fs, 1, topicRecords("t", id, 0, 2)...)
	member := n.beat("m", 0)
	if code := n.commitAs("m", member.MemberEpoch, "g", "t", 1, 7); code != kerrors.None {
		t.Fatal(code)
	}
	n.stop(false)
	n = startNode(t, fs, 2, topicRecords("t", id, 0, 3)...)
	defer n.stop(true)
	if r := n.beat("m", member.MemberEpoch); r.ErrorCode != 0 {
		t.Fatal(kerrors.Code(r.ErrorCode))
	}
	for p, want := range []int64{-1, 7, 0} {
		if at := n.fetch("g", "t", int32(p), true); at != want {
			t.Errorf("partition %d is at %d, want %d", p, at, want)
		}
	}
}

// TestGrownWhileNobodyLedNorRead: the same for a group without members. Here the
// coordinator knows the new partitions by the time at which they were added, which the
// metadata keeps.
func TestGrownWhileNobodyLedNorRead(t *testing.T) {
	fs, id := vfs.NewMem(), types.UUID{1}
	n := startNode(t, fs, 1, topicRecords("t", id, 0, 2)...)
	for code := kerrors.Code(-1); code != kerrors.None; code = n.commit("g", "t", 1, 7) {
		time.Sleep(time.Millisecond)
	}
	n.stop(false)
	grown := topicRecords("t", id, 0, 3)
	grown[3].(*recordschema.PartitionRecord).GrownTimeMs = n.now.Add(1)
	n = startNode(t, fs, 2, grown...)
	defer n.stop(true)
	for p, want := range []int64{-1, 7, 0} {
		if at := n.fetch("g", "t", int32(p), true); at != want {
			t.Errorf("partition %d is at %d, want %d", p, at, want)
		}
	}
}

// consumerRequest returns the heartbeat of a member. With epoch 0 the member joins.
func consumerRequest(id string, epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.MemberEpoch, req.RebalanceTimeoutMillis = 1, "g", id, epoch, -1
	if epoch == 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 30_000, []string{"t"}
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	return req
}

// BenchmarkService measures heartbeats that change nothing, from eight connections, in a
// group of 1,000 members, through the service and the runtime.
func BenchmarkService(b *testing.B) {
	t := b
	n := startNode(t, vfs.NewMem(), 1)
	defer n.stop(true)
	n.publish(2, topicRecords("t", types.UUID{1}, 0, 1000)...)
	ctx := context.Background()
	const members = 1000
	epochs := make([]int32, members)
	beat := func(i int, epoch int32) *kmsg.ConsumerGroupHeartbeatResponse {
		return n.s.ConsumerHeartbeat(ctx, consumerRequest(fmt.Sprint("m", i), epoch), "c", "/h", nil)
	}
	for i := range members {
		for epochs[i] == 0 {
			epochs[i] = beat(i, 0).MemberEpoch
		}
	}
	var next atomic.Int64
	b.ResetTimer()
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for {
				i := next.Add(1)
				if i > int64(b.N) {
					return
				}
				m := int(i) % members
				if r := beat(m, epochs[m]); r.ErrorCode == 0 {
					epochs[m] = r.MemberEpoch
				}
			}
		})
	}
	wg.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "heartbeats/s")
}

func TestJoinMetadataIsBounded(t *testing.T) {
	n := startNode(t, vfs.NewMem(), 1, topicRecords("t", types.UUID{1}, 0, 2)...)
	defer n.stop(true)
	if code := n.commit("g", "t", 0, 1); code != kerrors.None { // waits for the load
		t.Fatal(code)
	}
	batchBytes := config.DefaultTopicConfig().MaxMessageBytes
	const nameBytes = 4
	for _, c := range []struct {
		protocols, eachBytes int
		want                 kerrors.Code
	}{
		{8, batchBytes, kerrors.MemberIDRequired},
		{8, batchBytes + 1, kerrors.UnknownServerError},
		{1, 8*batchBytes + 1, kerrors.UnknownServerError},
		{1000, nameBytes, kerrors.MemberIDRequired},
		{1001, nameBytes, kerrors.UnknownServerError},
	} {
		req := joinRequest("g", "")
		req.Version, req.Protocols = 9, nil
		for i := range c.protocols {
			req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: fmt.Sprintf("%0*d", nameBytes, i), Metadata: make([]byte, c.eachBytes-nameBytes)})
		}
		ch := make(chan *kmsg.JoinGroupResponse, 1)
		n.s.JoinGroup(req, "c", "/h", func(r *kmsg.JoinGroupResponse) { ch <- r })
		if got := kerrors.Code((<-ch).ErrorCode); got != c.want {
			t.Errorf("%d protocols of %d bytes: %v, want %v", c.protocols, c.eachBytes, got, c.want)
		}
	}
}
