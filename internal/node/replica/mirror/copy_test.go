package mirror

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const ourEpoch = 3

// batch has a record with the value at each of the offsets from o.BaseOffset on.
func batch(o record.BuilderOptions, records int, value string) record.Batch {
	b := record.NewBuilder(o)
	for i := range records {
		b.Append(1000, fmt.Append(nil, i), []byte(value))
	}
	built, _ := b.Build()
	return built
}

// without returns a batch as the cleaner leaves it when it has removed its first record.
func without(b record.Batch) record.Batch {
	left := record.NewBuilder(record.BuilderOptions{BaseOffset: b.BaseOffset()})
	for r := range b.Records(len(b)) {
		if r.Offset > b.BaseOffset() {
			left.AppendWithOffset(r.Offset, r.Timestamp, r.Key, r.Value)
		}
	}
	built, _ := left.Build()
	return built
}

// log is one side of a copy.
type log struct {
	start, end int64
	batches    []record.Batch
}

func (l *log) write(records int, value string) {
	l.add(batch(record.BuilderOptions{BaseOffset: l.end, LeaderEpoch: 50}, records, value))
}

func (l *log) add(b record.Batch) {
	l.batches = append(l.batches, b)
	l.end = b.NextOffset()
}

// keep leaves the first n batches.
func (l *log) keep(n int) {
	l.end = l.batches[n].BaseOffset()
	l.start = min(l.start, l.end)
	l.batches = slices.Clip(l.batches[:n])
}

func (l *log) answer(offset int64, maxBytes int) Answer {
	if offset < l.start || offset > l.end {
		return Answer{Code: kerrors.OffsetOutOfRange}
	}
	a := Answer{LogStart: l.start, HighWatermark: l.end, LastStable: l.end, First: true}
	for _, b := range l.batches {
		if b.NextOffset() > offset {
			if len(a.Records) == 0 {
				maxBytes = max(maxBytes, len(b))
			}
			a.Records = append(a.Records, b...)
		}
	}
	a.Records = a.Records[:min(len(a.Records), maxBytes)]
	return a
}

// pair runs a Copy between two logs.
type pair struct {
	*Copy
	source, copy log
	state        mirroring.State
	nowMs        int64
	open         []int64
}

// copied returns a pair that has copied batches of so many records.
func copied(sizes ...int) *pair {
	p := &pair{Copy: New(), state: mirroring.Following}
	for _, n := range sizes {
		p.source.write(n, "first")
	}
	p.settle()
	return p
}

func (p *pair) local() Local {
	return Local{State: p.state, Start: p.copy.start, End: p.copy.end, HighWatermark: p.copy.end}
}

func (p *pair) decide(q Question, a Answer) Step {
	tail := Tail{LeaderEpoch: ourEpoch, InTransaction: p.open}
	if n := len(p.copy.batches); n > 0 {
		tail.Last = p.copy.batches[n-1]
	}
	return p.Fetched(p.nowMs, q, a, p.local(), tail)
}

func (p *pair) round(maxBytes int) {
	p.nowMs += maxPauseMs
	q, wait := p.Next(p.nowMs, p.local())
	if wait != NoWait {
		return
	}
	step := p.decide(q, p.source.answer(q.Offset, maxBytes))
	if step.Action == AskBounds {
		step = p.Bounded(p.nowMs, p.source.start, p.source.end, p.local())
	}
	if step.Action == Nothing || !step.Fits(p.local()) {
		return
	}
	if step.Action == StartAgain {
		p.copy = log{start: step.Start, end: step.Start}
	}
	for b := range record.Batches(step.Batches) {
		p.copy.add(b)
	}
	p.Applied(p.nowMs, step, p.copy.end, nil)
}

func (p *pair) settle() {
	for range 4 {
		p.round(1 << 20)
	}
}

func (p *pair) report() mirroring.Report {
	r := mirroring.Ordinary()
	r.State = p.state
	r.End = p.copy.end
	r.HighWatermark = p.copy.end
	p.Describe(&r, p.nowMs, 61_000)
	return r
}

