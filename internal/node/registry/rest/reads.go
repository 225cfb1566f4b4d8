package rest

import (
	"cmp"
	"maps"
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
	state, err := q.caughtUp()
	if err != nil {
		return err
	}
	return reply(q, page(q, q.visibleSubjects(state, q.prefix(registry.AllContexts), q.filter())))
}

// contexts lists the contexts in which the client may read a subject, or all if it may describe the cluster.
func (q *request) contexts() error {
	state, err := q.caughtUp()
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

// allSchemas lists versions. Unlike the list of subjects, it has only the default context unless the request says more.
func (q *request) allSchemas() error {
	state, err := q.caughtUp()
	if err != nil {
		return err
	}
	aliases := q.visibleAliases(state, q.prefix(""))
	subjects := slices.AppendSeq(q.visibleSubjects(state, q.prefix(""), registry.WithDeleted), maps.Keys(aliases))
	slices.Sort(subjects)
	var list []*registry.Version
	for _, subject := range slices.Compact(subjects) {
		versions, _ := state.Versions(subject, q.filter()) // a subject without any adds nothing
		if q.flag("latestOnly") {
			versions = versions[max(0, len(versions)-1):]
		}
		list = append(list, versions...)
	}
	if ruleType := q.query.Get("ruleType"); ruleType != "" {
		list = slices.DeleteFunc(list, func(v *registry.Version) bool { return !v.HasRuleOfType(ruleType) })
	}
	return q.replyVersions(state, page(q, list), aliases)
}

// versions lists the versions of a subject. A client that may not describe the subject gets those that it needs.
func (q *request) versions() error {
	state, err := q.caughtUp()
	if err != nil {
		return err
	}
	filter := q.filter()
	if q.flag("deletedAsNegative") {
		filter = registry.WithDeleted
	}
	versions, err := state.Versions(q.scope(), filter)
	if filter == registry.OnlyDeleted { // a subject without deleted versions exists all the same
		_, err = state.Versions(q.scope(), registry.WithDeleted)
	}
	if !q.holds(q.scope()) {
		needed := slices.DeleteFunc(slices.Clone(versions), func(v *registry.Version) bool {
			return !q.readsByReference(state, v)
		})
		if len(needed) > 0 {
			return reply(q, page(q, q.listedNumbers(needed)))
		}
	}
	if err := cmp.Or(q.needRead(q.scope()), err); err != nil {
		return err
	}
	return reply(q, page(q, q.listedNumbers(versions)))
}

// listedNumbers returns the numbers of versions. Those of soft-deleted ones are negative if the request asks for that.
func (q *request) listedNumbers(versions []*registry.Version) []int32 {
	numbers := numbersOf(versions)
	for i, v := range versions {
		if v.Deleted && q.flag("deletedAsNegative") {
			numbers[i] = -v.Number
		}
	}
	return numbers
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
	state, err := q.caughtUp()
	if err != nil {
		return nil, nil, err
	}
	v, err := inAnyContext(state, q.scope(), func(subject string) (*registry.Version, error) {
		if live, err := state.Version(subject, number, registry.Live); err == nil && f == registry.WithDeleted {
			return live, nil // so "latest" is a soft-deleted version only in a subject that has no other
		}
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

// referrers lists the ids of the versions that refer to one.
func (q *request) referrers() error {
	state, v, err := q.version(registry.WithDeleted)
	if err != nil {
		return err
	}
	var ids []int32
	for from := range state.Referrers(v.Subject, v.Number) {
		if q.filter().Takes(from) && q.sees(from.Subject) {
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
	state, err := q.caughtUp()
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
	case err != nil && q.flag("verbose") && asRefusal(err).Code == registry.InvalidSchema:
		return reply(q, verdict{false, []string{err.Error()}})
	case err != nil:
		return err
	case !q.flag("verbose"):
		return reply(q, verdict{Compatible: obstacle == ""})
	case obstacle == "":
		return reply(q, verdict{true, []string{}})
	}
	return reply(q, verdict{false, []string{obstacle}})
}
