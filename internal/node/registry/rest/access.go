package rest

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/registry"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// Client is who has sent a request, with the questions about its rights.
type Client interface {
	// User returns the name of its principal, or "" if it has not logged in.
	User() string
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

// holds reports whether the client may describe a subject. A no leaves no trace.
func (q *request) holds(subject string) bool { return q.client.Holds(acl.Describe, topicOf(subject)) }

// sees reports whether a list may have a subject.
func (q *request) sees(subject string) bool { return q.client.Sees(acl.Describe, topicOf(subject)) }

// needRead refuses a client that may not describe a subject.
func (q *request) needRead(subject string) error {
	if q.client.May(acl.Describe, topicOf(subject), true) {
		return nil
	}
	return registry.Refuse(registry.Forbidden, "this needs Describe on topic %.300q", registry.TopicOf(subject))
}

// referrerOf returns a subject that the client may describe, and that needs one of some versions. The client may then
// read that version. It gets nothing else of the version's subject: no other version, no config, and no mode.
func (q *request) referrerOf(state *registry.State, versions ...*registry.Version) (subject string, found bool) {
	for dependent := range state.Dependents(versions...) {
		if q.holds(dependent.Subject) {
			return dependent.Subject, true
		}
	}
	return "", false
}

// readsByReference reports whether the client may read one of some versions because of a reference to it.
func (q *request) readsByReference(state *registry.State, versions ...*registry.Version) bool {
	referrer, found := q.referrerOf(state, versions...)
	return found && q.client.May(acl.Describe, topicOf(referrer), false)
}

// readsAnyOf reports whether the client may read at least one version of a subject.
func (q *request) readsAnyOf(state *registry.State, subject string) bool {
	if q.holds(subject) {
		return true
	}
	versions, _ := state.Versions(subject, registry.WithDeleted) // nothing refers to a subject without versions
	return q.readsByReference(state, versions...)
}

// needVersion refuses a client that may not read a version of a subject. v is nil if there is no such version, which
// only a client that may describe the subject learns.
func (q *request) needVersion(state *registry.State, subject string, v *registry.Version) error {
	if v != nil && !q.holds(subject) && q.readsByReference(state, v) {
		return nil
	}
	return q.needRead(subject)
}

// needReferences refuses a client that may not read what a draft refers to. It could read that through the draft.
func (q *request) needReferences(state *registry.State, subject string, d *registry.Draft) error {
	for _, r := range d.References {
		target := registry.Qualify(registry.ContextOf(subject), r.Subject)
		filter := registry.WithDeleted
		if r.Version == registry.Latest {
			filter = registry.Live
		}
		v, _ := state.Version(target, r.Version, filter) // the decision refuses a reference to nothing
		if err := q.needVersion(state, target, v); err != nil {
			return err
		}
	}
	return nil
}

// readerOf returns the subject on which the right to read the schema of some versions depends: one that the client
// may describe, or else the first.
func (q *request) readerOf(state *registry.State, versions iter.Seq[*registry.Version]) string {
	for v := range versions {
		if q.holds(v.Subject) {
			return v.Subject
		}
	}
	if referrer, found := q.referrerOf(state, slices.Collect(versions)...); found {
		return referrer
	}
	return registry.First(versions).Subject
}

// readable catches up, and returns the state if the client may describe the subject in the path.
func (q *request) readable() (*registry.State, error) {
	state, err := q.caughtUp()
	if err != nil {
		return nil, err
	}
	return state, q.needRead(q.scope())
}

// needRoomForSetting refuses a config or a mode beyond the share of its topic, unless the client may alter the cluster.
func (q *request) needRoomForSetting(state *registry.State, options registry.Options) error {
	excess := state.SettingBeyondShare(q.scope(), options)
	if excess == "" {
		return nil
	}
	if err := q.needImport(); err != nil {
		return registry.Refuse(registry.Forbidden, "%s, so %v", excess, err)
	}
	return nil
}

// namingReferrer adds to the refusal of a deletion which version prevents it, or who can find that out.
func (q *request) namingReferrer(err error) error {
	refusal, ok := errors.AsType[*registry.Error](err)
	if !ok || refusal.Referrer == nil {
		return err
	}
	v := refusal.Referrer
	if q.sees(v.Subject) {
		return registry.Refuse(refusal.Code, "%s; it is version %d of subject %q", refusal.Message, v.Number, v.Subject)
	}
	return registry.Refuse(refusal.Code, "%s; you may not see its subject, which a super user finds with "+
		"GET /schemas/ids/%d/versions?deleted=true", refusal.Message, v.ID)
}
