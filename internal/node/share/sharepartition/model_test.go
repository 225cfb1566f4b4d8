package sharepartition

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/sharestate"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var testKey = types.QueueKey{Group: "g", TopicID: types.UUID{1}}

// offset is all that the model knows about one offset.
type offset struct {
	hasRecord bool
	holder    string
	lockEnds  int64
	// accepted is set once a worker has said so, and confirmed once it was told that this is stored.
	accepted, confirmed bool
	// refused is set once a worker was told that its rejection is stored.
	lettered, refused bool
}

// world runs a queue and the real share coordinator beside a model with one entry for each offset.
type world struct {
	t       *rapid.T
	cfg     Config
	now     Now
	log     []Batch
	offsets []offset
	start   int64 // of the log

	shard   *sharestate.Shard
	records int64
	epoch   int32
	q       *Queue
	writing *sharestate.Change
	sent    []sharestate.Change // any of them may arrive again
	letters []Letter
	sending bool
	waiting []waitingAck
}

type waitingAck struct {
	ticket Ticket
	offset int64
	reject bool
}

func newWorld(t *rapid.T) *world {
	w := &world{t: t, now: Now{TickMs: 1}, cfg: Config{
		LockMs: 100, DeliveryLimit: rapid.Int16Range(2, 5).Draw(t, "limit"), MaxLocks: rapid.Int64Range(1, 20).Draw(t, "locks"),
		BackoffMs: rapid.Int64Range(0, 30).Draw(t, "backoff"), MayRenew: true, DeadLetters: rapid.Bool().Draw(t, "letters"),
		StoreArchiving: rapid.Bool().Draw(t, "level 2"),
	}}
	w.shard = sharestate.NewShard(sharestate.Env{UpdatesPerSnapshot: 3, Exists: func(types.PartitionKey) bool { return true }})
	w.commit(w.shard.Initialize(coordinator.Now{}, testKey, 1, sharestate.NotBegun))
	w.elect()
	return w
}

func (w *world) commit(out sharestate.Outcome, err error) sharestate.State {
	if err != nil {
		w.t.Fatal(err)
	}
	for _, r := range out.Records {
		if err := w.shard.Replay(w.records, -1, r.Key, r.Value); err != nil {
			w.t.Fatal(err)
		}
		w.records++
	}
	w.shard.Commit(w.records)
	return out.Response
}

// elect replaces the leader. The new one knows only what is stored.
func (w *world) elect() {
	w.epoch++
	w.writing, w.sending, w.waiting = nil, false, nil
	for i := range w.offsets {
		w.offsets[i].holder = ""
	}
	st := w.commit(w.shard.Read(coordinator.Now{}, testKey, w.epoch))
	if w.q = Begin(w.cfg, w.epoch, 0); st.StartOffset != sharestate.NotBegun {
		notes, _ := sharereport.ParseNotes(st.Notes)
		w.q = Load(w.cfg, w.epoch, Stored{Start: st.StartOffset, Batches: st.Batches, Notes: notes})
	}
}

func (w *world) produce(t *rapid.T) {
	w.offsets = append(w.offsets, make([]offset, rapid.SampledFrom([]int{0, 0, 0, 2}).Draw(t, "hole"))...)
	b := Batch{First: int64(len(w.offsets)), Skip: rapid.IntRange(0, 4).Draw(t, "marker") == 0}
	for range rapid.IntRange(1, 6).Draw(t, "records") {
		w.offsets = append(w.offsets, offset{hasRecord: !b.Skip})
	}
	b.Last = int64(len(w.offsets)) - 1
	w.log = append(w.log, b)
}

