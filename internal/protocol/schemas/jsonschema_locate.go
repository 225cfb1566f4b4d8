package schemas

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Misfit is the part of a value that does not fit a JSON Schema.
type Misfit struct {
	// Path has the names and the array indexes that lead to the part. It is empty for the whole value.
	Path   []string
	Reason string
}

// Locate finds the part of a text for which Validate refuses it. The library names only the part of the schema. Locate
// compiles the schema again, so it is for one error that a person will read. It returns nil if it finds nothing.
func (v *Validator) Locate(text []byte) *Misfit {
	var value any
	if json.Unmarshal(text, &value) != nil {
		return nil
	}
	// In this document the property N has the schema of node N, so that any node can be applied alone.
	w := jsonWriter{queued: map[*jsonNode]bool{}, refersToAll: true}
	w.refer(v.root)
	definitions, properties := w.definitions(), object{}
	for _, n := range w.targets {
		properties[strconv.Itoa(n.id)] = object{"$ref": w.refer(n)}
	}
	resolved, err := resolveJSONSchema(object{"$defs": definitions, "properties": properties})
	if err != nil {
		return nil
	}
	l := jsonLocator{check: func(n *jsonNode, value any) error {
		return resolved.Validate(map[string]any{strconv.Itoa(n.id): value})
	}}
	return l.find(v.root, value)
}

type jsonLocator struct {
	check func(*jsonNode, any) error
	steps int
}

// find returns nil if a value fits a node, which may be nil.
func (l *jsonLocator) find(n *jsonNode, value any) *Misfit {
	if l.steps++; n == nil || l.steps > MaxSteps {
		return nil
	}
	err := l.check(n, value)
	if err == nil {
		return nil
	}
	for _, other := range l.applied(n, value) {
		if m := l.find(other, value); m != nil {
			return m
		}
	}
	if m := l.inItems(n, value); m != nil {
		return m
	}
	for _, keyword := range []string{"anyOf", "oneOf"} {
		if m := l.inBranches(n.lists[keyword], value); m != nil {
			return m
		}
	}
	if n.never {
		return &Misfit{Reason: "the schema does not allow it"}
	}
	return &Misfit{Reason: lastReason(err)}
}

// applied returns the other nodes that the same value must fit.
func (l *jsonLocator) applied(n *jsonNode, value any) []*jsonNode {
	all := append([]*jsonNode{n.one["$ref"]}, n.lists["allOf"]...)
	if condition := n.one["if"]; condition != nil && l.check(condition, value) == nil {
		all = append(all, n.one["then"])
	} else if condition != nil {
		all = append(all, n.one["else"])
	}
	fields, _ := value.(map[string]any)
	for _, name := range sortedKeys(n.named["dependentSchemas"]) {
		if _, has := fields[name]; has {
			all = append(all, n.named["dependentSchemas"][name])
		}
	}
	return all
}

func (l *jsonLocator) inItems(n *jsonNode, value any) *Misfit {
	list, _ := value.([]any)
	for i, item := range list {
		of := n.one["items"]
		if prefix := n.lists["prefixItems"]; i < len(prefix) {
			of = prefix[i]
		}
		if m := l.find(of, item); m != nil {
			return m.in(strconv.Itoa(i))
		}
	}
	fields, isObject := value.(map[string]any)
	for _, name := range sortedKeys(fields) {
		for _, of := range n.schemasOfField(name) {
			if m := l.find(of, fields[name]); m != nil {
				return m.in(name)
			}
		}
	}
	for _, name := range textsOf(n.words, "required") {
		if _, has := fields[name]; isObject && !has {
			return &Misfit{Path: []string{name}, Reason: "it is required, and is missing"}
		}
	}
	return nil
}

func (n *jsonNode) schemasOfField(name string) (all []*jsonNode) {
	if of := n.named["properties"][name]; of != nil {
		all = append(all, of)
	}
	for _, expression := range sortedKeys(n.named["patternProperties"]) {
		if matches, _ := regexp.MatchString(expression, name); matches { // the library has compiled it
			all = append(all, n.named["patternProperties"][expression])
		}
	}
	if len(all) == 0 {
		all = append(all, n.one["additionalProperties"])
	}
	return all
}

// inBranches explains why a value fits no branch. If only one branch has the value's type, that one was meant.
func (l *jsonLocator) inBranches(branches []*jsonNode, value any) *Misfit {
	var meant []*Misfit
	for _, branch := range branches {
		m := l.find(branch, value)
		if m == nil {
			return nil
		}
		if len(m.Path) > 0 || !strings.HasPrefix(m.Reason, "type:") {
			meant = append(meant, m)
		}
	}
	switch {
	case len(branches) == 0:
		return nil
	case len(meant) == 1:
		return meant[0]
	}
	return &Misfit{Reason: shorten(encodeJSON(value)) + " fits none of the " + strconv.Itoa(len(branches)) + " alternatives"}
}

func (m *Misfit) in(name string) *Misfit {
	return &Misfit{Path: slices.Concat([]string{name}, m.Path), Reason: m.Reason}
}
