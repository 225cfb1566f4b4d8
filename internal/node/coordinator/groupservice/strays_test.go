package groupservice

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/classic"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var (
	ordersID = types.UUID{0: 0x43}
	orders   = topicRecords("orders", ordersID, 0, 3)
)

// strayIDs returns group ids that release 0.1.0 stored away from home.
func strayIDs(count int) (ids []string) {
	for i := 0; len(ids) < count; i++ {
		if id := fmt.Sprint("billing-", i, "-service"); runtime.FormerPartitionFor(id, partitions) != runtime.PartitionFor(id, partitions) {
			ids = append(ids, id)
		}
	}
	return ids
}

func moving(o *Options) { o.MayHaveStrays, o.NodeID = func() bool { return true }, 1 }

func eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited too long until %s", what)
		}
	}
}

// formerly runs a request where release 0.1.0 did.
func formerly[T any](n *node, id string, op func(*group.Shard) (coordinator.Result[T], error)) (v T) {
	n.t.Helper()
	tp := offsetsPartition(runtime.FormerPartitionFor(id, partitions))
	eventually(n.t, "the shard takes the request", func() bool {
		var err error
		v, err = runtime.Await(context.Background(), func(done func(T, error)) { runtime.Write(n.s.runtime, tp, op, done) })
		return err == nil
	})
	return v
}

func ordersCommit(id string, partition int32, offset int64) *kmsg.OffsetCommitRequest {
	req := commitRequest(id, "orders", partition, partition+1)
	req.Topics[0].TopicID, req.Topics[0].Partitions[0].Offset = ordersID, offset
	req.Topics[0].Partitions[0].Metadata = new(fmt.Sprint("mark ", offset))
	return req
}

func (n *node) commitFormerly(id string, partition int32, offset int64) {
	n.now.Add(1)
	formerly(n, id, func(g *group.Shard) (coordinator.Result[*kmsg.OffsetCommitResponse], error) {
		return g.CommitOffsets(n.s.runtime.Now(), ordersCommit(id, partition, offset))
	})
	n.now.Add(1)
}

func (n *node) tryFetch(id string) (kmsg.OffsetFetchResponseGroup, kerrors.Code) {
	resp := n.s.Fetch(context.Background(), &kmsg.OffsetFetchRequestGroup{Group: id, MemberEpoch: -1}, false)
	return resp, kerrors.Code(resp.ErrorCode)
}

// offsets returns the first answer about a group that is no error.
func (n *node) offsets(id string) (out []string) {
	n.t.Helper()
	eventually(n.t, id+" is served", func() bool {
		resp, code := n.tryFetch(id)
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				out = append(out, fmt.Sprintf("%d:%d %s", p.Partition, p.Offset, *p.Metadata))
			}
		}
		return code == kerrors.None
	})
	return out
}

func (n *node) awaitMoved() {
	n.t.Helper()
	for _, tp := range n.s.runtime.Shards() {
		eventually(n.t, "the move is done", func() bool { return n.s.moves.get(tp.Partition).done })
		eventually(n.t, "the shard is loaded", func() bool { return slices.Contains(n.s.runtime.Active(), tp) })
		if ids, err := n.s.straysOf(tp); err != nil || len(ids) > 0 {
			n.t.Errorf("%s still has %v (%v)", tp, ids, err)
		}
	}
}

// usedDisk is a disk on which both releases have run, and what a client must be told of it.
type usedDisk struct {
	disk               *vfs.Mem
	want               map[string][]string
	classic, consumer  string // groups with a member
	memberEpoch        int32
	onlyOld, usedSince string
}

func newUsedDisk(t *testing.T) usedDisk {
	ids := strayIDs(5)
	h := usedDisk{disk: vfs.NewMem(), onlyOld: ids[0], usedSince: ids[1], classic: ids[3], consumer: ids[4], want: map[string][]string{}}
	n := startNode(t, h.disk, 1, orders...)
	defer n.stop(true)
	for _, id := range ids {
		n.commitFormerly(id, 0, 50)
		n.commitFormerly(id, 0, 60)
		n.commitFormerly(id, 1, 61)
		h.want[id] = []string{"0:60 mark 60", "1:61 mark 61"}
	}
	formerly(n, h.classic, func(*group.Shard) (coordinator.Result[int], error) {
		v := kmsg.GroupMetadataValue{
			Version: 3, ProtocolType: "consumer", Generation: 7, Protocol: new("range"), Leader: new("m"),
			Members: []kmsg.GroupMetadataValueMember{{MemberID: "m", SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000}},
		}
		return coordinator.Result[int]{Records: []coordinator.Record{{Key: classic.Key(h.classic), Value: v.AppendTo(nil)}}}, nil
	})
	h.memberEpoch = formerly(n, h.consumer, func(g *group.Shard) (group.HeartbeatResult, error) {
		req := consumerRequest("m", 0)
		req.Group = h.consumer
		return g.ConsumerHeartbeat(n.s.runtime.Now(), consumer.Request{ConsumerGroupHeartbeatRequest: req})
	}).MemberEpoch
	// With 0.2.0, two groups have begun anew in one partition. One of them then ran on 0.1.0 again.
	n.commit(ids[1], "orders", 0, 5)
	h.want[ids[1]] = []string{"0:5 ", "1:61 mark 61"}
	n.commit(ids[2], "orders", 0, 5)
	n.commitFormerly(ids[2], 0, 70)
	h.want[ids[2]] = []string{"0:70 mark 70", "1:61 mark 61"}
	return h
}

