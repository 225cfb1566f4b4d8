package schemas

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
)

// jsonKind is a set of the kinds that a value of JSON can be of.
type jsonKind uint8

const (
	nullKind jsonKind = 1 << iota
	booleanKind
	integerKind
	fractionKind // a number that is no integer
	stringKind
	arrayKind
	objectKind

	anyKind = objectKind<<1 - 1
)

// kindsNamed returns the kinds of a name in "type", or 0.
func kindsNamed(name any) jsonKind {
	if name == "number" {
		return integerKind | fractionKind
	}
	for kind := nullKind; kind <= objectKind; kind <<= 1 {
		if name == kind.String() {
			return kind
		}
	}
	return 0
}

func (k jsonKind) String() string {
	for i, name := range []string{"null", "boolean", "integer", "number", "string", "array", "object"} {
		if k == 1<<i {
			return name
		}
	}
	return ""
}

func kindOf(value any) jsonKind {
	switch value.(type) {
	case bool:
		return booleanKind
	case json.Number:
		if number, ok := numberOf(value); ok && isWhole(number) {
			return integerKind
		}
		return fractionKind
	case string:
		return stringKind
	case []any:
		return arrayKind
	case object:
		return objectKind
	}
	return nullKind
}

func isWhole(number float64) bool { return number == math.Trunc(number) }

// kinds returns what the node's own "type" allows.
func (n *jsonNode) kinds() jsonKind {
	names, stated := n.words["type"].([]any)
	switch {
	case n.never:
		return 0
	case !stated:
		return anyKind
	}
	var kinds jsonKind
	for _, name := range names {
		kinds |= kindsNamed(name)
	}
	return kinds
}

// valueKey returns a text that is the same for equal values, such as 1 and 1.0.
func valueKey(value any) string {
	const exactBelow = 1 << 53
	if number, ok := numberOf(value); ok && math.Abs(number) < exactBelow {
		return strconv.FormatFloat(number+0, 'f', -1, 64) // adding 0 turns -0 into 0
	}
	return encodeJSON(value)
}

// values returns what the node's enum and const allow, by valueKey, or nil if it has neither.
func (c *jsonComparison) values(n *jsonNode) map[string]any {
	values, known := c.enums[n]
	if known {
		return values
	}
	if list, has := n.words["enum"].([]any); has {
		values = map[string]any{}
		for _, value := range list {
			values[valueKey(value)] = value
		}
	}
	if only, has := n.words["const"]; has {
		key := valueKey(only)
		_, listed := values[key]
		if values == nil || listed {
			values = map[string]any{key: only}
		} else {
			clear(values)
		}
	}
	c.enums[n] = values
	return values
}

// jsonCase is a part of what a writer allows: the values of one kind that fit the own keywords of all nodes. Keywords
// such as "not" are left out, so a case may have more values than the writer allows, and never fewer.
type jsonCase struct {
	nodes []*jsonNode
	kind  jsonKind
	// key is the valueKey of value if the case has only this one, and otherwise "".
	key   string
	value any
}

// cases splits the values that fit all of the schemas.
func (c *jsonComparison) cases(schemas []*jsonNode) []jsonCase {
	var out []jsonCase
	for _, nodes := range c.alternatives(schemas) {
		kinds := anyKind
		var values map[string]any
		for _, n := range nodes {
			kinds &= n.kinds()
			if listed := c.values(n); listed != nil && (values == nil || len(listed) < len(values)) {
				values = listed
			}
		}
		if !c.spend(len(nodes) + len(values)) {
			return nil
		}
		if values == nil {
			values = map[string]any{"null": nil, "false": false, "true": true}
			for kind := integerKind; kind <= objectKind; kind <<= 1 {
				if kinds&kind != 0 {
					out = append(out, jsonCase{nodes: nodes, kind: kind})
				}
			}
		}
		for _, key := range sortedKeys(values) {
			if kind := kindOf(values[key]); kinds&kind != 0 {
				out = append(out, jsonCase{nodes: nodes, kind: kind, key: key, value: values[key]})
			}
		}
	}
	return out
}

// alternatives resolves $ref, allOf, anyOf and oneOf. A value that fits all schemas fits all nodes of some alternative.
func (c *jsonComparison) alternatives(schemas []*jsonNode) [][]*jsonNode {
	out := [][]*jsonNode{nil}
	for _, n := range schemas {
		out = c.combine(out, [][]*jsonNode{{n}})
		if target := n.one["$ref"]; target != nil {
			out = c.combine(out, c.alternatives([]*jsonNode{target}))
		}
		if all := n.lists["allOf"]; all != nil {
			out = c.combine(out, c.alternatives(all))
		}
		for _, key := range []string{"anyOf", "oneOf"} {
			var branches [][]*jsonNode
			for _, branch := range n.lists[key] {
				branches = append(branches, c.alternatives([]*jsonNode{branch})...)
			}
			if n.lists[key] != nil {
				out = c.combine(out, branches)
			}
		}
		if !c.spend(1) {
			return nil
		}
	}
	return out
}

func (c *jsonComparison) combine(left, right [][]*jsonNode) [][]*jsonNode {
	var out [][]*jsonNode
	for _, a := range left {
		for _, b := range right {
			if !c.spend(len(a) + len(b)) {
				return nil
			}
			out = append(out, slices.Concat(a, b))
		}
	}
	return out
}

// property returns the schemas that the nodes apply to a property.
func (c *jsonComparison) property(nodes []*jsonNode, name string) []*jsonNode {
	var out []*jsonNode
	for _, n := range nodes {
		before := len(out)
		if declared := n.named["properties"][name]; declared != nil {
			out = append(out, declared)
		}
		patterns := n.named["patternProperties"]
		if !c.spend(1 + len(patterns)) {
			return nil
		}
		for _, pattern := range sortedKeys(patterns) {
			found, supported := c.matches(pattern, name)
			if !supported {
				c.giveUp(&Refusal{Reason: "the pattern " + shorten(pattern) + " is not supported", Undecided: true})
			} else if found {
				out = append(out, patterns[pattern])
			}
		}
		if rest := n.one["additionalProperties"]; rest != nil && len(out) == before {
			out = append(out, rest)
		}
	}
	return out
}

// required returns the properties that any of the nodes requires.
func (c *jsonComparison) required(nodes ...*jsonNode) map[string]bool {
	names := map[string]bool{}
	for _, n := range nodes {
		list := listOf(n.words, "required")
		if !c.spend(len(list)) {
			break
		}
		for _, name := range list {
			text, _ := name.(string)
			names[text] = true
		}
	}
	return names
}

// disjoint reports whether it is certain that no value is in both lists. It looks depth levels into objects, which
// finds the property that tells the branches of a oneOf apart.
func (c *jsonComparison) disjoint(left, right []jsonCase, depth int) bool {
	for _, a := range left {
		for _, b := range right {
			if !c.spend(1) || !c.disjointCases(a, b, depth) {
				return false
			}
		}
	}
	return true
}

func (c *jsonComparison) disjointCases(a, b jsonCase, depth int) bool {
	switch {
	case a.kind != b.kind:
		return true
	case a.kind < arrayKind:
		return a.key != "" && b.key != "" && a.key != b.key
	case a.kind == arrayKind || depth == 0:
		return false
	}
	return slices.ContainsFunc(sortedKeys(c.required(slices.Concat(a.nodes, b.nodes)...)), func(name string) bool {
		return c.disjoint(c.cases(c.property(a.nodes, name)), c.cases(c.property(b.nodes, name)), depth-1)
	})
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