func TestWhatTheLeaderFindsAtTheSource(t *testing.T) {
	lose := func(p *pair) {
		p.source.keep(1)
		p.settle()
	}
	for name, c := range map[string]struct {
		change func(p *pair)
		hold   string
		end    int64
	}{
		"it has grown":        {func(p *pair) { p.source.write(2, "more") }, "", 12},
		"it has lost a batch": {lose, "AHEAD 5", 10},
		"it has it again":     {func(p *pair) { lose(p); p.source.write(5, "first"); p.source.write(1, "more") }, "", 11},
		"other values":        {func(p *pair) { p.source.keep(1); p.source.write(5, "other"); p.source.write(1, "more") }, "DIVERGED", 10},
		"other bounds":        {func(p *pair) { p.source.keep(1); p.source.write(7, "first") }, "DIVERGED", 10},
		"it has compacted the batch": {func(p *pair) {
			p.source.batches[1] = without(p.source.batches[1])
			p.source.write(1, "more")
		}, "", 11},
		"we have compacted the batch": {func(p *pair) { p.copy.batches[1] = without(p.copy.batches[1]); p.source.write(1, "more") }, "", 11},
		"it has compacted another batch": {func(p *pair) {
			p.source.keep(1)
			p.source.add(without(batch(record.BuilderOptions{BaseOffset: 5}, 5, "other")))
		}, "DIVERGED", 10},
		"it has removed the batch":   {func(p *pair) { p.source.write(1, "more"); p.source.batches = p.source.batches[2:] }, "", 11},
		"it starts at our end":       {func(p *pair) { p.source.write(1, "more"); p.source.start = 10 }, "", 11},
		"it starts within the batch": {func(p *pair) { p.source.write(1, "more"); p.source.start = 7 }, "", 11},
		"it starts above our end":    {func(p *pair) { p.source.write(4, "more"); p.source.start = 13 }, "GONE 3", 10},
		"we have no records":         {func(p *pair) { p.copy = log{start: 10, end: 10}; p.source.write(1, "more") }, "", 11},
		"we have no records, and end within its batch": {func(p *pair) {
			p.copy = log{start: 10, end: 10}
			p.source.keep(1)
			p.source.write(7, "other")
		}, "DIVERGED", 10},
		"it has lost a batch, and deleted what came in its place": {func(p *pair) {
			lose(p)
			p.source.write(9, "other")
			p.source.start = 14
			p.state = mirroring.Starting
		}, "DIVERGED", 10},
		"a wrong checksum": {func(p *pair) {
			p.source.write(1, "sound")
			p.source.write(1, "damaged")
			p.source.batches[3][record.HeaderSize+5]++
		}, "UNREADABLE at 11", 11},
		"an old format":            {func(p *pair) { p.source.write(1, "old"); p.source.batches[2][16] = 1 }, "UNREADABLE at 10", 10},
		"a length beyond the log":  {func(p *pair) { p.source.write(1, "long"); p.source.batches[2][9] = 1 }, "UNREADABLE at 10", 10},
		"an offset beyond the log": {func(p *pair) { p.source.write(1, "far"); p.source.batches[2].SetBaseOffset(1 << 40) }, "UNREADABLE at 10", 10},
	} {
		p := copied(5, 5)
		c.change(p)
		p.Interrupted()
		p.settle()
		if r := p.report(); r.HoldText() != c.hold || r.End != c.end || r.Link != mirroring.LinkUp || r.CaughtUp() != (c.hold == "") {
			t.Errorf("%s: %+v, want the hold %q and the end %d", name, r, c.hold, c.end)
		}
	}
}

func TestANewLeaderDropsNoCopyThatItCannotCompare(t *testing.T) {
	p := copied(5, 5)
	p.state = mirroring.Starting
	p.source.keep(1)
	p.settle()
	p.source.write(9, "other")
	p.source.start = 14
	p.Copy = New()
	p.settle()
	if r := p.report(); r.HoldText() != "GONE 4" || p.copy.start != 0 {
		t.Fatalf("the copy starts at %d: %+v", p.copy.start, r)
	}
	for _, p.state = range []mirroring.State{mirroring.Following, mirroring.Starting} { // mirror skip
		p.settle()
	}
	if r := p.report(); r.Hold != "" || p.copy.start != 14 {
		t.Errorf("after a skip, the copy starts at %d: %+v", p.copy.start, r)
	}
}

