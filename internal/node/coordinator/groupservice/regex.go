package groupservice

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// maxResolving is how many regular expressions are matched at the same time. Each uses a
// whole CPU core.
const maxResolving = 2

// matchPatience is how long matching one expression against all topics may take. The
// limit keeps one group from delaying the others.
const matchPatience = 2 * time.Second

// resolve finds the topics that match a group's regular expressions. It runs in the
// background, while the shard continues to serve requests, and then passes the result to
// the shard.
func (s *Service) resolve(t *consumer.RegexTask) {
	s.background(func() {
		start := time.Now()
		for _, e := range t.Expressions {
			if !s.match(t, e) {
				return
			}
		}
		s.opts.Logger.Info("looked for topics that match regular expressions", "group", t.Group, "expressions", len(t.Expressions), "took", time.Since(start))
		s.resolved(t)
	})
}

// match matches one expression. It returns false when the service closes. The token is
// taken for each expression, not for the whole task, so that groups take turns.
func (s *Service) match(t *consumer.RegexTask, expression string) bool {
	select {
	case s.resolving <- struct{}{}:
		defer func() { <-s.resolving }()
	case <-s.stopping.Done():
		return false
	}
	until := time.Now().Add(s.matchPatience)
	if !t.Look(expression, func() bool { return s.stopping.Err() != nil || time.Now().After(until) }) && s.stopping.Err() == nil {
		s.opts.Logger.Warn("a regular expression takes too long: its members keep the topics that it matched before; use a simpler one, or names",
			"group", t.Group, "expression", expression[:min(len(expression), 200)], "gave up after", s.matchPatience)
	}
	return s.stopping.Err() == nil
}

// resolved passes the result to the group's shard. It retries until the shard has taken
// it or has moved to another broker: the shard starts no other task for this group before
// it has the result of this one.
func (s *Service) resolved(t *consumer.RegexTask) {
	tp, err := s.shardOf(t.Group)
	if err != nil {
		return
	}
	taken := false // needs no lock: the operation returns before done is called
	runtime.Write(s.runtime, tp, func(g *group.Shard) (coordinator.Result[bool], error) {
		taken = true
		return g.RegexResolved(s.runtime.Now(), t), nil
	}, func(_ bool, err error) {
		switch {
		case err == nil, kerrors.CodeOf(err) == kerrors.NotCoordinator:
		case taken: // the records could not be written; a later heartbeat starts a new task
			s.opts.Logger.Warn("cannot write what regular expressions match", "group", t.Group, "err", err)
		default:
			s.later(func() { s.resolved(t) })
		}
	})
}
