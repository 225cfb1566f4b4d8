package sharepartition

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// bench is a queue over a log of equal batches, whose writes are stored when the test says so.
type bench struct {
	*testing.T
	q         *Queue
	now       Now
	batchSize int64
}

func newBench(t *testing.T, batchSize int64, tune func(*Config)) *bench {
	cfg := Config{LockMs: 1000, DeliveryLimit: 5, MaxLocks: 100, MayRenew: true}
	if tune != nil {
		tune(&cfg)
	}
	b := &bench{T: t, q: Begin(cfg, 1, 0), now: Now{TickMs: 1}, batchSize: batchSize}
	b.wantFetch("w", 1) // the start is not stored yet
	b.store()
	return b
}

func (b *bench) store() Write {
	w, ok := b.q.NextWrite()
	if ok {
		b.q.Written()
	}
	return w
}

func (b *bench) fetch(member string, maxRecords int64) []Acquired {
	from, _ := b.q.Wanted(b.now)
	first := from - from%b.batchSize
	return b.q.Acquire(b.now, Want{Holder: &Holder{Member: member}, MaxRecords: maxRecords}, from, []Batch{{First: first, Last: first + b.batchSize - 1}}).Ranges
}

func (b *bench) wantFetch(member string, maxRecords int64, want ...Acquired) {
	b.Helper()
	if got := b.fetch(member, maxRecords); !slices.Equal(got, want) {
		b.Fatalf("%s gets %v, want %v", member, got, want)
	}
}

func (b *bench) ack(member string, first, last int64, answer int8) Ticket {
	b.Helper()
	ticket, err := b.q.Acknowledge(b.now, member, []Ack{{first, last, []int8{answer}}})
	if err != nil {
		b.Fatal(err)
	}
	return ticket
}

func (b *bench) pass(ms int64) {
	b.now.TickMs += ms
	b.q.Tick(b.now)
}

func TestOneSlowRecordStopsNothing(t *testing.T) {
	b := newBench(t, 1, nil)
	b.wantFetch("slow", 1, Acquired{0, 0, 1})
	for at := int64(1); at < 5000; at++ {
		b.wantFetch("w", 1, Acquired{at, at, 1})
		b.ack("w", at, at, Accept)
		b.store()
	}
	if r := b.q.Report(b.now, 6000); len(b.q.runs) != 2 || r.Held != 1 || r.Finished != 4999 || r.Waiting != 1000 || r.Runs[0].Member != "slow" {
		t.Errorf("%d runs: %+v", len(b.q.runs), r)
	}
	b.ack("slow", 0, 0, Accept)
	if w := b.store(); w.Start != 5000 || len(w.Batches) != 0 {
		t.Errorf("%+v", w)
	}
}

func TestUnfinishedRecordsFillTheQueue(t *testing.T) {
	b := newBench(t, 60, nil)
	b.wantFetch("w", 1, Acquired{0, 59, 1})
	b.wantFetch("w", 1, Acquired{60, 119, 1})
	b.wantFetch("w", 1)
	if !b.q.Report(b.now, 500).Full {
		t.Error("the report does not say that the queue is full")
	}
}

// A range takes 20 bytes, and a record of the state topic at most 1 MiB.
func TestHugeBatchCannotMakeAStateTooLargeToStore(t *testing.T) {
	const records = 100_000
	b := newBench(t, records, nil)
	for next := int64(0); next < records; {
		got := b.fetch("w", 500)
		if len(got) != 1 || got[0].First != next {
			t.Fatalf("at %d the worker gets %v", next, got)
		}
		answers := slices.Repeat([]int8{Reject, Accept}, records/2)[:got[0].Last-next+1]
		if _, err := b.q.Acknowledge(b.now, "w", []Ack{{next, got[0].Last, answers}}); err != nil {
			t.Fatal(err)
		}
		if n := len(b.q.runs); n*20 > 1<<20 {
			t.Fatalf("the state has %d ranges", n)
		}
		b.store()
		next = got[0].Last + 1
	}
}

func TestQueueTrap04_LockDoesNotExpireWhileItsAcceptIsWritten(t *testing.T) {
	b := newBench(t, 1, nil)
	b.fetch("w", 1)
	ticket := b.ack("w", 0, 0, Accept)
	if _, ok := b.q.NextWrite(); !ok || b.q.Settled(ticket) {
		t.Fatal("the accept is settled without a write")
	}
	b.pass(10_000)
	b.wantFetch("other", 1, Acquired{1, 1, 1})
	if b.q.Written(); !b.q.Settled(ticket) {
		t.Error("the accept is not settled")
	}
}

func TestRetriesWaitLongerEachTime(t *testing.T) {
	b := newBench(t, 1, func(c *Config) { c.BackoffMs, c.MaxLocks = 100, 1 })
	for delivery, waitMs := range []int64{100, 200, 400} {
		b.wantFetch("w", 1, Acquired{0, 0, int16(delivery) + 1})
		b.ack("w", 0, 0, Release)
		b.store()
		b.pass(waitMs - 1)
		b.wantFetch("w", 1)
		b.pass(1)
	}
}

// The worker crashes whenever it gets offset 5.
func TestPoisonousRecordIsSeparatedFromItsNeighbours(t *testing.T) {
	for limit := int16(2); limit <= 10; limit++ {
		b := newBench(t, 16, func(c *Config) { c.MaxLocks, c.DeliveryLimit = 1, limit })
		for i := 0; b.q.Start() < 16 && i < 100; i++ {
			for _, r := range b.fetch("w", 500) {
				if r.Last < 5 || r.First > 5 {
					b.ack("w", r.First, r.Last, Accept)
				}
			}
			b.q.Leave(b.now, "w")
			b.store()
		}
		want := []sharereport.Loss{{First: 5, Last: 5, Reason: sharereport.LossExhausted, Deliveries: limit}}
		if !slices.Equal(b.q.notes.Losses, want) || b.q.Start() != 16 {
			t.Errorf("with %d deliveries at %d, given up: %+v", limit, b.q.Start(), b.q.notes.Losses)
		}
	}
}

