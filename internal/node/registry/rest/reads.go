package rest

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/registry"
	"github.com/tidemark-io/tidemark/internal/protocol/schemas"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

func (q *request) root() error { return reply(q, struct{}{}) }

func (q *request) types() error {
	return reply(q, []schemas.Type{schemas.JSON, schemas.Protobuf, schemas.Avro})
}

// serverVersion is for tools that show which registry they talk to.
func (q *request) serverVersion() error {
	return reply(q, map[string]string{"version": q.Version, "commitId": "tidemark"})
}

func (q *request) clusterID() error {
	type scope struct {
		Path     []string          `json:"path"`
		Clusters map[string]string `json:"clusters"`
	}
	clusters := map[string]string{"kafka-cluster": q.ClusterID, "schema-registry-cluster": "schema-registry"}
	return reply(q, map[string]scope{"scope": {Path: []string{}, Clusters: clusters}})
}

// visibleSubjects returns the subjects with a prefix that the client may read.
func (q *request) visibleSubjects(state *registry.State, prefix string, f registry.Filter) []string {
	return slices.DeleteFunc(state.Subjects(prefix, f), func(subject string) bool { return !q.sees(subject) })
}

func (q *request) subjects() error {
	state, err := q.Store.Current(q.ctx)
	if err != nil {
		return err
	}
	return reply(q, page(q, q.visibleSubjects(state, q.prefix(), q.filter())))
}

// contexts lists the contexts in which the client may read a subject, or all if it may describe the cluster.
func (q *request) contexts() error {
	state, err := q.Store.Current(q.ctx)
	if err != nil {
		return err
	}
	visible := map[string]bool{registry.DefaultContext: true}
	for _, subject := range q.visibleSubjects(state, registry.AllContexts, registry.WithDeleted) {
		visible[registry.ContextOf(subject)] = true
	}
	all := q.client.Sees(acl.Describe, acl.TheCluster)
	return reply(q, page(q, slices.DeleteFunc(state.Contexts(), func(context string) bool {
		return !all && !visible[context] || !strings.HasPrefix(context, q.query.Get("contextPrefix"))
	})))
}

func (q *request) allSchemas() error {
	state, err := q.Store.Current(q.ctx)
	if err != nil {
		return err
	}
	var list []*registry.Version
	for _, subject := range q.visibleSubjects(state, q.prefix(), registry.WithDeleted) {
		versions, _ := state.Versions(subject, q.filter()) // a subject without any adds nothing
		if q.flag("latestOnly") {
			versions = versions[max(0, len(versions)-1):]
		}
		list = append(list, versions...)
	}
	return q.replyVersions(state, page(q, list))
}

// versions lists the versions of a subject. A client that may not describe the subject gets those that it needs.
func (q *request) versions() error {
	state, err := q.Store.Current(q.ctx)
	if err != nil {
		return err
	}
	versions, err := state.Versions(q.scope(), q.filter())
	if !q.holds(q.scope()) {
		needed := slices.DeleteFunc(slices.Clone(versions), func(v *registry.Version) bool {
			return !q.readsByReference(state, v)
		})
		if len(needed) > 0 {
			return reply(q, page(q, numbersOf(needed)))
		}
	}
	if err := cmp.Or(q.needRead(q.scope()), err); err != nil {
		return err
	}
	return reply(q, page(q, numbersOf(versions)))
}

