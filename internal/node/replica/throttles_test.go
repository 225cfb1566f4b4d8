package replica

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// leaderRig leads partitions of topic t that broker 2 follows. Its clock stands still unless the test moves it,
// and no controller answers it.
type leaderRig struct {
	*rig
	now atomic.Int64
}

func newLeaderRig(t testing.TB, tune func(*rig)) *leaderRig {
	r := &leaderRig{rig: newRig(t, vfs.NewMem())}
	r.now.Store(steadyStartMs)
	r.opts.SteadyMs = r.now.Load
	relaxed := config.DefaultTopicConfig()
	relaxed.Durability = config.Relaxed // so that no fsync changes anything behind the test's back
	r.cfg["t"], r.checkpointMs = relaxed, 1<<40
	tune(r.rig)
	r.start()
	t.Cleanup(func() { r.stop(false) })
	r.apply(brokerIn(self, "a"), brokerIn(2, "b"), &recordschema.TopicRecord{Name: "t", TopicID: topicID(1)})
	return r
}

func brokerIn(id int32, rack string) *recordschema.RegisterBrokerRecord {
	return &recordschema.RegisterBrokerRecord{
		BrokerID: id, BrokerEpoch: 11 * int64(id), Rack: &rack, EndPoints: []recordschema.NodeEndpoint{{Name: "BROKERS"}},
	}
}

// sharedPartition is on brokers 1 and 2. Unless it is in sync, the follower is out of the ISR.
func sharedPartition(id, leader int32, inSync, adding bool) *recordschema.PartitionRecord {
	p := &recordschema.PartitionRecord{
		TopicID: topicID(1), PartitionID: id, Replicas: []int32{self, 2}, ISR: []int32{leader}, Leader: leader,
		Directories: []types.UUID{types.UnassignedDir, types.UnassignedDir},
	}
	if inSync {
		p.ISR = p.Replicas
	}
	if adding {
		p.AddingReplicas = []int32{self + 2 - leader}
	}
	return p
}

func followerFetch(maxWaitMs int32, parts ...FetchPartition) *FetchInput {
	in := consumerFetch(maxWaitMs, parts...)
	in.ReplicaID, in.ReplicaEpoch, in.Version = 2, 22, followerFetchVersion
	return in
}

var first = tpID("t", topicID(1), 0)

func (r *leaderRig) write(records int) {
	for range records {
		r.mustProduce(1, first, batchOf(r.t, 1, strings.Repeat("x", 930))) // a batch of 1000 bytes
	}
}

// follow fetches as often as it gets records, and returns the offset that it reaches.
func (r *leaderRig) follow(offset int64) int64 {
	for {
		got := r.values(&r.fetchAll(followerFetch(0, fetchPart(first, offset)))[0])
		if len(got) == 0 {
			return offset
		}
		offset += int64(len(got))
	}
}

func namedConfig(key, list string) config.TopicConfig {
	return config.ToTopicConfig(config.Effective(config.ScopeTopic, config.Layer{Source: config.SourceTopic, Values: map[string]string{
		key: list, "durability": "relaxed",
	}}))
}

func TestKIP73_LeaderKeepsItsRate(t *testing.T) {
	const backlog, seconds = 400, 4
	for name, tc := range map[string]struct {
		rates          config.MovesConfig
		named          string
		inSync, adding bool
		writes         int // in each tenth of a second
		want           int64
	}{
		"a move":                       {rates: config.MovesConfig{Rate: 20_000}, adding: true, want: 20 * seconds},
		"a move, and writes on top":    {rates: config.MovesConfig{Rate: 20_000}, adding: true, writes: 5, want: 70 * seconds},
		"Kafka's throttle replaces it": {rates: config.MovesConfig{Rate: 20_000, LeaderRate: new(int64(40_000))}, named: "0:1", adding: true, writes: 5, want: 40 * seconds},
		"Kafka's throttle of another":  {rates: config.MovesConfig{Rate: 20_000, LeaderRate: new(int64(40_000))}, named: "0:2,1:1", adding: true, want: 20 * seconds},
		"Kafka's throttle, no move":    {rates: config.MovesConfig{LeaderRate: new(int64(40_000))}, named: "*", want: 40 * seconds},
		"a broker that returns":        {rates: config.MovesConfig{Rate: 1}, want: backlog},
		"in sync":                      {rates: config.MovesConfig{Rate: 1, LeaderRate: new(int64(0))}, named: "*", inSync: true, adding: true, want: backlog},
		"no limit":                     {adding: true, want: backlog},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLeaderRig(t, func(r *rig) {
				r.opts.Moves, r.cfg["t"] = tc.rates, namedConfig("leader.replication.throttled.replicas", tc.named)
			})
			r.apply(sharedPartition(0, self, tc.inSync, tc.adding))
			r.write(backlog)
			offset := r.follow(0)
			for range seconds * 10 {
				r.now.Add(100)
				r.write(tc.writes)
				offset = r.follow(offset)
			}
			if offset < tc.want*9/10 || offset > tc.want*11/10 {
				t.Errorf("the follower got %d kB, want %d", offset, tc.want)
			}
		})
	}
}