// check asks the node that at returns for each group.
func (h usedDisk) check(t *testing.T, at func(id string) *node) {
	t.Helper()
	for id, want := range h.want {
		if got := at(id).offsets(id); !slices.Equal(got, want) {
			t.Fatalf("%s has %q, want %q", id, got, want)
		}
	}
	if resp := at(h.classic).s.Heartbeat(t.Context(), &kmsg.HeartbeatRequest{Group: h.classic, MemberID: "m", Generation: 7}); resp.ErrorCode != 0 {
		t.Errorf("the classic member: %v", kerrors.Code(resp.ErrorCode))
	}
	if d := at(h.consumer).s.DescribeConsumerGroup(t.Context(), h.consumer); len(d.Members) != 1 || d.Members[0].MemberEpoch != h.memberEpoch {
		t.Errorf("the consumer group: %+v", d)
	}
}

func TestGroupsOfTheFirstReleaseMoveHome(t *testing.T) {
	h := newUsedDisk(t)
	n := startNodeWith(t, h.disk, 2, moving, orders...)
	h.check(t, func(string) *node { return n })
	n.awaitMoved()
	if listed, samples := n.s.ListGroups(t.Context(), &kmsg.ListGroupsRequest{}), n.s.Samples(t.Context()); len(listed.Groups) != len(h.want) || len(samples) != 2 {
		t.Errorf("listed: %+v\nsamples: %+v", listed, samples)
	}
	if err := n.s.DeleteGroup(t.Context(), h.onlyOld); err != nil {
		t.Fatal(err)
	}
	n.stop(true)
	n = startNodeWith(t, h.disk, 3, moving, orders...)
	defer n.stop(true)
	if got := n.offsets(h.onlyOld); got != nil {
		t.Errorf("a deleted group is back with %q", got)
	}
}

func TestPowerCutAtEveryStepOfTheMove(t *testing.T) {
	h := newUsedDisk(t)
	var (
		mu   sync.Mutex
		cuts []*vfs.Mem
	)
	n := startNodeWith(t, errfs.Wrap(h.disk, errfs.Hooks{After: func(op errfs.Op, _ error) {
		mu.Lock()
		defer mu.Unlock()
		for percent := 0; (op.Kind == errfs.Write || op.Kind == errfs.Sync) && percent <= 100; percent += 50 {
			cuts = append(cuts, h.disk.CrashClone(vfs.CrashOptions{UnsyncedPercent: percent, Seed: uint64(op.Index)}))
		}
	}}), 2, moving, orders...)
	n.awaitMoved()
	n.stop(false)
	for _, disk := range cuts {
		n := startNodeWith(t, disk, 3, moving, orders...)
		h.check(t, func(string) *node { return n })
		n.awaitMoved()
		n.stop(false)
	}
	if len(cuts) < 20 {
		t.Errorf("only %d power cuts", len(cuts))
	}
}

// pair is two brokers with copies of one disk. Each leads one side of every pair of partners.
type pair struct {
	nodes     [2]atomic.Pointer[node]
	connected atomic.Bool
}

func sideOf(partition int32) int {
	if partition < runtime.PartnerOf(partition, partitions) {
		return 0
	}
	return 1
}

func (p *pair) home(id string) *node {
	return p.nodes[sideOf(runtime.PartitionFor(id, partitions))].Load()
}

// oneSide is the log of a broker that does not lead the partitions of the other side.
type oneSide struct {
	runtime.Log
	side int
}

func (l oneSide) Tail(tp types.TopicPartition) (replica.Tail, error) {
	if sideOf(tp.Partition) != l.side {
		return replica.Tail{}, kerrors.NotLeaderOrFollower
	}
	return l.Log.Tail(tp)
}

// start starts a broker, of this release or of one that moves nothing.
func (p *pair) start(t *testing.T, side int, disk vfs.FS, epoch int32, moves bool) *node {
	n := startNodeWith(t, disk, epoch, func(o *Options) {
		o.Log, o.NodeID, o.MayHaveStrays = oneSide{o.Log, side}, 2, func() bool { return moves }
		o.Send = func(_ context.Context, _ int32, req kmsg.Request) (kmsg.Response, error) {
			other := p.nodes[1-side].Load()
			if other == nil || !p.connected.Load() {
				return nil, errors.New("connection refused")
			}
			return serveLog(other.m, req)
		}
	}, orders...)
	for partition := range int32(partitions) {
		if sideOf(partition) != side {
			n.s.OnResigned(offsetsPartition(partition))
		}
	}
	p.nodes[side].Store(n)
	return n
}

