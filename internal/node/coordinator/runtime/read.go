package runtime

import (
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Read runs op on the shard of tp and calls done exactly once. Records below committed
// are committed, and op must ignore later ones. It must not keep references to the
// core's state.
//
// The committed state must not be older than what a client was told before. That can happen in
// two ways. A new leader may know only an old high watermark, so Read fails with
// COORDINATOR_LOAD_IN_PROGRESS until the loaded records are committed. And a leader that is cut
// off may have a successor, so its answer waits for a write (see Proof).
func Read[S Shard, T any](r *Runtime[S], tp types.TopicPartition, op func(core S, committed int64) (T, error), done func(T, error)) {
	var none T
	r.submit(tp, func(s *shard[S]) {
		if s.committed < s.loadedEnd {
			done(none, kerrors.CoordinatorLoadInProgress)
			return
		}
		v, err := op(s.core, s.committed)
		proof := r.Proof(tp)
		if proof == nil {
			done(v, err)
			return
		}
		s.write(proof, spread{}, func(unproven error) {
			if unproven != nil {
				v, err = none, unproven
			}
			done(v, err)
		})
	}, func(err error) { done(none, err) })
}

// Peek is like Read, for those who can live with an old state. It never waits or writes.
func Peek[S Shard, T any](r *Runtime[S], tp types.TopicPartition, op func(core S) T, done func(T, error)) {
	var none T
	r.submit(tp, func(s *shard[S]) { done(op(s.core), nil) }, func(err error) { done(none, err) })
}

// Proof returns the records to commit before an answer from the state of tp: Options.Proof if
// this broker may have been replaced without knowing it, and none otherwise. The successor was an
// in-sync replica, so nothing commits here once it leads.
func (r *Runtime[S]) Proof(tp types.TopicPartition) []coordinator.Record {
	if r.opts.InDoubt == nil || !r.opts.InDoubt(tp) {
		return nil
	}
	return []coordinator.Record{r.opts.Proof}
}
