package rest

import (
	"net/http"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/registry"
)

// followAlias replaces an alias in the path of a request by the subject that it stands for, whose ACLs then apply. The
// routes for configs and modes are about the alias itself.
func (q *request) followAlias(r *route) error {
	if !strings.Contains(r.path, "/subjects/SUBJECT") {
		return nil
	}
	state, err := q.caughtUp()
	if err != nil {
		return err
	}
	name := q.scope()
	target := state.Target(name)
	if target == name {
		return nil
	}
	// A later denial names the target, which is a part of the alias's config.
	if err := q.needRead(name); err != nil {
		return err
	}
	// Whoever deletes a subject has looked at the topic of that name, and not at the topic of the target.
	if r.method == http.MethodDelete {
		return registry.Refuse(registry.NotPermitted, "subject %q is an alias of %q; delete that subject by its own "+
			"name, or remove the alias by setting alias to null in its config", name, target)
	}
	targetContext, targetName := registry.Split(target)
	q.args[0] = ":" + targetContext + ":" + targetName // also with the default context, since the path may name another
	return nil
}

// visibleAliases returns the aliases with a prefix by their subjects, if the request asks for aliases. It leaves an
// alias out unless the client may read both names.
func (q *request) visibleAliases(state *registry.State, prefix string) map[string][]string {
	if !q.flag("aliases") {
		return nil
	}
	visible := map[string][]string{}
	for target, names := range state.Aliases(prefix) {
		for _, name := range names {
			if q.sees(name) && q.sees(target) {
				visible[target] = append(visible[target], name)
			}
		}
	}
	return visible
}
