package replica

import (
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// leasedRig leads the partition first, which broker 2 follows. The test sets the state of its lease.
type leasedRig struct {
	*leaderRig
	state atomic.Int32
}

func newLeasedRig(t *testing.T, durability config.Durability, tune ...func(*rig)) *leasedRig {
	r := &leasedRig{}
	r.state.Store(int32(brokerlease.Steady))
	r.leaderRig = newLeaderRig(t, func(rig *rig) {
		cfg := rig.cfg["t"]
		cfg.Durability = durability
		rig.cfg["t"] = cfg
		rig.opts.Lease = func() brokerlease.State { return brokerlease.State(r.state.Load()) }
		for _, change := range tune {
			change(rig)
		}
	})
	r.apply(sharedPartition(0, self, true, false))
	return r
}

func (r *leasedRig) setLease(s brokerlease.State) {
	r.state.Store(int32(s))
	r.m.LeaseRenewed()
}

// begin appends one record with acks=1, and does not wait for the answer.
func (r *leaderRig) begin() <-chan error {
	answer := make(chan error, 1)
	in := &ProduceInput{Acks: 1, TimeoutMs: 600_000, Version: 12, Partitions: []ProducePartition{{TP: first, Records: batchOf(r.t, 1, "x")}}}
	r.m.Produce(in, func(res []ProduceResult) { answer <- res[0].Err })
	return answer
}

// wantWaiting fails if an append is answered although the leader has done all that it can do alone.
func (r *leaderRig) wantWaiting(answer <-chan error) {
	r.t.Helper()
	p := r.m.table.Load().get("t", 0)
	if err := p.view.Load().log.Sync(); err != nil {
		r.t.Fatal(err)
	}
	p.durable() // the scheduler says nothing if it finds the log durable already
	r.m.complete(p)
	if len(answer) > 0 {
		r.t.Fatalf("acks=1 is answered on the leader's own word, with error %v", <-answer)
	}
}

func TestLeaderWithoutALeaseDoesNotAcknowledgeAlone(t *testing.T) {
	for _, durability := range []config.Durability{config.Replicated, config.Relaxed} {
		for _, tc := range []struct {
			name string
			then func(*leasedRig)
			want kerrors.Code
		}{
			{"the lease is renewed", func(r *leasedRig) { r.setLease(brokerlease.Steady) }, kerrors.None},
			{"the follower has the record", func(r *leasedRig) { r.follow(0) }, kerrors.None},
			{"it was replaced", func(r *leasedRig) { r.changeLeader(topicID(1), 0, partition.NoLeader) }, kerrors.NotLeaderOrFollower},
		} {
			t.Run(durability.String()+"/"+tc.name, func(t *testing.T) {
				r := newLeasedRig(t, durability)
				r.setLease(brokerlease.Expired)
				answer := r.begin()
				release(r.fetchAll(followerFetch(0, fetchPart(first, 0)))) // sent, and perhaps not received
				r.wantWaiting(answer)
				tc.then(r)
				if got := kerrors.CodeOf(<-answer); got != tc.want {
					t.Errorf("the answer is %v", got)
				}
			})
		}
	}
}

func TestStrictAcksOneWaitsForTheCommitDespiteASteadyLease(t *testing.T) {
	r := newLeasedRig(t, config.Strict)
	answer := r.begin()
	release(r.fetchAll(followerFetch(0, fetchPart(first, 0)))) // sent, and perhaps not received
	r.wantWaiting(answer)
	r.follow(0)
	if err := <-answer; err != nil {
		t.Error(err)
	}
}

// finalAnswers returns the codes of the requests whose answers a client takes as final.
func (r *leaderRig) finalAnswers() map[string]kerrors.Code {
	tp := first.TopicPartition()
	beyond := r.fetchAll(consumerFetch(0, fetchPart(first, 100)))[0]
	ahead := fetchPart(first, 100)
	ahead.LastFetchedEpoch = 0
	diverging := r.fetchAll(consumerFetch(0, ahead))[0]
	latest := ListOffsetsPartition{TP: tp, CurrentLeaderEpoch: -1, Timestamp: TimestampLatest}
	led, _ := r.m.Lead(first)
	deleted := make(chan kerrors.Code, 1)
	r.m.DeleteRecords(&DeleteRecordsInput{Partitions: []DeleteRecordsPartition{{TP: tp, Offset: 100}}}, func(res []DeleteRecordsResult) {
		deleted <- res[0].Code
	})
	return map[string]kerrors.Code{
		"Fetch beyond the end": beyond.Code(),
		"Fetch that diverges":  diverging.Code(),
		"ListOffsets":          r.m.ListOffsets(&ListOffsetsInput{ReplicaID: -1, Version: 7, Partitions: []ListOffsetsPartition{latest}})[0].Code,
		"OffsetForLeaderEpoch": r.m.OffsetsForLeaderEpoch([]EpochEndInput{{TP: tp, CurrentLeaderEpoch: -1}})[0].Code,
		"DescribeProducers":    r.m.DescribeProducers([]types.TopicPartition{tp})[0].Code,
		"DeleteRecords":        <-deleted,
		"ShareFetch":           kerrors.CodeOf(led.Confirm()),
	}
}

func TestLeaderGivesFinalAnswersOnlyIfSomebodyConfirmsIt(t *testing.T) {
	r := newLeasedRig(t, config.Relaxed)
	r.write(1)
	expect := func(when string, refused bool) {
		t.Helper()
		for request, code := range r.finalAnswers() {
			if (code == kerrors.NotLeaderOrFollower) != refused {
				t.Errorf("%s: %s gets %v", when, request, code)
			}
		}
	}
	expect("with a lease", false)
	r.setLease(brokerlease.Expired)
	expect("without a lease", true)
	if got := r.readFrom(0); got.Code() != kerrors.None || !r.m.InDoubt(first.TopicPartition()) {
		t.Errorf("without a lease: a read within the log gets %v, or coordinators have no doubt", got.Code())
	}
	if got := r.readFrom(100); got.CurrentLeader != nil {
		t.Errorf("the refusal names %+v as the leader", got.CurrentLeader)
	}
	s := r.session([]FetchPartition{fetchPart(first, 1)})
	release(r.fetchAll(s.request(0)))
	expect("while the follower fetches, as when all controllers are down", false)
	r.now.Add(3000)
	release(r.fetchAll(s.request(0)))
	expect("after a pause, with a fetch that may have waited in a socket", true)
	leaving := s.request(0)
	leaving.Forgotten = []types.TopicIDPartition{first}
	release(r.fetchAll(leaving))
	expect("when the follower fetches only other partitions", true)
}

func (r *leaderRig) readFrom(offset int64) *FetchResult {
	in := consumerFetch(0, fetchPart(first, offset))
	in.Version = leaderHintFetch
	res := r.fetchAll(in)
	release(res)
	return &res[0]
}

func TestOnlyReplicaNeedsNoLease(t *testing.T) {
	r := newLeaderRig(t, func(r *rig) {
		cfg := r.cfg["t"]
		cfg.Durability = config.Strict // so that acks=1 waits
		r.cfg["t"] = cfg
		r.opts.Lease = func() brokerlease.State { return brokerlease.Expired }
	})
	alone := sharedPartition(0, self, false, false)
	alone.Replicas = alone.Replicas[:1]
	alone.Directories = alone.Directories[:1]
	r.apply(alone)
	r.write(1)
	for request, code := range r.finalAnswers() {
		if code == kerrors.NotLeaderOrFollower {
			t.Errorf("%s is refused", request)
		}
	}
	if r.m.table.Load().get("t", 0).awaitingLease.Load() {
		t.Error("the partition waits for a renewal, and would stay in memory after its deletion")
	}
}

// No controller can grant a lease while the disks are too full for metadata.
func TestLeaderWithoutALeaseDeletesRecordsAndWaitsForItsFollowers(t *testing.T) {
	r := newLeasedRig(t, config.Relaxed)
	r.write(3)
	r.follow(0)
	r.setLease(brokerlease.Expired)
	answer := make(chan kerrors.Code, 1)
	in := &DeleteRecordsInput{Partitions: []DeleteRecordsPartition{{TP: first.TopicPartition(), Offset: 2}}}
	r.m.DeleteRecords(in, func(res []DeleteRecordsResult) { answer <- res[0].Code })
	if got := <-answer; got != kerrors.RequestTimedOut {
		t.Errorf("before the follower has deleted the records, the answer is %v", got)
	}
	if got := r.m.table.Load().get("t", 0).view.Load().log.LogStartOffset(); got != 2 {
		t.Errorf("the log starts at %d", got)
	}
}
