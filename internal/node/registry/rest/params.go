package rest

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/registry"
)

// qualify returns the full name of a subject that the request names.
func (q *request) qualify(subject string) string {
	return registry.Qualify(cmp.Or(q.context, registry.DefaultContext), subject)
}

// scope returns the subject in the path, or the whole context if the route has none.
func (q *request) scope() string {
	if len(q.args) == 0 {
		return q.qualify("")
	}
	return q.qualify(q.args[0])
}

// number returns the version in the path, which follows the subject.
func (q *request) number() (int32, error) {
	text := q.args[1]
	if strings.EqualFold(text, "latest") {
		return registry.Latest, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 && int32(n) != registry.Latest {
		return 0, registry.Refuse(registry.InvalidVersion,
			"the version is %.40q, and must be a number from 1 on, or latest", text)
	}
	return int32(n), nil
}

func (q *request) flag(name string) bool { return strings.EqualFold(q.query.Get(name), "true") }

func (q *request) filter() registry.Filter {
	switch {
	case q.flag("deletedOnly"):
		return registry.OnlyDeleted
	case q.flag("deleted"):
		return registry.WithDeleted
	}
	return registry.Live
}

// prefix returns what the subjects of a list must begin with. usual is the prefix of a request that names none.
func (q *request) prefix(usual string) string {
	prefix := usual
	if q.query.Has("subjectPrefix") {
		prefix = q.query.Get("subjectPrefix")
	}
	if q.context == "" && strings.HasPrefix(prefix, registry.AllContexts) {
		return prefix
	}
	return q.qualify(strings.TrimPrefix(prefix, registry.AllContexts))
}

// page returns the part of a list that offset and limit ask for. It is never nil, which JSON would write as null.
func page[T any](q *request, all []T) []T {
	if offset, err := strconv.Atoi(q.query.Get("offset")); err == nil && offset > 0 {
		all = all[min(offset, len(all)):]
	}
	if limit, err := strconv.Atoi(q.query.Get("limit")); err == nil && limit > 0 {
		all = all[:min(limit, len(all))]
	}
	if all == nil {
		return []T{}
	}
	return all
}
