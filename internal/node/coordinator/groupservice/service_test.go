package groupservice

import (
	"context"
	"crypto/rand"
	"fmt"
	goruntime "runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const partitions = 5

// node is the part of a broker that stores offsets: logs, replicas and the coordinator.
type node struct {
	t    testing.TB
	set  *logdir.Set
	logs *log.Manager
	m    *replica.Manager
	s    *Service
	now  atomic.Int64
	im   *image.Image
	full atomic.Int32 // how many of the next appends are refused
	slow sync.RWMutex // a test holds it while the disk does not answer
}

// refusing is a runtime.Log that refuses appends or hangs when the test asks for it.
type refusing struct {
	runtime.Log
	n *node
}

func (r *refusing) Tail(tp types.TopicPartition) (replica.Tail, error) {
	r.n.slow.RLock()
	defer r.n.slow.RUnlock()
	return r.Log.Tail(tp)
}

func (r *refusing) AppendCoordinator(in replica.CoordinatorAppend) (int64, int64, error) {
	if r.n.full.Load() > 0 {
		r.n.full.Add(-1)
		return -1, -1, kerrors.NotEnoughReplicas
	}
	return r.Log.AppendCoordinator(in)
}

var offsetsID = types.UUID{0: 0x42, 15: 7}

// startNode starts a node that leads all of __consumer_offsets. more is applied to the
// cluster metadata first.
func startNode(t testing.TB, fs vfs.FS, epoch int32, more ...recordschema.MetadataRecord) *node {
	t.Helper()
	return startNodeWith(t, fs, epoch, func(*Options) {}, more...)
}

func startNodeWith(t testing.TB, fs vfs.FS, epoch int32, change func(*Options), more ...recordschema.MetadataRecord) *node {
	t.Helper()
	n := &node{t: t, im: image.Empty()}
	n.now.Store(1_000_000)
	// The cluster's default durability must not apply to internal topics.
	relaxed := config.DefaultTopicConfig()
	relaxed.Durability = config.Relaxed
	n.m = replica.New(replica.Options{NodeID: 1, Config: config.Defaults().Replica, TopicConfig: func(*image.Image, string) config.TopicConfig { return relaxed }})
	var err error
	n.set, err = logdir.OpenAll(logdir.Options{FS: fs, Paths: []string{"/d"}, NodeID: 1, ClusterID: "c", Format: true, Random: rand.Reader, Now: time.Unix(0, 0)})
	if err != nil {
		t.Fatal(err)
	}
	n.logs, err = log.OpenManager(log.ManagerOptions{FS: fs, Dirs: n.set.Dirs, OnDurable: n.m.OnDurable, OnDirOffline: n.m.OnDirOffline, Config: config.Defaults().Log, Defaults: config.DefaultTopicConfig()})
	if err != nil {
		t.Fatal(err)
	}
	cfg := group.NewConfig(config.Defaults())
	o := Options{Log: &refusing{Log: n.m, n: n}, Group: cfg, Partitions: func() int { return partitions }, NowMs: n.now.Load}
	change(&o)
	n.s = New(o)
	n.m.SetLeadership(n.s)
	n.m.Start(n.logs)
	recs := []recordschema.MetadataRecord{&recordschema.TopicRecord{Name: types.ConsumerOffsetsTopic, TopicID: offsetsID}}
	for p := range int32(partitions) {
		recs = append(recs, &recordschema.PartitionRecord{
			PartitionID: p, TopicID: offsetsID, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, LeaderEpoch: epoch, PartitionEpoch: epoch,
			Directories: []types.UUID{types.UnassignedDir},
		})
	}
	n.publish(1, append(recs, more...)...)
	return n
}

// publish applies metadata records to the coordinator and the replicas.
func (n *node) publish(offset int64, recs ...recordschema.MetadataRecord) {
	n.t.Helper()
	d := image.NewDelta(n.im)
	for _, r := range recs {
		if err := d.Replay(r, offset); err != nil {
			n.t.Fatal(err)
		}
	}
	n.im = d.Apply(offset, 1)
	n.s.OnMetadata(d, n.im)
	n.m.ApplyDelta(d, n.im)
}

func (n *node) stop(clean bool) {
	n.s.Close()
	n.m.Close()
	if _, err := n.logs.Close(clean); err != nil {
		n.t.Log(err)
	}
	for _, d := range n.set.Dirs {
		_ = d.Close()
	}
}

func (n *node) commit(g, topic string, p int32, offset int64) kerrors.Code {
	n.t.Helper()
	return n.commitAs("", -1, g, topic, p, offset)
}

func (n *node) commitAs(member string, epoch int32, g, topic string, p int32, offset int64) kerrors.Code {
	n.t.Helper()
	req := commitRequest(g, topic, p, p+1)
	req.MemberID, req.Generation, req.Topics[0].Partitions[0].Offset = member, epoch, offset
	return n.commitAll(req)
}

// commitRequest commits offset 1 of some partitions of a topic.
func commitRequest(g, topic string, from, to int32) *kmsg.OffsetCommitRequest {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group, req.Generation = 9, g, -1
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = topic
	for p := from; p < to; p++ {
		rp := kmsg.NewOffsetCommitRequestTopicPartition()
		rp.Partition, rp.Offset = p, 1
		t.Partitions = append(t.Partitions, rp)
	}
	req.Topics = append(req.Topics, t)
	return req
}

// commitAll commits all offsets of req and returns the error code of the first partition.
func (n *node) commitAll(req *kmsg.OffsetCommitRequest) kerrors.Code {
	if known, ok := n.im.Topics.ByName(req.Topics[0].Topic); ok {
		req.Topics[0].TopicID = known.ID // as the handler does, whatever the version of the request
	}
	for {
		resp := n.s.Commit(context.Background(), req)
		code := kerrors.Code(resp.Topics[0].Partitions[0].ErrorCode)
		if code != kerrors.CoordinatorLoadInProgress {
			return code
		}
		time.Sleep(time.Millisecond)
	}
}

func (n *node) fetch(g, topic string, p int32, stable bool) int64 {
	n.t.Helper()
	req := kmsg.NewOffsetFetchRequestGroup()
	req.Group = g
	t := kmsg.NewOffsetFetchRequestGroupTopic()
	t.Topic, t.Partitions = topic, []int32{p}
	req.Topics = append(req.Topics, t)
	for {
		resp := n.s.Fetch(context.Background(), &req, stable)
		switch code := kerrors.Code(resp.ErrorCode); code {
		case kerrors.None:
			return resp.Topics[0].Partitions[0].Offset
		case kerrors.CoordinatorLoadInProgress:
			time.Sleep(time.Millisecond)
		default:
			n.t.Fatal(code)
		}
	}
}

// TestCommittedOffsetsSurvivePowerCuts: acknowledged offsets survive a crash that loses
// everything that was not fsynced, even if the cluster's default durability is relaxed.
func TestCommittedOffsetsSurvivePowerCuts(t *testing.T) {
	mem := vfs.NewMem()
	want := map[string]int64{}
	for round := range 3 {
		n := startNode(t, mem, int32(round*2), topicRecords("t", types.UUID{1}, 0, 1)...)
		for g, off := range want {
			if got := n.fetch(g, "t", 0, round%2 == 0); got != off {
				t.Fatalf("round %d: group %s at %d, acknowledged %d", round, g, got, off)
			}
		}
		var mu sync.Mutex
		var wg sync.WaitGroup
		for w := range 4 {
			wg.Go(func() {
				for i := range 25 {
					g := fmt.Sprintf("g%d-%d", w, i%7)
					if code := n.commit(g, "t", 0, int64(round*1000+i)); code != kerrors.None {
						t.Error(code)
						return
					}
					mu.Lock()
					want[g] = int64(round*1000 + i)
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		crashed := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 0, Seed: uint64(round)})
		n.stop(false)
		mem = crashed
	}
}

func TestExpiryAndTopicDeletion(t *testing.T) {
	n := startNode(t, vfs.NewMem(), 0)
	defer n.stop(true)
	for i := range 10 {
		if code := n.commit(fmt.Sprint("g", i), "t", 0, 5); code != kerrors.None {
			t.Fatal(code)
		}
	}
	n.publish(2, &recordschema.TopicRecord{Name: "t", TopicID: types.UUID{1}})
	if got := n.fetch("g1", "t", 0, true); got != 5 {
		t.Fatalf("a new topic took the offset: %d", got)
	}
	n.publish(3, &recordschema.RemoveTopicRecord{TopicID: types.UUID{1}})
	for i := range 10 {
		if got := n.fetch(fmt.Sprint("g", i), "t", 0, true); got != -1 {
			t.Fatalf("group %d still has %d", i, got)
		}
	}
	if code := n.commit("late", "u", 0, 9); code != kerrors.None {
		t.Fatal(code)
	}
	n.now.Add(8 * 86_400_000)
	n.s.Expire()
	if got := n.fetch("late", "u", 0, true); got != -1 {
		t.Fatalf("not expired: %d", got)
	}
}

// TestMoreTombstonesThanABatchTakes: the tombstones of offsets that expire at the same
// time, or are deleted with their group, may not fit one batch. All are written, and
// another group of the shard expires as well.
func TestMoreTombstonesThanABatchTakes(t *testing.T) {
	n := startNode(t, vfs.NewMem(), 0)
	defer n.stop(true)
	topic := strings.Repeat("t", 249)
	const count = 4000 // their tombstones take 1.2 MB
	commit := func(g string) {
		for from := int32(0); from < count; from += count / 2 { // a commit must fit one batch
			req := commitRequest(g, topic, from, from+count/2)
			if code := n.commitAll(req); code != kerrors.None {
				t.Fatal(code)
			}
		}
	}
	commit("deleted")
	if err := n.s.DeleteGroup(context.Background(), "deleted"); err != nil {
		t.Fatal(err)
	}
	commit("expires")
	other := n.sameShard("expires")
	if code := n.commit(other, "t", 0, 7); code != kerrors.None {
		t.Fatal(code)
	}
	n.now.Add(8 * 86_400_000)
	n.s.Expire()
	for g, topic := range map[string]string{"deleted": topic, "expires": topic, other: "t"} {
		if got := n.fetch(g, topic, 0, true); got != -1 {
			t.Errorf("group %s is still at %d", g, got)
		}
	}
}

// sameShard returns another group in the same partition as g.
func (n *node) sameShard(g string) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint("neighbour", i); runtime.PartitionFor(name, partitions) == runtime.PartitionFor(g, partitions) {
			return name
		}
	}
}

// TestTopicsMadeAgainWhileNobodyLed: a topic is deleted and created again while the shard
// has no leader. The group reads the new topic from the start and not from its offset in
// the old one. Other topics keep their offsets.
func TestTopicsMadeAgainWhileNobodyLed(t *testing.T) {
	fs := vfs.NewMem()
	old, made, kept := types.UUID{1}, types.UUID{2}, types.UUID{4}
	n := startNode(t, fs, 1, slices.Concat(topicRecords("again", old, 0, 1), topicRecords("gone", types.UUID{3}, 0, 1), topicRecords("kept", kept, 0, 1))...)
	for _, topic := range []string{"again", "gone", "kept"} {
		if code := n.commit("g", topic, 0, 30); code != kerrors.None {
			t.Fatal(code)
		}
	}
	n.stop(false)
	n = startNode(t, fs, 2, slices.Concat(topicRecords("again", made, 0, 1), topicRecords("kept", kept, 0, 1))...)
	defer n.stop(true)
	for topic, want := range map[string]int64{"again": -1, "gone": -1, "kept": 30} {
		if at := n.fetch("g", topic, 0, false); at != want && topic != "gone" { // its tombstone may not be committed yet
			t.Errorf("%s is at %d, want %d", topic, at, want)
		}
		if at := n.fetch("g", topic, 0, true); at != want {
			t.Errorf("%s is at %d, want %d", topic, at, want)
		}
	}
}

// TestTopicDeletionIsWrittenLater: if a shard cannot write the tombstones of a deleted
// topic, the service retries.
func TestTopicDeletionIsWrittenLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, vfs.NewMem(), 1, topicRecords("t", types.UUID{1}, 0, 1)...)
		defer n.stop(true)
		if code := n.commit("g", "t", 0, 5); code != kerrors.None {
			t.Fatal(code)
		}
		n.full.Store(1)
		n.publish(2, &recordschema.RemoveTopicRecord{TopicID: types.UUID{1}})
		for deadline := time.Now().Add(time.Minute); n.fetch("g", "t", 0, false) != -1; time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the offset of a deleted topic stays")
			}
		}
		if n.full.Load() != 0 {
			t.Fatal("no write was refused")
		}
	})
}