// serveLog answers ListOffsets and Fetch, one batch at a time.
func serveLog(m *replica.Manager, req kmsg.Request) (kmsg.Response, error) {
	if list, ok := req.(*kmsg.ListOffsetsRequest); ok {
		p := list.Topics[0].Partitions[0]
		tail, err := m.Tail(offsetsPartition(p.Partition))
		offset := map[int64]int64{earliestOffset: tail.LogStart, latestOffset: tail.HighWatermark}[p.Timestamp]
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}}}}}, err
	}
	p := req.(*kmsg.FetchRequest).Topics[0].Partitions[0]
	tail, err := m.Tail(offsetsPartition(p.Partition))
	if err != nil {
		return nil, err
	}
	data, err := runtime.ReadBatches(m, offsetsPartition(p.Partition), p.FetchOffset, tail.HighWatermark, 1)
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: data}}}}}, err
}

func TestGroupsAreNotServedUntilTheOtherLeaderAnswers(t *testing.T) {
	h, p := newUsedDisk(t), &pair{}
	for side := range p.nodes {
		defer p.start(t, side, h.disk.CrashClone(vfs.CrashOptions{}), 2, true).stop(true)
	}
	for id := range h.want {
		n := p.home(id)
		home := offsetsPartition(runtime.PartitionFor(id, partitions))
		eventually(t, "the shard is loaded", func() bool { return slices.Contains(n.s.runtime.Active(), home) })
		_, code := n.tryFetch(id)
		listed := n.s.ListGroups(t.Context(), &kmsg.ListGroupsRequest{})
		if code != kerrors.CoordinatorLoadInProgress || listed.ErrorCode != int16(code) {
			t.Errorf("%s: fetch %v, list %v", id, code, kerrors.Code(listed.ErrorCode))
		}
	}
	p.connected.Store(true)
	h.check(t, p.home)
	p.nodes[0].Load().awaitMoved()
	p.nodes[1].Load().awaitMoved()
}

// During a rolling upgrade the stray stays. Its group is served, but cannot be deleted yet.
func TestMoveBesideALeaderOfTheLastRelease(t *testing.T) {
	h, p := newUsedDisk(t), &pair{}
	side := sideOf(runtime.PartitionFor(h.onlyOld, partitions))
	oldDisk := h.disk.CrashClone(vfs.CrashOptions{})
	old, n := p.start(t, 1-side, oldDisk, 2, false), p.start(t, side, h.disk, 2, true)
	defer n.stop(true)
	n.s.strayPatience = 0
	p.connected.Store(true)
	if got := n.offsets(h.onlyOld); !slices.Equal(got, h.want[h.onlyOld]) {
		t.Fatalf("got %q", got)
	}
	if err := n.s.DeleteGroup(t.Context(), h.onlyOld); kerrors.CodeOf(err) != kerrors.CoordinatorLoadInProgress {
		t.Errorf("deletion: %v", err)
	}
	n.now.Add(1000)
	n.commit(h.onlyOld, "orders", 0, 80)
	h.want[h.onlyOld][0] = "0:80 "
	p.nodes[1-side].Store(nil)
	old.stop(true)
	upgraded := p.start(t, 1-side, oldDisk, 3, true)
	defer upgraded.stop(true)
	upgraded.awaitMoved()
	n.awaitMoved()
	h.check(t, p.home)
}

// A copy behind the record of an open transaction would win against its commit.
func TestMoveWaitsForAnOpenTransaction(t *testing.T) {
	for commit, want := range map[bool]string{true: "1:90 mark 90", false: "1:61 mark 61"} {
		h := newUsedDisk(t)
		n := startNode(t, h.disk, 2, orders...)
		n.offsets(h.onlyOld)
		n.now.Add(1000)
		producer, home := record.Producer{ID: 9}, offsetsPartition(runtime.PartitionFor(h.onlyOld, partitions))
		resp := n.s.CommitInTransaction(t.Context(), ordersCommit(h.onlyOld, 1, 90), func(types.TopicPartition) (runtime.Transaction, error) {
			return runtime.Transaction{Producer: producer}, nil
		})
		if code := resp.Topics[0].Partitions[0].ErrorCode; code != 0 {
			t.Fatal(kerrors.Code(code))
		}
		n.stop(true)
		n = startNodeWith(t, h.disk, 3, moving, orders...)
		eventually(t, "the move waits", func() bool { return errors.Is(n.s.moveOnce(home), errOpenCommit) })
		if _, code := n.tryFetch(h.onlyOld); code != kerrors.CoordinatorLoadInProgress {
			t.Errorf("fetch: %v", code)
		}
		n.s.WriteMarker(replica.MarkerAppend{TP: home, LeaderEpoch: -1, Marker: record.Marker{Producer: producer, Commit: commit}}, func(err error) {
			if err != nil {
				t.Error(err)
			}
		})
		if got := n.offsets(h.onlyOld); len(got) != 2 || got[1] != want {
			t.Errorf("got %q, want %q at the end", got, want)
		}
		n.awaitMoved()
		n.stop(true)
	}
}