func (w *world) fetch(member string, maxRecords int64, exact bool) Delivery {
	w.q.LogStartMoved(w.now, w.start)
	from, ok := w.q.Wanted(w.now)
	var batches []Batch
	for _, b := range w.log {
		if ok && b.Last >= from {
			batches = append(batches, b)
		}
	}
	d := w.q.Acquire(w.now, Want{Holder: &Holder{Member: member}, MaxRecords: maxRecords, Exact: exact}, from, batches)
	if exact && d.Count > maxRecords {
		w.t.Fatalf("%d records for a limit of %d", d.Count, maxRecords)
	}
	for _, r := range d.Ranges {
		for at := r.First; at <= r.Last; at++ {
			o := &w.offsets[at]
			sent := false
			for _, i := range d.Batches {
				sent = sent || batches[i].First <= at && at <= batches[i].Last
			}
			if !sent || !o.hasRecord || o.confirmed || o.refused || o.holder != "" || at < w.start || r.Deliveries > w.cfg.DeliveryLimit {
				w.t.Fatalf("%s gets offset %d in delivery %d (sent: %v): %+v", member, at, r.Deliveries, sent, *o)
			}
			o.holder, o.lockEnds = member, w.now.TickMs+w.cfg.LockMs
		}
	}
	return d
}

func (w *world) acknowledge(member string, first int64, answers []int8) {
	w.q.LogStartMoved(w.now, w.start)
	holds := true
	for i := range answers {
		holds = holds && w.offsets[first+int64(i)].holder == member
	}
	ticket, err := w.q.Acknowledge(w.now, member, []Ack{{first, first + int64(len(answers)) - 1, answers}})
	if holds && err != nil {
		w.t.Fatalf("%s holds offset %d and is refused: %v", member, first, err)
	}
	for i := 0; err == nil && i < len(answers); i++ {
		at := first + int64(i)
		switch o := &w.offsets[at]; {
		case o.holder != member && at >= max(w.q.Start(), w.start):
			w.t.Fatalf("%s has acknowledged offset %d: %+v", member, at, *o)
		case o.holder != member:
		case answers[i] == Renew:
			o.lockEnds = w.now.TickMs + w.cfg.LockMs
		case answers[i] == Accept:
			o.holder, o.accepted, w.waiting = "", true, append(w.waiting, waitingAck{ticket, at, false})
		case answers[i] == Reject:
			o.holder, w.waiting = "", append(w.waiting, waitingAck{ticket, at, true})
		default:
			o.holder = ""
		}
	}
}

func (w *world) release(when func(*offset) bool) {
	for i := range w.offsets {
		if when(&w.offsets[i]) {
			w.offsets[i].holder = ""
		}
	}
}

func (w *world) pass(ms int64) {
	w.now.TickMs += ms
	if due, ok := w.q.NextDeadline(); ok && due <= w.now.TickMs {
		w.q.Tick(w.now)
	}
	w.release(func(o *offset) bool { return o.lockEnds <= w.now.TickMs })
}

// follow does what the engine does after each input.
func (w *world) follow() {
	if letters, ok := w.q.NextLetters(); ok {
		w.letters, w.sending = letters, true
	}
	if wr, ok := w.q.NextWrite(); ok {
		w.writing = &sharestate.Change{StateEpoch: 1, LeaderEpoch: w.epoch, Start: wr.Start, Finished: wr.Finished, Batches: wr.Batches}
		if wr.Notes != nil {
			w.writing.Notes = wr.Notes.Append(nil)
		}
		w.sent = append(w.sent, *w.writing)
	}
	for _, a := range w.waiting {
		if o := &w.offsets[a.offset]; w.q.Settled(a.ticket) {
			o.confirmed, o.refused = o.confirmed || !a.reject, o.refused || a.reject
		}
	}
}

// delayLetters lets the letters fail, and stores what follows from that.
func (w *world) delayLetters(*rapid.T) {
	if w.sending {
		w.q.LettersDelayed()
		w.follow()
		w.sending = false
		w.finishWork()
		w.sending = true
	}
}

func (w *world) finishWork() {
	if w.sending {
		for _, l := range w.letters {
			for at := l.First; at <= l.Last; at++ {
				w.offsets[at].lettered = true
			}
		}
		w.sending = false
		w.q.LettersDone(w.now, true)
	} else if w.writing != nil {
		w.commit(w.shard.Write(coordinator.Now{}, testKey, *w.writing))
		w.writing = nil
		w.q.Written()
	}
}