// TestRetriesLeaveNothingBehind: a finished retry must not keep memory. A full disk
// causes two retries a second for each shard.
func TestRetriesLeaveNothingBehind(t *testing.T) {
	s := New(Options{Group: group.NewConfig(config.Defaults()), Partitions: func() int { return 0 }})
	defer s.Close()
	done, freed := make(chan struct{}), make(chan struct{})
	held := new([64]byte)
	goruntime.AddCleanup(held, func(struct{}) { close(freed) }, struct{}{})
	s.later(func() {
		held[0]++
		close(done)
	})
	<-done
	for range 1000 {
		goruntime.GC()
		select {
		case <-freed:
			return
		case <-time.After(time.Millisecond):
		}
	}
	t.Fatal("the service keeps what a retry held")
}

// TestOffsetsOfPartitionsThatDoNotExist: the log may hold offsets of any partition
// number, and an admin can delete them.
func TestOffsetsOfPartitionsThatDoNotExist(t *testing.T) {
	n := startNode(t, vfs.NewMem(), 0, topicRecords("t", types.UUID{1}, 0, 2)...)
	defer n.stop(true)
	for _, p := range []int32{-1, 2, 1 << 30} {
		if code := n.commit("g", "t", p, 5); code != kerrors.None {
			t.Fatal(code)
		}
		req := kmsg.NewPtrOffsetDeleteRequest()
		req.Group = "g"
		req.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: p}}}}
		if resp := n.s.DeleteOffsets(context.Background(), req); resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Fatalf("partition %d: %+v", p, resp)
		}
		if at := n.fetch("g", "t", p, true); at != -1 {
			t.Errorf("partition %d is at %d", p, at)
		}
	}
}

func TestNoTopicAndNoShard(t *testing.T) {
	m := replica.New(replica.Options{Config: config.Defaults().Replica})
	defer m.Close()
	s := New(Options{Log: m, Group: group.NewConfig(config.Defaults()), Partitions: func() int { return 0 }})
	defer s.Close()
	n := &node{t: t, s: s, im: image.Empty()}
	if code := n.commit("g", "t", 0, 1); code != kerrors.NotCoordinator {
		t.Fatal(code)
	}
	s.opts.Partitions = func() int { return 1 }
	if code := n.commit("g", "t", 0, 1); code != kerrors.NotCoordinator {
		t.Fatal(code)
	}
	if err := s.DeleteGroup(context.Background(), "g"); kerrors.CodeOf(err) != kerrors.NotCoordinator {
		t.Fatal(err)
	}
}
