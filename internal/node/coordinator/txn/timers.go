package txn

import (
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/timeline"
)

// timer is a task for an id. A task looks at the state first, because the record that made
// it necessary may have been reverted.
type timer struct {
	task task
	id   string
}

type task int8

const (
	timeOut task = iota
	noteAge
	finish
	resume
	expireIDs // for the whole shard
)

// writePauseMs is the time between two writes of the same task.
const writePauseMs = 500

// Loaded sets the timers. Each open transaction gets what its record has left of the timeout. The time without a
// coordinator does not count, because its producer could not end it then.
func (s *Shard) Loaded(now coordinator.Now) coordinator.Output {
	s.firstProducerID = s.env.Image().Configs.FirstProducerID()
	for _, id := range s.idsWhere(func(st State) bool { return st.Status == Ongoing || st.ending() }) {
		switch st, _ := s.latest(id); {
		case st.ending():
			s.timers.Set(timer{finish, id}, now.TickMs)
		case s.isFromBeforeRestore(st.Producer):
			s.timers.Set(timer{timeOut, id}, now.TickMs)
		default:
			s.startTimeout(now, id, max(int64(st.TimeoutMs)-st.ageMs(), 0))
		}
	}
	s.timers.Set(timer{task: expireIDs}, now.TickMs+s.env.Config.IDCheckIntervalMs)
	return coordinator.Output{}
}

// startTimeout has a transaction aborted at the first check after its timeout. Kafka checks every
// transaction.abort.timed.out.transaction.cleanup.interval.ms. So a producer that is always a little
// late, or has to reconnect, usually commits there, and an exact timeout would stop it for good.
func (s *Shard) startTimeout(now coordinator.Now, id string, leftMs int64) {
	intervalMs := s.env.Config.HangingCheckIntervalMs
	checks := (now.TickMs + leftMs + intervalMs - 1) / intervalMs
	s.timers.Set(timer{timeOut, id}, checks*intervalMs)
	s.timers.Set(timer{noteAge, id}, now.TickMs+noteAgeMs)
}

// noteAgeMs is how often the age of an open transaction is stored. A change of the coordinator loses at most that much.
const noteAgeMs = 10_000

// noteAge stores that a transaction has become older, so that the next coordinator goes on from there. Kafka compares its
// wall clock with the start, and so aborts a healthy transaction if that clock, or the one before it, is wrong.
func (s *Shard) noteAge(now coordinator.Now, id string) coordinator.Output {
	st, _ := s.latest(id)
	if st.Status != Ongoing {
		return coordinator.Output{}
	}
	s.timers.Set(timer{noteAge, id}, now.TickMs+noteAgeMs)
	st.updatedMs = st.StartedMs + st.ageMs() + noteAgeMs
	return s.store(now, id, st)
}

func (s *Shard) idsWhere(match func(State) bool) (ids []string) {
	for id, st := range s.states.All(timeline.Latest) {
		if match(st) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// NextTimer returns when the next timer is due.
func (s *Shard) NextTimer() (tickMs int64, ok bool) { return s.timers.NextMs() }

// FireTimer runs one timer that is due. It returns false if there is none.
func (s *Shard) FireTimer(now coordinator.Now) (out coordinator.Output, fired bool) {
	t, fired := s.timers.Pop(now.TickMs)
	if !fired {
		return out, false
	}
	switch t.task {
	case timeOut:
		out = s.timeOut(now, t.id)
	case noteAge:
		out = s.noteAge(now, t.id)
	case finish:
		out = s.finish(now, t.id)
	case resume:
		s.resume(t.id)
	case expireIDs:
		out = s.expireIDs(now)
	}
	return out, true
}

func (s *Shard) timeOut(now coordinator.Now, id string) coordinator.Output {
	st, _ := s.latest(id)
	if st.Status == Ongoing || st.ending() && s.deliveries[id] == nil {
		s.timers.Set(timer{timeOut, id}, now.TickMs+writePauseMs) // the log may refuse the Prepare record
	}
	late, kind := st.Producer, TimedOut
	if s.isFromBeforeRestore(late) {
		kind = CutByRestore
	}
	if st.Status != Ongoing || !s.fence(&st) {
		return coordinator.Output{}
	}
	out := s.prepare(now, id, st)
	out.Effects = append(out.Effects, effect(func(_ coordinator.Now, err error) coordinator.Output {
		if err == nil {
			s.env.Observe(Event{Kind: kind, ID: id, Producer: late})
		}
		return coordinator.Output{}
	}))
	return out
}

// expireBatch bounds the tombstones of one turn.
const expireBatch = 10_000

// ExpireNow brings the next check for expired ids forward.
func (s *Shard) ExpireNow(now coordinator.Now) { s.timers.Set(timer{task: expireIDs}, now.TickMs) }

// expireIDs forgets the ids that were not used for transactional.id.expiration.ms.
func (s *Shard) expireIDs(now coordinator.Now) coordinator.Output {
	afterMs, mayExpire := s.env.Config.IDExpirationMs, true
	if s.env.Expiry != nil {
		afterMs, mayExpire = s.env.Expiry(now.WallMs)
	}
	ids := s.idsWhere(func(st State) bool {
		isIdle := st.Status != Ongoing && !st.ending()
		return mayExpire && isIdle && now.WallMs-st.updatedMs >= afterMs
	})
	pauseMs := s.env.Config.IDCheckIntervalMs
	if len(ids) > expireBatch {
		ids, pauseMs = ids[:expireBatch], writePauseMs
	}
	s.timers.Set(timer{task: expireIDs}, now.TickMs+pauseMs)
	out := coordinator.Output{NonAtomic: true}
	for _, id := range ids {
		out.Records = append(out.Records, coordinator.Record{Key: encodeKey(id)})
	}
	return out
}

// maxDeferred bounds the waiting requests of one id. A producer has one for each broker.
const maxDeferred = 100

// Defer reports whether a request should wait because the id's last transaction is still
// ending. If so, the shard calls again exactly once: when the transaction is complete, or
// after Config.DeferMaxMs. again must queue the request, not run it.
//
// A busy producer meets this case with every transaction. Kafka answers
// CONCURRENT_TRANSACTIONS, and the pause before the retry is far longer than the markers take.
func (s *Shard) Defer(now coordinator.Now, id string, again func()) bool {
	if st, _ := s.latest(id); !st.ending() || len(s.deferred[id]) >= maxDeferred {
		return false
	}
	if len(s.deferred[id]) == 0 {
		s.timers.Set(timer{resume, id}, now.TickMs+s.env.Config.DeferMaxMs)
	}
	s.deferred[id] = append(s.deferred[id], again)
	return true
}

func (s *Shard) resume(id string) {
	waiting := s.deferred[id]
	delete(s.deferred, id)
	s.timers.Cancel(timer{resume, id})
	for _, again := range waiting {
		again()
	}
}

// Unload lets the deferred requests go on, to be refused by the runtime.
func (s *Shard) Unload() []coordinator.Effect {
	for _, id := range slices.Sorted(maps.Keys(s.deferred)) {
		s.resume(id)
	}
	return nil
}