// inAnyContext returns what find gives for the first of registry.InAnyContext that has it, or else its first error.
// All these subjects have the same ACLs.
func inAnyContext(state *registry.State, subject string, find func(string) (*registry.Version, error)) (*registry.Version, error) {
	var first error
	for _, candidate := range state.InAnyContext(subject) {
		v, err := find(candidate)
		if err == nil || asRefusal(err).Code == registry.TooManyRequests || asRefusal(err).Code == registry.Unavailable {
			return v, err
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// version returns the version that the path names.
func (q *request) version(f registry.Filter) (*registry.State, *registry.Version, error) {
	number, err := q.number()
	if err != nil {
		return nil, nil, err
	}
	state, err := q.Store.Current(q.ctx)
	if err != nil {
		return nil, nil, err
	}
	v, err := inAnyContext(state, q.scope(), func(subject string) (*registry.Version, error) {
		return state.Version(subject, number, f)
	})
	return state, v, cmp.Or(q.needVersion(state, q.scope(), v), err)
}

func (q *request) schemaByVersion() error {
	state, v, err := q.version(q.filter())
	if err != nil {
		return err
	}
	return q.replyVersion(state, v)
}

func (q *request) textByVersion() error {
	state, v, err := q.version(q.filter())
	if err != nil {
		return err
	}
	return q.replyText(state, v)
}

// referrers lists the ids of the live versions that refer to one.
func (q *request) referrers() error {
	filter := registry.WithDeleted
	if number, _ := q.number(); number == registry.Latest {
		filter = registry.Live
	}
	state, v, err := q.version(filter)
	if err != nil {
		return err
	}
	var ids []int32
	for from := range state.Referrers(v.Subject, v.Number) {
		if !from.Deleted && q.sees(from.Subject) {
			ids = append(ids, from.ID)
		}
	}
	slices.Sort(ids)
	return reply(q, page(q, slices.Compact(ids)))
}

func (q *request) latestWithMetadata() error {
	keys := q.query["key"]
	values := q.query["value"]
	if len(keys) != len(values) {
		return registry.Refuse(registry.BadRequest, "each parameter key needs a parameter value")
	}
	properties := map[string]string{}
	for i, key := range keys {
		properties[key] = values[i]
	}
	state, err := q.readable()
	if err != nil {
		return err
	}
	v, err := state.LatestWith(q.scope(), properties, q.filter())
	if err != nil {
		return err
	}
	return q.replyVersion(state, v)
}

// readableDraft returns the draft in the body, if the client may read its references and a version of the subject.
func (q *request) readableDraft() (*registry.State, *registry.Draft, error) {
	d, err := registry.ParseDraft(q.body)
	if err != nil {
		return nil, nil, err
	}
	state, err := q.Store.Current(q.ctx)
	if err != nil {
		return nil, nil, err
	}
	if q.holds(q.scope()) || !q.readsAnyOf(state, q.scope()) {
		if err := q.needRead(q.scope()); err != nil {
			return nil, nil, err
		}
	}
	return state, d, q.needReferences(state, q.scope(), d)
}

func (q *request) lookUp() error {
	state, d, err := q.readableDraft()
	if err != nil {
		return err
	}
	var v *registry.Version
	err = q.parsing(state, func(state *registry.State) (err error) {
		v, err = inAnyContext(state, q.scope(), func(subject string) (*registry.Version, error) {
			return state.Lookup(subject, d, q.filter())
		})
		return err
	})
	if err != nil && asRefusal(err).Code == registry.TooManyRequests {
		return err
	}
	if err := cmp.Or(q.needVersion(state, q.scope(), v), err); err != nil {
		return err
	}
	return q.replyVersion(state, v)
}

func (q *request) testCompatibility() (err error) {
	type verdict struct {
		Compatible bool     `json:"is_compatible"`
		Messages   []string `json:"messages,omitzero"`
	}
	number := registry.ByLevel
	if len(q.args) > 1 {
		if number, err = q.number(); err != nil {
			return err
		}
	}
	state, d, err := q.readableDraft()
	if err != nil {
		return err
	}
	if err := q.needRead(q.scope()); err != nil { // the verdict tells of the other versions
		return err
	}
	obstacle := ""
	err = q.parsing(state, func(state *registry.State) (err error) {
		obstacle, err = state.Obstacle(q.scope(), number, d)
		return err
	})
	switch {
	case err != nil:
		return err
	case !q.flag("verbose"):
		return reply(q, verdict{Compatible: obstacle == ""})
	case obstacle == "":
		return reply(q, verdict{true, []string{}})
	}
	return reply(q, verdict{false, []string{obstacle}})
}