func TestOnlyTheNamedTopicIsCopied(t *testing.T) {
	want := mirroring.SourceID{ClusterID: "old", TopicID: types.UUID{1}}
	for _, c := range []struct {
		found Found
		hold  mirroring.Hold
		link  mirroring.Link
	}{
		{Found{ID: want, Partitions: 2}, "", mirroring.LinkConnecting},
		{Found{ID: want, Partitions: 1}, mirroring.OtherTopic, mirroring.LinkUp},
		{Found{ID: mirroring.SourceID{ClusterID: "other", TopicID: want.TopicID}, Partitions: 2}, mirroring.OtherTopic, mirroring.LinkUp},
		{Found{ID: mirroring.SourceID{ClusterID: "old", TopicID: types.UUID{2}}, Partitions: 2}, mirroring.OtherTopic, mirroring.LinkUp},
		{Found{ID: mirroring.SourceID{ClusterID: "old"}, Partitions: 2}, mirroring.OtherTopic, mirroring.LinkUp},
		{Found{ID: want, Code: kerrors.UnknownTopicOrPartition}, mirroring.OtherTopic, mirroring.LinkUp},
		{Found{ID: want, Code: kerrors.UnknownTopicOrPartition, NoBrokers: true}, "", mirroring.LinkUnavailable},
		{Found{ID: want, Code: kerrors.TopicAuthorizationFailed}, "", mirroring.LinkDenied},
		{Found{ID: want, Partitions: 2, Leaderless: true}, "", mirroring.LinkUnavailable},
	} {
		p := &pair{Copy: New(), state: mirroring.Following}
		fetches := p.LookedUp(0, want, 1, c.found)
		if r := p.report(); r.Hold != c.hold || r.Link != c.link || fetches != (c.link == mirroring.LinkConnecting) {
			t.Errorf("%+v: %v, %+v", c.found, fetches, r)
		}
	}
}

func TestNoCopiedProducerIsTakenForALocalOne(t *testing.T) {
	const producers = 1000
	first := func(id, offset int64) record.Batch {
		return batch(record.BuilderOptions{BaseOffset: offset, HasProducer: true, ProducerID: id}, 1, "v")
	}
	p := copied()
	for id := range int64(producers) {
		p.source.add(first(id, id))
	}
	p.settle()
	state := producerstate.NewState()
	apply := func(b record.Batch, origin record.Origin) {
		view, _ := producerstate.BatchOf(b)
		if verdict, _, err := state.Apply(view, origin, 0); err != nil || verdict.Duplicate {
			t.Fatalf("the batch of producer %d is dropped as a duplicate: %v", b.ProducerID(), err)
		}
	}
	for _, b := range p.copy.batches {
		apply(b, record.OriginReplication)
	}
	for id := range int64(producers) {
		apply(first(id, producers+id), record.OriginClient)
	}
	if state.Len() != 2*producers {
		t.Errorf("the partition knows %d producers", state.Len())
	}
}

func TestAMarkerThatReturnsEndsTheTransactionOfTheOldCluster(t *testing.T) {
	p := copied(1)
	p.open = []int64{7}
	for _, id := range []int64{7 | mirroring.ProducerIDBit, 8 | mirroring.ProducerIDBit, 7} {
		marker, _ := record.Marker{Producer: record.Producer{ID: id}}.Batch(0)
		marker.SetBaseOffset(p.source.end)
		p.source.add(marker)
	}
	p.settle()
	for i, want := range []int64{7, 8 | mirroring.ProducerIDBit, 7 | mirroring.ProducerIDBit} {
		if b := p.copy.batches[i+1]; b.ProducerID() != want || b.Verify() != nil {
			t.Errorf("marker %d is of producer %d, want %d", i, b.ProducerID(), want)
		}
	}
}

func TestTheLeaderIsAtMostTwoAppendsAheadOfTheCommit(t *testing.T) {
	p := copied(5)
	p.source.write(5, "next")
	p.round(1)
	l := p.local()
	for hw, want := range map[int64]Wait{4: ForCommit, 5: NoWait} {
		l.HighWatermark = hw
		if _, wait := p.Next(p.nowMs, l); wait != want {
			t.Errorf("with the high watermark at %d: %v, want %v", hw, wait, want)
		}
	}
}

