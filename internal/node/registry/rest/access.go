package rest

import (
	"fmt"
	"iter"

	"github.com/tidemark-io/tidemark/internal/node/registry"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// Client is who has sent a request, with the questions about its rights.
type Client interface {
	// Holds reports whether the ACLs give it a right. A no leaves no trace, because another question follows.
	Holds(acl.Operation, acl.Resource) bool
	// Sees reports whether it has a right without which something is left out of a list.
	Sees(acl.Operation, acl.Resource) bool
	// May reports whether it has a right without which the request is refused. Unless named is set, the client has not
	// sent the name of the resource, and must not learn it from the list of its denials.
	May(op acl.Operation, res acl.Resource, named bool) bool
	// Changed tells the audit log of a change. failure is "" if it was made.
	Changed(action, scope, failure, detail string)
}

func topicOf(subject string) acl.Resource { return acl.Topic.Named(registry.TopicOf(subject)) }

// need refuses a client that lacks a right on a subject, or on the cluster if the scope is a whole context.
func (q *request) need(op acl.Operation, scope string) error {
	res := acl.TheCluster
	where := "the cluster"
	if !registry.IsContext(scope) {
		res = topicOf(scope)
		where = fmt.Sprintf("topic %.300q", res.Name)
	}
	if q.client.May(op, res, true) {
		return nil
	}
	return registry.Refuse(registry.Forbidden, "this needs %s on %s", op, where)
}

// needImport refuses a client that may not choose ids. It could use them up for everybody.
func (q *request) needImport() error { return q.need(acl.Alter, "") }

// firstReader returns a subject that lets the client read one of some others, by the given question.
func firstReader(state *registry.State, ask func(acl.Operation, acl.Resource) bool, subjects ...string) (string, bool) {
	for subject := range state.Readers(subjects...) {
		if ask(acl.Describe, topicOf(subject)) {
			return subject, true
		}
	}
	return "", false
}

// sees reports whether a list may have a subject.
func (q *request) sees(state *registry.State, subject string) bool {
	_, ok := firstReader(state, q.client.Sees, subject)
	return ok
}

// needRead refuses a client that may describe neither a subject nor one that refers to it.
func (q *request) needRead(state *registry.State, subject string) error {
	reader, ok := firstReader(state, q.client.Holds, subject)
	if !ok {
		reader = subject
	}
	if q.client.May(acl.Describe, topicOf(reader), reader == subject) {
		return nil
	}
	return registry.Refuse(registry.Forbidden, "this needs Describe on topic %.300q", registry.TopicOf(subject))
}

// needReferences refuses a client that may not read what a draft refers to. It could read that through the draft.
func (q *request) needReferences(state *registry.State, subject string, d *registry.Draft) error {
	for _, r := range d.References {
		if err := q.needRead(state, registry.Qualify(registry.ContextOf(subject), r.Subject)); err != nil {
			return err
		}
	}
	return nil
}

// readerOf returns the subject on which the right to read the schema of some versions depends: one that the client
// may describe, or else the first.
func (q *request) readerOf(state *registry.State, versions iter.Seq[*registry.Version]) string {
	var subjects []string
	for v := range versions {
		if q.client.Holds(acl.Describe, topicOf(v.Subject)) {
			return v.Subject
		}
		subjects = append(subjects, v.Subject)
	}
	if reader, ok := firstReader(state, q.client.Holds, subjects...); ok {
		return reader
	}
	return subjects[0]
}

// readable catches up, and returns the state if the client may read the subject in the path.
func (q *request) readable() (*registry.State, error) {
	state, err := q.Store.Current(q.ctx)
	if err != nil {
		return nil, err
	}
	return state, q.needRead(state, q.scope())
}