func (w *world) arriveLate(t *rapid.T) {
	if len(w.sent) == 0 {
		return
	}
	c, before := rapid.SampledFrom(w.sent).Draw(t, "write"), w.commit(w.shard.Summary(testKey))
	out, err := w.shard.Write(coordinator.Now{}, testKey, c)
	if c.LeaderEpoch < w.epoch != (kerrors.CodeOf(err) == kerrors.FencedLeaderEpoch) {
		t.Fatalf("a write of epoch %d in epoch %d: %v", c.LeaderEpoch, w.epoch, err)
	}
	w.commit(out, nil)
	if after := w.commit(w.shard.Summary(testKey)); after.StartOffset < before.StartOffset ||
		after.StartOffset+int64(after.Finished) < before.StartOffset+int64(before.Finished) {
		t.Fatalf("a late write takes the state from %+v back to %+v", before, after)
	}
}

// drain lets one good worker finish all that is left.
func (w *world) drain() {
	w.elect()
	w.log = append(w.log, Batch{First: int64(len(w.offsets)), Last: int64(len(w.offsets)), Skip: true})
	w.offsets = append(w.offsets, offset{})
	for range 20 * len(w.offsets) {
		for _, r := range w.fetch("last", 5, false).Ranges {
			for at := r.First; at <= r.Last; at++ {
				w.acknowledge("last", at, []int8{Accept})
			}
		}
		w.follow()
		w.finishWork()
	}
}

// checkEnd checks that each record was accepted, or is in the stored notes.
func (w *world) checkEnd() {
	st := w.commit(w.shard.Summary(testKey))
	notes, err := sharereport.ParseNotes(st.Notes)
	if err != nil || st.StartOffset != int64(len(w.offsets)) || !w.q.Idle() {
		w.t.Fatalf("the queue stands at %d of %d: %v", st.StartOffset, len(w.offsets), err)
	}
	listed := map[int64]sharereport.Loss{}
	for _, l := range notes.Losses {
		for at := l.First; at <= l.Last; at++ {
			listed[at] = l
		}
	}
	if int64(len(listed)) != notes.GivenUp+notes.Expired {
		w.t.Fatalf("the notes list %d offsets: %+v", len(listed), notes)
	}
	for at, o := range w.offsets {
		l, lost := listed[int64(at)]
		if o.hasRecord && !o.accepted && !lost || lost && l.Reason != sharereport.LossExpired && (o.confirmed || w.cfg.DeadLetters && !o.lettered) {
			w.t.Fatalf("offset %d ends as %+v, and the notes say %+v", at, o, l)
		}
	}
}

// No offset has two holders, no confirmed accept is delivered again, and every record ends as accepted, given
// up or expired.
func TestQueueAgainstAModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		member := func(t *rapid.T) string { return fmt.Sprint(rapid.IntRange(0, 2).Draw(t, "member")) }
		fetch := func(t *rapid.T) {
			w.fetch(member(t), rapid.Int64Range(1, 8).Draw(t, "max"), rapid.Bool().Draw(t, "exact"))
		}
		acknowledge := func(t *rapid.T) {
			var held []int64
			for at, o := range w.offsets {
				if o.holder != "" {
					held = append(held, int64(at))
				}
			}
			if len(held) > 0 {
				first := rapid.SampledFrom(held).Draw(t, "first")
				answers := rapid.SliceOfN(rapid.Int8Range(Accept, Renew), 1, min(3, len(w.offsets)-int(first))).Draw(t, "answers")
				w.acknowledge(rapid.SampledFrom([]string{w.offsets[first].holder, w.offsets[first].holder, "0"}).Draw(t, "by"), first, answers)
			}
		}
		work := func(*rapid.T) { w.finishWork() }
		step := rapid.SampledFrom([]func(*rapid.T){
			w.produce, w.produce, fetch, fetch, fetch, acknowledge, acknowledge, acknowledge, work, work, work, w.arriveLate, w.delayLetters,
			func(t *rapid.T) { w.pass(rapid.Int64Range(1, 120).Draw(t, "ms")) },
			func(t *rapid.T) {
				m := member(t)
				w.q.Leave(w.now, m)
				w.release(func(o *offset) bool { return o.holder == m })
			},
			func(*rapid.T) { w.elect() },
			func(t *rapid.T) {
				w.start = min(w.start+rapid.Int64Range(0, 3).Draw(t, "deleted"), int64(len(w.offsets)))
			},
		})
		for range 120 {
			step.Draw(t, "step")(t)
			w.follow()
		}
		w.drain()
		w.checkEnd()
	})
}
