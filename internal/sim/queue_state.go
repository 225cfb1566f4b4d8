package sim

import (
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/sharestate"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// stateRecord is the content of a record that the share coordinator has written.
type stateRecord coordinator.Record

// stateShard is the model of shareservice, around the real core of the share coordinator.
type stateShard struct {
	*leadership
	core      *sharestate.Shard
	committed int64
}

// stateOperation is a request as the core runs it.
type stateOperation func(*stateShard) (sharestate.Outcome, error)

type stateAnswer struct {
	sharestate.State
	err error
}

// stateShard returns the share coordinator of a leader of queueStateTopic. The first call loads it from
// what pruning has left of the log.
func (l *leadership) stateShard() *stateShard {
	if l.states == nil {
		env := sharestate.Env{UpdatesPerSnapshot: 5, Exists: func(types.PartitionKey) bool { return true }}
		l.states = &stateShard{leadership: l, core: sharestate.NewShard(env)}
		for _, rec := range l.log.records {
			if c, ok := rec.content.(stateRecord); ok {
				l.w.must(l.states.core.Replay(rec.offset, -1, c.Key, c.Value))
			}
		}
	}
	return l.states
}

// commit appends a record with acks=all, and tells done whether it got committed. It returns false, and does
// not call done, if the record was refused.
func (l *leadership) commit(content any, done func(ok bool)) bool {
	offset := l.log.end()
	if l.produce(-1, content); l.log.end() == offset {
		return false
	}
	l.await(partition.Append{NextOffset: offset + 1}, writeTimeoutMs, func(code kerrors.Code) { done(code == kerrors.None) })
	return true
}

// run answers when the record of op is committed. An operation without one gets the proof that a server
// writes when it may have been replaced.
func (s *stateShard) run(op stateOperation, answer func(*stateAnswer)) {
	out, err := op(s)
	rec, offset := append(out.Records, sharestate.Proof())[0], s.log.end()
	if len(out.Records) > 1 {
		s.w.violated("the model of the share coordinator expects one record for a request, not %d", len(out.Records))
	}
	appended := s.commit(stateRecord(rec), func(ok bool) {
		if !ok {
			answer(nil)
			return
		}
		s.committed = max(s.committed, offset+1)
		s.core.Commit(s.committed)
		answer(&stateAnswer{out.Response, err})
		if s.w.chance(20) {
			s.deleteBelow(s.core.Needed())
		}
	})
	if !appended {
		answer(nil)
		return
	}
	s.w.must(s.core.Replay(offset, -1, rec.Key, rec.Value))
}

// insist sends a request to the leader of a topic until it is answered or the queue is dropped. The network
// keeps a copy of some attempts, and delivers it much later.
func insist[R any](e *queueEngine, topic int, serve func(*leadership, func(*R)), done func(*R)) {
	w := e.w
	var to *process
	if p, ok := e.broker.image.Topics.Partition(w.topics[topic].id, 0); ok && p.Leader != partition.NoLeader {
		to = w.node(p.Leader).process
	}
	arrive := func(answer func(*R)) {
		if l := to.leading(topic); l != nil {
			serve(l, answer)
		} else {
			answer(nil)
		}
	}
	if w.chance(8) {
		w.after(w.drawDurationMs(), func() { arrive(func(*R) {}) })
	}
	call(e.broker.process, to, arrive, func(r *R) {
		switch {
		case e.dropped():
		case r == nil:
			e.after(retryMs, func() { insist(e, topic, serve, done) })
		default:
			done(r)
		}
	})
}

func (e *queueEngine) askState(op stateOperation, done func(*stateAnswer)) {
	insist(e, queueStateTopic, func(l *leadership, answer func(*stateAnswer)) { l.stateShard().run(op, answer) }, done)
}