// The high watermark waits for such a follower, so its throttle would be that of every producer.
func TestLeaderDoesNotThrottleAFollowerThatHasCaughtUp(t *testing.T) {
	r := newLeaderRig(t, func(r *rig) { // Kafka's throttle, because it puts no writes on top
		r.opts.Moves.LeaderRate, r.cfg["t"] = new(int64(1<<10)), namedConfig("leader.replication.throttled.replicas", "*")
	})
	r.apply(sharedPartition(0, self, false, true))
	r.write(1)
	r.fetchAll(followerFetch(0, fetchPart(first, 0)))[0].Records.Release()
	r.write(50)
	if offset := r.follow(1); offset != 51 { // it has what the leader had at its last fetch, and is in debt
		t.Errorf("the follower is held at offset %d", offset)
	}
}

func TestThrottledFetchWaitsAlthoughThereAreRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLeaderRig(t, func(r *rig) { r.opts.Moves.Rate = 1 })
		r.apply(sharedPartition(0, self, false, true))
		r.write(3)
		offset := r.follow(0)
		answered := make(chan int, 1)
		op := r.m.Fetch(followerFetch(600_000, fetchPart(first, offset)), func(res []FetchResult) { answered <- res[0].Records.SizeBytes() })
		if op == nil {
			t.Error("the follower would spin")
		}
		select {
		case n := <-answered:
			if n != 0 {
				t.Errorf("%d bytes", n)
			}
		case <-time.After(time.Minute):
			t.Error("the fetch waits until its time is up, although the rate may change")
		}
	})
}

// movingFollower is a follower with a rate of 1 KiB a second, whose clock stands still.
func movingFollower(t *testing.T) (*fakeLeader, *atomic.Int64) {
	now := new(atomic.Int64)
	now.Store(steadyStartMs)
	return newFakeLeader(t, vfs.NewMem(), func(o *Options) { o.SteadyMs, o.Moves.Rate = now.Load, 1<<10 }), now
}

func (l *fakeLeader) kilobyte(offset, highWatermark int64) kmsg.FetchResponseTopicPartition {
	p := l.records(0)
	p.RecordBatches, p.HighWatermark = batchOf(l.t, 1, strings.Repeat("x", 930)), highWatermark
	record.Batch(p.RecordBatches).SetBaseOffset(offset)
	record.Batch(p.RecordBatches).SetPartitionLeaderEpoch(0)
	return p
}

func TestKIP73_FollowerKeepsItsRateUntilItHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, now := movingFollower(t)
		l.apply(sharedPartition(0, 2, false, true))
		f := l.next()
		if asked := f.Topics[0].Partitions[0].PartitionMaxBytes; asked > 1<<10 {
			t.Errorf("asks for %d bytes", asked)
		}
		f.answer(l.kilobyte(0, 2))
		eventually(t, "the append", func() bool { _, fetched, _ := l.m.MovedBytes(); return fetched > 0 })
		select {
		case f := <-l.fetches:
			t.Fatalf("fetches at %d although it is in debt", f.offset())
		case <-time.After(4 * minBackoff):
		}
		now.Add(1000)
		l.next().answer(l.kilobyte(1, 2))
		for offset := int64(2); offset < 10; offset++ { // the clock stands still
			if f = l.next(); f.offset() != offset || f.Topics[0].Partitions[0].PartitionMaxBytes != 1<<20 {
				t.Fatalf("asks for %+v", f.Topics[0].Partitions[0])
			}
			f.answer(l.kilobyte(offset, offset))
		}
	})
}

// A response for a move may take long. The replicas that are in sync must not wait for it.
func TestMoveHasAConnectionOfItsOwn(t *testing.T) {
	l, _ := movingFollower(t)
	l.addPartition(0, self)
	l.apply(sharedPartition(1, 2, false, true))
	move := l.next() // never answered
	l.changeLeader(topicID(1), 0, 2)
	f := l.next()
	if got := f.Topics[0].Partitions; f.conn == move.conn || len(got) != 1 || got[0].Partition != 0 {
		t.Fatalf("fetches %+v", got)
	}
	f.answer(l.records(0))
	l.awaitDurable(1)
	joined := recordschema.NewPartitionChange()
	joined.TopicID, joined.PartitionID, joined.ISR = topicID(1), 1, []int32{self, 2}
	l.apply(joined)
	if got := l.next().Topics[0].Partitions; len(got) != 2 {
		t.Errorf("after the move it fetches %+v", got)
	}
}
