package registry

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Latest stands for the highest number among the versions of a subject.
const Latest int32 = -1

// Filter chooses among versions by whether they are soft-deleted.
type Filter int8

// The filters.
const (
	Live Filter = iota
	WithDeleted
	OnlyDeleted
)

// Takes reports whether a version passes the filter.
func (f Filter) Takes(v *Version) bool { return f == WithDeleted || v.Deleted == (f == OnlyDeleted) }

// Versions returns the versions of a subject, the oldest first. It refuses a subject that has none.
func (s *State) Versions(subject string, f Filter) ([]*Version, error) {
	all := slices.Collect(s.newestFirst(subject, f))
	if len(all) == 0 {
		return nil, noSubject(subject)
	}
	slices.Reverse(all)
	return all, nil
}

// Version returns a version of a subject by its number, which may be Latest.
func (s *State) Version(subject string, number int32, f Filter) (*Version, error) {
	latest := First(s.newestFirst(subject, f))
	if latest == nil {
		return nil, noSubject(subject)
	}
	if number == Latest {
		return latest, nil
	}
	if v := s.version(subject, number); v != nil && f.Takes(v) {
		return v, nil
	}
	return nil, noVersion(number)
}

// LatestWith returns the newest version of a subject whose metadata has all of some properties.
func (s *State) LatestWith(subject string, properties map[string]string, f Filter) (*Version, error) {
	if _, err := s.Version(subject, Latest, f); err != nil {
		return nil, err
	}
	for v := range s.newestFirst(subject, f) {
		if v.Metadata != nil && hasAll(v.Metadata.Properties, properties) {
			return v, nil
		}
	}
	return nil, ErrNoSchema
}

func hasAll(properties, wanted map[string]string) bool {
	for name, value := range wanted {
		if got, ok := properties[name]; !ok || got != value {
			return false
		}
	}
	return true
}

// Subjects returns the subjects with a prefix (see HasPrefix), in order. A subject is soft-deleted if all its
// versions are.
func (s *State) Subjects(prefix string, f Filter) []string {
	var out []string
	last := ""
	for v := range s.All() {
		if v.Subject == last {
			continue
		}
		last = v.Subject
		live := First(s.newestFirst(v.Subject, Live)) != nil
		if HasPrefix(v.Subject, prefix) && (f == WithDeleted || live == (f == Live)) {
			out = append(out, v.Subject)
		}
	}
	return out
}

// Contexts returns the names of all contexts, in order.
func (s *State) Contexts() []string {
	names := map[string]bool{DefaultContext: true}
	maps.Insert(names, s.contexts.Scan)
	for v := range s.All() {
		names[v.context] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// InAnyContext returns a subject, and if it names no context, then the same name in each other context that has it.
// Clients seldom know the context of a subject that was linked or copied, so a read tries these in their order.
func (s *State) InAnyContext(subject string) []string {
	subjects := []string{subject}
	if ContextOf(subject) != DefaultContext || IsContext(subject) {
		return subjects
	}
	for context := range s.highest.Scan {
		if other := Qualify(context, subject); other != subject && First(s.ofSubject(other)) != nil {
			subjects = append(subjects, other)
		}
	}
	return subjects
}

// VersionWithID returns the newest version that has an id under a subject, by its alias and by InAnyContext, or nil.
func (s *State) VersionWithID(id int32, subject string) (newest *Version) {
	for _, candidate := range s.InAnyContext(s.Target(subject)) {
		for v := range s.WithID(ContextOf(candidate), id) {
			if v.Subject == candidate {
				newest = v
			}
		}
		if newest != nil {
			return newest
		}
	}
	return nil
}

// ContextOfID returns the context in which a subject has an id. If VersionWithID finds none, it returns false and the
// context that the subject names.
func (s *State) ContextOfID(id int32, subject string) (context string, found bool) {
	if v := s.VersionWithID(id, subject); v != nil {
		return v.context, true
	}
	return ContextOf(s.Target(subject)), false
}

// inScope yields the versions of a subject or of a whole context, also soft-deleted ones.
func (s *State) inScope(scope string) iter.Seq[*Version] {
	if !IsContext(scope) {
		return s.ofSubject(scope)
	}
	return func(yield func(*Version) bool) {
		for v := range s.All() {
			if (scope == globalScope || v.context == ContextOf(scope)) && !yield(v) {
				return
			}
		}
	}
}

// Dependents yields the versions that refer to one of the given ones, then those that refer to these, and so on.
// Nobody can use a schema without the versions that it refers to, so the readers of a dependent may read them.
func (s *State) Dependents(versions ...*Version) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		seen := map[*Version]bool{}
		for queue := slices.Clone(versions); len(queue) > 0; queue = queue[1:] {
			for dependent := range s.Referrers(queue[0].Subject, queue[0].Number) {
				if seen[dependent] {
					continue
				}
				seen[dependent] = true
				if !yield(dependent) {
					return
				}
				queue = append(queue, dependent)
			}
		}
	}
}

// Has reports whether the schema that a record names is under a subject, also as a soft-deleted version. Unless whole
// is set, every subject that begins with the given one counts. An id is one of the default context, unless the
// subject is an alias of one in another context.
func (s *State) Has(id record.SchemaID, subject string, whole bool) bool {
	if s.hasIn(DefaultContext, id, subject, whole) {
		return true
	}
	target := s.Target(subject)
	return whole && target != subject && s.hasIn(ContextOf(target), id, target, true)
}

func (s *State) hasIn(context string, id record.SchemaID, subject string, whole bool) bool {
	from := &Version{ID: id.ID, GUID: id.GUID, Subject: subject, context: context}
	index := s.byID
	named := func(v *Version) bool { return v.ID == id.ID && v.context == context }
	if id.ByGUID {
		index = s.byGUID
		named = func(v *Version) bool { return v.GUID == id.GUID }
	}
	v := First(run(index, from, named))
	return v != nil && (v.Subject == subject || !whole && strings.HasPrefix(v.Subject, subject))
}