func TestRejectionWaitsForItsLetterAndThenForItsWrite(t *testing.T) {
	b := newBench(t, 1, func(c *Config) { c.DeadLetters = true })
	b.fetch("w", 1)
	ticket := b.ack("w", 0, 0, Reject)
	letters, _ := b.q.NextLetters()
	if b.store(); b.q.Settled(ticket) || b.q.Start() != 0 || !slices.Equal(letters, []Letter{{0, 0, 1, sharereport.LossRejected}}) {
		t.Fatalf("before the letter %v, the queue is at %d", letters, b.q.Start())
	}
	if b.q.LettersDone(b.now, true); b.q.Settled(ticket) {
		t.Fatal("the rejection is settled without a write")
	}
	if w := b.store(); !b.q.Settled(ticket) || w.Start != 1 || !w.Notes.Losses[0].Lettered {
		t.Errorf("%+v", w)
	}
}

func TestQueueTrap06_RetentionPassesHeldRecords(t *testing.T) {
	b := newBench(t, 4, nil)
	b.fetch("w", 1)
	b.q.LogStartMoved(b.now, 10)
	b.ack("w", 0, 1, Accept)
	w := b.store()
	b.ack("w", 2, 3, Accept)
	if w.Start != 10 || w.Notes.Expired != 10 || w.Notes.GivenUp != 0 {
		t.Errorf("%+v with %+v", w, w.Notes)
	}
	b.wantFetch("w", 1, Acquired{10, 11, 1}) // the start lies within a batch
}

func TestQueueTrap02_RewindDeliversNewRecordsAtFinishedOffsets(t *testing.T) {
	b := newBench(t, 1, nil)
	b.q = Load(b.q.Config, 2, Stored{Start: 8, Batches: []recordschema.StateBatch{{First: 9, Last: 12, State: recordschema.Acknowledged, Deliveries: 1}}})
	b.q.Rewind(5)
	b.wantFetch("w", 1)
	if w := b.store(); !w.Replace || w.Start != 5 || len(w.Batches) != 0 || w.Notes.LeaderEpoch != 2 {
		t.Errorf("%+v", w)
	}
	b.wantFetch("w", 1, Acquired{5, 5, 1})
}

func TestAcknowledgementsCountAllOrNotAtAll(t *testing.T) {
	b := newBench(t, 2, nil)
	b.fetch("w", 1)
	b.fetch("other", 1)
	if _, err := b.q.Acknowledge(b.now, "w", []Ack{{0, 2, []int8{Accept}}}); kerrors.CodeOf(err) != kerrors.InvalidRecordState || b.q.Report(b.now, 4).Held != 4 {
		t.Errorf("%v: %+v", err, b.q.Report(b.now, 4))
	}
	for _, bad := range [][]Ack{
		{{1, 0, []int8{Accept}}}, {{0, 2, []int8{Accept, Accept}}}, {{0, 0, nil}}, {{0, 0, []int8{Renew}}}, {{0, 0, []int8{9}}},
		{{0, 1, []int8{Accept}}, {1, 1, []int8{Accept}}}, {{-1, 0, []int8{Accept}}},
	} {
		if kerrors.CodeOf(CheckAcks(bad, false)) != kerrors.InvalidRequest {
			t.Errorf("%v passes", bad)
		}
	}
}

func TestSessionTakesItsPartitionsInTurn(t *testing.T) {
	s, p := NewSession(), func(n int32) types.PartitionKey { return types.PartitionKey{Partition: n} }
	if err := s.Update([]types.PartitionKey{p(0), p(1), p(0), p(2)}, []types.PartitionKey{p(1)}); err != nil {
		t.Fatal(err)
	}
	if first, second := s.Turn(), s.Turn(); !slices.Equal(slices.Concat(first, second), []types.PartitionKey{p(0), p(2), p(2), p(0)}) {
		t.Errorf("%v, then %v", first, second)
	}
	if s.Advance(1) != nil || kerrors.CodeOf(s.Advance(1)) != kerrors.InvalidShareSessionEpoch {
		t.Error("an epoch counts twice, or not at all")
	}
}

func TestRangesEndWithTheBatchThatReachesBatchSize(t *testing.T) {
	batches := []Batch{{First: 0, Last: 1}, {First: 2, Last: 3}, {First: 4, Last: 9}, {First: 10, Last: 10}}
	for _, c := range []struct {
		batchSize int64
		exact     bool
		want      []Acquired
	}{
		{1, false, []Acquired{{0, 1, 1}, {2, 3, 1}, {4, 9, 1}, {10, 10, 1}}},
		{4, false, []Acquired{{0, 3, 1}, {4, 9, 1}, {10, 10, 1}}},
		{5, false, []Acquired{{0, 9, 1}, {10, 10, 1}}},
		{0, false, []Acquired{{0, 10, 1}}},
		{1, true, []Acquired{{0, 10, 1}}},
	} {
		b := newBench(t, 1, nil)
		want := Want{Holder: &Holder{Member: "w"}, MaxRecords: 50, BatchSize: c.batchSize, Exact: c.exact}
		if got := b.q.Acquire(b.now, want, 0, batches).Ranges; !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
