package rest

import (
	"iter"
	"slices"
	"strconv"

	"github.com/tidemark-io/tidemark/internal/node/registry"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// holders yields the versions that have the id or the GUID of a request.
type holders func(*registry.State) iter.Seq[*registry.Version]

func noHolders(*registry.State) iter.Seq[*registry.Version] {
	return slices.Values([]*registry.Version(nil))
}

// withID is for the id in the path. Its context is the one in which the parameter subject has that id, or else the one
// that this parameter or the path names.
func (q *request) withID() holders {
	id, err := strconv.ParseInt(q.args[0], 10, 32)
	if err != nil {
		return noHolders
	}
	return func(s *registry.State) iter.Seq[*registry.Version] {
		context, _ := s.ContextOfID(int32(id), q.qualify(q.query.Get("subject")))
		return s.WithID(context, int32(id))
	}
}

func (q *request) withGUID() holders {
	guid, ok := registry.ParseGUID(q.args[0])
	if !ok {
		return noHolders
	}
	return func(s *registry.State) iter.Seq[*registry.Version] { return s.WithGUID(guid) }
}

// known is like current, but does not catch up if the client may read the schema by what this broker knows. So
// consumers go on while the cluster is in trouble.
func (q *request) known(of holders) (*registry.State, *registry.Version, error) {
	state := q.Store.Known()
	if state == nil || q.flag("fetchMaxId") {
		return q.current(of)
	}
	v := registry.First(of(state))
	if v == nil {
		return q.current(of)
	}
	topic := topicOf(q.readerOf(state, of(state)))
	if !q.client.Sees(acl.Describe, topic) || !q.client.May(acl.Describe, topic, false) {
		return q.current(of) // the schema may have got another subject
	}
	subject := q.qualify(q.query.Get("subject"))
	if _, found := state.ContextOfID(v.ID, subject); found || registry.IsContext(subject) {
		return state, v, nil
	}
	// The subject may have got this id in another context a moment ago, and then it stands for another schema.
	if newer, other, err := q.current(of); err == nil || asRefusal(err).Code != registry.Unavailable {
		return newer, other, err
	}
	return state, v, nil
}

// current catches up, and returns a version with the id or the GUID if the client may read its schema.
func (q *request) current(of holders) (*registry.State, *registry.Version, error) {
	state, err := q.caughtUp()
	if err != nil {
		return nil, nil, err
	}
	v := registry.First(of(state))
	if v == nil {
		return nil, nil, registry.ErrNoSchema
	}
	if !q.client.May(acl.Describe, topicOf(q.readerOf(state, of(state))), false) {
		return nil, nil, registry.Refuse(registry.Forbidden, "this needs Describe on a topic that has the schema")
	}
	return state, v, nil
}

// listed returns the versions with the id or the GUID that a list may have.
func (q *request) listed(of holders, f registry.Filter) ([]*registry.Version, error) {
	state, _, err := q.current(of)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Collect(of(state)), func(v *registry.Version) bool {
		return !f.Takes(v) || !q.sees(v.Subject) && !q.readsByReference(state, v)
	}), nil
}

func (q *request) schemaByID() error {
	return q.replySchema(q.withID(), q.qualify(q.query.Get("subject")))
}

func (q *request) schemaByGUID() error { return q.replySchema(q.withGUID(), "") }

// replySchema also names the version that the schema has under a subject, if the client may read that subject.
func (q *request) replySchema(of holders, subject string) error {
	state, v, err := q.known(of)
	if err != nil {
		return err
	}
	answer, err := q.schemaOf(state, v)
	if err != nil {
		return err
	}
	if named := state.VersionWithID(v.ID, subject); named != nil && q.holds(subject) && q.holds(named.Subject) {
		answer.Subject = named.Subject
		answer.Version = named.Number
	}
	if q.flag("fetchMaxId") {
		answer.MaxID = state.HighestID(v.Context())
	}
	return reply(q, answer)
}

func (q *request) textByID() error {
	state, v, err := q.known(q.withID())
	if err != nil {
		return err
	}
	return q.replyText(state, v)
}

func (q *request) subjectsByID() error {
	versions, err := q.listed(q.withID(), q.filter())
	if err != nil {
		return err
	}
	var subjects []string
	for _, v := range versions {
		subjects = append(subjects, v.Subject)
	}
	return reply(q, page(q, slices.Compact(subjects)))
}

func (q *request) versionsByID() error {
	type subjectVersion struct {
		Subject string `json:"subject"`
		Version int32  `json:"version"`
	}
	versions, err := q.listed(q.withID(), q.filter())
	if err != nil {
		return err
	}
	var list []subjectVersion
	for _, v := range versions {
		list = append(list, subjectVersion{v.Subject, v.Number})
	}
	return reply(q, page(q, list))
}

func (q *request) idsByGUID() error {
	type contextID struct {
		Context string `json:"context"`
		ID      int32  `json:"id"`
	}
	versions, err := q.listed(q.withGUID(), registry.WithDeleted)
	if err != nil {
		return err
	}
	var list []contextID
	seen := map[contextID]bool{}
	for _, v := range versions {
		if id := (contextID{v.Context(), v.ID}); !seen[id] {
			seen[id] = true
			list = append(list, id)
		}
	}
	return reply(q, page(q, list))
}