func TestTheLagInTime(t *testing.T) {
	p := &pair{Copy: New(), state: mirroring.Following}
	want := func(when string, behindMs int64) {
		t.Helper()
		if r := p.report(); r.BehindMs != behindMs {
			t.Errorf("%s: %+v, want %d ms", when, r, behindMs)
		}
	}
	want("at first", mirroring.Unknown)
	p.source.write(1, "a")
	p.source.write(1, "b")
	p.round(1)
	want("in the history", 60_000)
	p.source.write(1, "c")
	p.round(1)
	want("one answer behind", maxPauseMs)
	p.round(1)
	want("at the end", 0)
	p.Failed(p.nowMs, mirroring.LinkSilent, "no answer")
	p.nowMs += 7000
	want("with a silent source", 7000)
}

// The source loses and deletes records at will. The copy may hold, but never mixes two histories where it could have
// noticed, and loses nothing unless it is starting.
func TestACopyHasOneHistoryAndKeepsIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := copied()
		follows := map[string]string{} // the value before each value, at the source
		valueOf := func(b record.Batch) (value string) {
			for r := range b.Records(len(b)) {
				value = string(r.Value)
			}
			return value
		}
		var deleted int64
		t.Repeat(map[string]func(*rapid.T){
			"write": func(t *rapid.T) {
				value := fmt.Sprint(len(follows))
				follows[value] = ""
				if n := len(p.source.batches); n > 0 {
					follows[value] = valueOf(p.source.batches[n-1])
				}
				p.source.write(rapid.IntRange(1, 3).Draw(t, "records"), value)
			},
			"lose": func(t *rapid.T) {
				if n := len(p.source.batches); n > 0 {
					p.source.keep(rapid.IntRange(max(0, n-2), n-1).Draw(t, "kept"))
					p.Interrupted()
				}
			},
			"delete": func(t *rapid.T) {
				p.source.start = rapid.Int64Range(p.source.start, p.source.end).Draw(t, "start")
				deleted = max(deleted, p.source.start)
			},
			"elect": func(*rapid.T) { p.Copy = New() },
			"state": func(t *rapid.T) { p.state = rapid.SampledFrom(mirroring.States()).Draw(t, "state") },
			"fetch": func(t *rapid.T) {
				before := p.copy
				p.round(rapid.IntRange(1, 300).Draw(t, "bytes"))
				if p.copy.start != before.start && p.state != mirroring.Starting || p.copy.end != before.end && !p.state.Copies() {
					t.Fatalf("%s: the copy has gone from %+v to %+v", p.state, before, p.copy)
				}
				for i := max(1, len(before.batches)); i < len(p.copy.batches); i++ {
					last := p.copy.batches[i-1]
					b := p.copy.batches[i]
					if b.BaseOffset() != last.NextOffset() || follows[valueOf(b)] != valueOf(last) && last.LastOffset() >= deleted {
						t.Fatalf("the batch at %d does not continue the copy", b.BaseOffset())
					}
				}
				if r := p.report(); r.CaughtUp() && r.AnswerAgeMs == 0 && p.copy.end != p.source.end {
					t.Fatalf("%+v, but the source ends at %d", r, p.source.end)
				}
			},
		})
	})
}

// FuzzFetched: whatever a source sends, only sound batches in rising order are appended.
func FuzzFetched(f *testing.F) {
	seed := copied(5, 5, 5).source.batches
	f.Add([]byte(slices.Concat(seed[1], seed[2])), int64(15), true)
	f.Add([]byte(without(seed[1])), int64(10), true)
	f.Add([]byte(seed[2]), int64(15), false)
	f.Fuzz(func(t *testing.T, records []byte, highWatermark int64, compares bool) {
		p := copied(5, 5)
		if compares {
			p.Interrupted()
		}
		q, _ := p.Next(p.nowMs, p.local())
		step := p.decide(q, Answer{HighWatermark: highWatermark, Records: bytes.Clone(records), First: true})
		next := p.copy.end
		for b, err := range record.Batches(step.Batches) {
			if err != nil || b.Verify() != nil || b.BaseOffset() < next || b.PartitionLeaderEpoch() != ourEpoch {
				t.Fatalf("a batch after offset %d is not fit for the log: %v", next, err)
			}
			next = b.NextOffset()
		}
	})
}
