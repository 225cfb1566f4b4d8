package fetchsession

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// topicIDVersion is the first Fetch version with topic ids instead of names.
const topicIDVersion = 13

// maxTopicNameBytes is the length of the longest valid topic name.
const maxTopicNameBytes = 249

// Request is the session part of a Fetch request.
type Request struct {
	NowMs     int64
	Version   int16
	SessionID int32
	Epoch     int32
	Follower  bool
	// Owner is the client's principal. For any other, the session does not exist.
	Owner      principal.Principal
	Partitions []Partition
	Forgotten  []types.TopicIDPartition
	// With ChangesOnly, the caller remembers the session's partitions itself. Context.Partitions then
	// returns only those of this request, and nothing looks at the others.
	ChangesOnly bool
	// TopicName returns the name of a topic id, if it is known. It may be nil.
	TopicName func(types.UUID) (string, bool)
}

type kind int8

const (
	sessionless kind = iota
	full
	incremental
)

// Context is one Fetch request, together with its session if it has one.
type Context struct {
	cache      *Cache
	kind       kind
	session    *session
	epoch      int32 // of the request
	partitions []Partition
	owner      principal.Principal
	privileged bool
	useIDs     bool
}

// Begin interprets the session id and epoch of a request:
//
//	epoch -1   fetch without a session, and close the session with this id if there is one
//	epoch  0   the same, but open a new session if the cache has room
//	other      continue the session, if this is the epoch that it expects
//
// If Begin returns an error code, the response is that code with session id 0 and no
// partitions.
func (c *Cache) Begin(r Request) (*Context, kerrors.Code) {
	x := &Context{cache: c, epoch: r.Epoch, partitions: r.Partitions, owner: r.Owner, privileged: r.Follower, useIDs: r.Version >= topicIDVersion}
	s, ok := c.sessions[r.SessionID]
	ok = ok && s.owner == r.Owner
	if r.Epoch == initialEpoch || r.Epoch == finalEpoch {
		if ok {
			c.remove(s)
		}
		if r.Epoch == initialEpoch {
			x.kind = full
		}
		return x, kerrors.None
	}
	switch {
	case !ok:
		return nil, kerrors.FetchSessionIDNotFound
	case s.epoch != r.Epoch:
		return nil, kerrors.InvalidFetchSessionEpoch
	case s.usesTopicIDs != x.useIDs:
		return nil, kerrors.FetchSessionTopicIDError
	}
	if !c.change(s, &r) {
		// The session has become too large. After this error the client sends a full
		// request, which is served without a session if it is still too large.
		c.remove(s)
		return nil, kerrors.FetchSessionIDNotFound
	}
	if len(s.partitions) == 0 {
		c.remove(s)
		return x, kerrors.None
	}
	s.epoch = nextEpoch(s.epoch)
	c.touch(s, r.NowMs)
	s.resolve(r.TopicName)
	x.kind, x.session = incremental, s
	if r.ChangesOnly {
		return x, kerrors.None
	}
	x.partitions = make([]Partition, 0, len(s.partitions))
	for e := s.order.Front(); e != nil; e = e.Next() {
		x.partitions = append(x.partitions, e.Value.(*cached).req)
	}
	return x, kerrors.None
}

// change adds and removes the partitions that the request names. It returns false if the
// session or the cache then exceeds its limits.
func (c *Cache) change(s *session, r *Request) bool {
	if len(r.Partitions) > c.opts.MaxSessionPartitions || len(r.Forgotten) > c.opts.MaxSessionPartitions || hasOversizedName(r.Partitions) {
		return false
	}
	for _, p := range r.Partitions {
		s.put(p)
	}
	for _, tp := range r.Forgotten {
		s.forget(tp)
	}
	return len(s.partitions) <= c.opts.MaxSessionPartitions && c.partitions-s.size+len(s.partitions) <= c.opts.MaxPartitions
}

// hasOversizedName reports whether a name is too long for any topic. A session must not keep such a name: the
// limits count partitions, and a request can spend 32 KiB on the name of each.
func hasOversizedName(partitions []Partition) bool {
	return slices.ContainsFunc(partitions, func(p Partition) bool { return len(p.TP.Topic) > maxTopicNameBytes })
}

// Partitions returns the partitions to fetch, in the order in which to fill the response.
func (x *Context) Partitions() []Partition { return x.partitions }

// Filter returns the session id of the response, and for each entry of answers whether
// the response lists it. If another request has used the session in the meantime, Filter
// returns an error code for the whole response, which then lists nothing.
func (x *Context) Filter(nowMs int64, answers []Answer) (sessionID int32, listed []bool, code kerrors.Code) {
	listed = make([]bool, len(answers))
	switch x.kind {
	case incremental:
		return x.filterIncremental(answers, listed)
	case full:
		sessionID = x.open(nowMs, answers)
	}
	for i := range listed {
		listed[i] = true
	}
	return sessionID, listed, kerrors.None
}

func (x *Context) filterIncremental(answers []Answer, listed []bool) (int32, []bool, kerrors.Code) {
	s := x.session
	if s.epoch != nextEpoch(x.epoch) {
		return s.id, listed, kerrors.InvalidFetchSessionEpoch
	}
	for i := range answers {
		if s.partitions == nil { // the session was removed, and with it what the client knows already
			listed[i] = true
			continue
		}
		c, ok := s.partitions[keyOf(answers[i].TP)]
		if !ok || !c.mustSend(&answers[i]) {
			continue
		}
		listed[i] = true
		if answers[i].RecordsBytes > 0 {
			s.order.MoveToBack(c.place) // next time, the others are read first
		}
	}
	return s.id, listed, kerrors.None
}

// open creates a session with the partitions of a full request and returns its id. It
// returns 0 if the cache has no room, or a topic name is oversized.
func (x *Context) open(nowMs int64, answers []Answer) int32 {
	if hasOversizedName(x.partitions) {
		return invalidID
	}
	s, ok := x.cache.create(nowMs, x.owner, x.privileged, x.useIDs, len(answers))
	if !ok {
		return invalidID
	}
	asked := make(map[key]int, len(x.partitions))
	for i := range x.partitions {
		asked[keyOf(x.partitions[i].TP)] = i
	}
	for i := range answers {
		a := &answers[i]
		at, ok := asked[keyOf(a.TP)]
		if !ok {
			continue
		}
		c := s.put(x.partitions[at])
		c.highWatermark, c.logStart = a.HighWatermark, a.LogStartOffset
	}
	x.cache.touch(s, nowMs)
	return s.id
}
