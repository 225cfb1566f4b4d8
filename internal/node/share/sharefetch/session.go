package sharefetch

import (
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

type sessionKey struct{ group, member string }

// session is the fetches of one member over one connection. Manager.mu guards it.
type session struct {
	key    sessionKey
	serial int64 // see Manager.opened
	client sessionClient
	holder *sharepartition.Holder
	core   *sharepartition.Session
	// queues are all that the member may hold records of. Each counts the session as a user.
	queues   map[types.PartitionKey]*queue
	settings *settings
	// last is the newest request, which may still wait.
	last  *request
	ended chan struct{}
}

// enter finds or opens the session of a request, and makes that its newest. It returns the one before.
func (m *Manager) enter(r *request, in *Request) (before *request, err error) {
	key := sessionKey{in.Group, in.Holder.Member}
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sessions[key]
	switch {
	case m.stopping.Err() != nil:
		err = kerrors.ShareSessionNotFound
	case in.Epoch == sharepartition.OpenEpoch:
		s, err = m.open(key, in)
	case s == nil:
		err = kerrors.ShareSessionNotFound
	case in.Epoch != sharepartition.CloseEpoch:
		err = s.core.Advance(in.Epoch)
	}
	if err == nil {
		err = s.core.Update(in.Add, in.Forget)
	}
	if err != nil {
		return nil, err
	}
	if im := m.opts.Image(); s.settings == nil || s.settings.im != im {
		s.settings = m.settingsOf(im, key.group)
	}
	if in.Fetch != nil && in.Epoch != sharepartition.CloseEpoch {
		r.wanted = s.core.Turn()
	}
	r.session, r.settings = s, s.settings
	before, s.last = s.last, r
	return before, nil
}

// open begins a session. It takes over what an earlier one of the member holds. The caller holds m.mu.
func (m *Manager) open(key sessionKey, in *Request) (*session, error) {
	old := m.sessions[key]
	client := sessionClient{in.Owner, in.Gone}
	if old == nil && len(m.sessions) >= m.opts.MaxSessions {
		victim := displaced(m.sessions, client)
		if victim == nil {
			return nil, kerrors.New(kerrors.ShareSessionLimitReached, "this broker has %d share sessions (group.share.max.share.sessions)", len(m.sessions))
		}
		m.work.Go(m.remove(victim))
	}
	s := &session{
		key: key, serial: m.opened.Add(1), client: client, holder: new(in.Holder), core: sharepartition.NewSession(),
		queues: map[types.PartitionKey]*queue{}, ended: make(chan struct{}),
	}
	if old != nil {
		s.queues, s.last, old.queues = old.queues, old.last, nil
		close(old.ended)
	}
	m.sessions[key] = s
	gone := in.Gone
	m.work.Go(func() {
		select {
		case <-gone:
			m.end(s)
		case <-m.stopping.Done():
			m.end(s)
		case <-s.ended:
		}
	})
	return s, nil
}

// end closes a session, and releases what its member holds.
func (m *Manager) end(s *session) {
	m.mu.Lock()
	if m.sessions[s.key] != s {
		m.mu.Unlock()
		return
	}
	release := m.remove(s)
	m.mu.Unlock()
	release()
}

// remove takes a session out of the table. The caller holds m.mu, and must call release without it.
func (m *Manager) remove(s *session) (release func()) {
	delete(m.sessions, s.key)
	close(s.ended)
	queues, last := s.queues, s.last
	s.queues = nil
	return func() {
		last.stopFetching() // first, or it could acquire after the release
		for _, q := range queues {
			q.leave(s.key.member)
		}
	}
}

// use returns the queue of a session's group for a partition that this broker leads, and loads it if necessary.
func (m *Manager) use(s *session, tp types.TopicIDPartition) (*queue, error) {
	led, code := m.opts.Replicas.Lead(tp)
	if code != kerrors.None {
		return nil, code
	}
	at := types.PartitionKey{TopicID: tp.TopicID, Partition: tp.Partition}
	key := types.QueueKey{Group: s.key.group, TopicID: tp.TopicID, Partition: tp.Partition}
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.queues == nil || m.stopping.Err() != nil {
		return nil, kerrors.NotLeaderOrFollower // the session has ended
	}
	q := m.queues[key]
	switch {
	case q != nil && q.led.Epoch > led.Epoch:
		return nil, kerrors.NotLeaderOrFollower
	case q != nil && q.led == led && q.life.Err() == nil && (s.queues[at] == q || q.join()):
	default: // one of an earlier epoch notices that by itself
		q = m.newQueue(key, tp.Topic, led)
		m.queues[key] = q
	}
	s.queues[at] = q
	return q, nil
}

// forget removes a queue that was dropped from the table.
func (m *Manager) forget(q *queue) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.queues[q.key] == q {
		delete(m.queues, q.key)
	}
}
