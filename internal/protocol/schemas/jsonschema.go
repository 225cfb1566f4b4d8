package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// jsonNode is a JSON Schema of any draft in the keywords of draft 2020-12, without annotations. Nodes may form cycles.
type jsonNode struct {
	id         int  // unique within a schema
	never      bool // the schema false
	hasDefault bool

	words map[string]any                  // keywords with plain values, such as type and minimum
	one   map[string]*jsonNode            // keywords with a schema, and the target of $ref
	lists map[string][]*jsonNode          // keywords with a list of schemas
	named map[string]map[string]*jsonNode // keywords with schemas by name
}

func parseJSONSchema(text string, references []Reference) (*Schema, error) {
	tree, compact, err := decodeJSON(text)
	if err != nil {
		return nil, err
	}
	c := jsonCompiler{documents: jsonDocuments{
		byAddress: map[string]*jsonResource{}, byName: map[string]*jsonResource{}, dynamicAnchors: map[string]int{},
	}}
	main := c.documents.add("", tree)
	for _, ref := range references {
		referred, _, err := decodeJSON(ref.Text)
		if err != nil {
			return nil, inReference(ref.Name, err)
		}
		c.documents.add(ref.Name, referred)
	}
	root := c.nodeAt(main)
	for i := 0; i < len(c.places); i++ { //nolint:intrange // compiling a place adds those that it uses
		if err := c.compile(c.places[i]); err != nil {
			return nil, err
		}
	}
	sizes := map[*jsonNode]int{}
	for _, place := range c.places {
		if _, err := place.node.appliedSize(sizes, 0); err != nil {
			return nil, err
		}
	}
	return &Schema{kind: JSON, text: compact, normal: encodeJSON(tree), json: root}, nil
}

type jsonCompiler struct {
	documents jsonDocuments
	places    []*jsonPlace // all that have a node
}

// nodeAt returns the node of a place, which may still be empty.
func (c *jsonCompiler) nodeAt(place *jsonPlace) *jsonNode {
	if place.node == nil {
		place.node = &jsonNode{id: len(c.places)}
		c.places = append(c.places, place)
	}
	return place.node
}

func (c *jsonCompiler) compile(place *jsonPlace) error {
	n := place.node
	if allowed, ok := place.value.(bool); ok {
		n.never = !allowed
		return nil
	}
	o, ok := place.value.(object)
	if !ok {
		return fmt.Errorf("a JSON Schema is an object, true or false, and not %s", shorten(encodeJSON(place.value)))
	}
	_, n.hasDefault = o["default"]
	keys := slices.Sorted(maps.Keys(o))
	if o["$ref"] != nil && !place.resource.modern {
		keys = []string{"$ref"} // up to draft 7, what stands beside it does not count
	}
	for _, key := range keys {
		if err := c.keyword(place, key); err != nil {
			return err
		}
	}
	n.simplifyUnevaluated()
	// In draft 4, exclusiveMinimum is a switch for minimum.
	for bound, exclusive := range map[string]string{"minimum": "exclusiveMinimum", "maximum": "exclusiveMaximum"} {
		if o[exclusive] == true && n.words[bound] != nil {
			n.words[exclusive] = n.words[bound]
			delete(n.words, bound)
		}
	}
	return nil
}

// simplifyUnevaluated writes unevaluatedProperties as additionalProperties, and unevaluatedItems as items. They mean
// the same in a schema that applies no other schema to its own value, and only these can be compared.
func (n *jsonNode) simplifyUnevaluated() {
	if slices.ContainsFunc([]string{"$ref", "allOf", "anyOf", "oneOf", "if", "dependentSchemas", "contains"}, n.has) {
		return
	}
	for unevaluated, simple := range map[string]string{"unevaluatedProperties": "additionalProperties", "unevaluatedItems": "items"} {
		if n.has(unevaluated) && !n.has(simple) {
			n.one[simple] = n.one[unevaluated]
		}
		delete(n.one, unevaluated)
	}
}

// put adds to a map that may not exist yet. Most nodes have few kinds of keywords.
func put[V any](m *map[string]V, key string, value V) {
	if *m == nil {
		*m = map[string]V{}
	}
	(*m)[key] = value
}

func (c *jsonCompiler) keyword(place *jsonPlace, key string) error {
	n := place.node
	member := place.below[key]
	_, isList := member.value.([]any)
	switch key {
	case "$ref", "$dynamicRef", "$recursiveRef":
		return c.reference(place, key)
	case "items":
		if isList {
			return c.list(n, "prefixItems", member)
		}
		put(&n.one, key, c.nodeAt(member))
	case "additionalItems":
		o, _ := place.value.(object)
		if _, isTuple := o["items"].([]any); isTuple {
			put(&n.one, "items", c.nodeAt(member))
		}
	case "additionalProperties", "propertyNames", "contains", "not", "if", "then", "else":
		put(&n.one, key, c.nodeAt(member))
	case "unevaluatedItems", "unevaluatedProperties":
		if place.resource.modern {
			put(&n.one, key, c.nodeAt(member))
		}
	case "prefixItems":
		if place.resource.modern {
			return c.list(n, key, member)
		}
	case "allOf", "anyOf", "oneOf":
		return c.list(n, key, member)
	case "properties", "patternProperties", "dependentSchemas", "dependentRequired", "dependencies":
		return c.byName(n, key, member)
	default:
		return n.setWord(key, member.value)
	}
	return nil
}

func (c *jsonCompiler) reference(place *jsonPlace, key string) error {
	ref, ok := place.below[key].value.(string)
	if !ok {
		return fmt.Errorf("%s must be a string", key)
	}
	_, anchor, _ := strings.Cut(ref, "#")
	if key != "$ref" && c.documents.dynamicAnchors[anchor] > 1 || place.node.one["$ref"] != nil {
		return fmt.Errorf("a %s with several possible targets is not supported; use $ref", key)
	}
	target, err := c.documents.find(place.resource, ref)
	if err != nil {
		return err
	}
	put(&place.node.one, "$ref", c.nodeAt(target))
	return nil
}

func (c *jsonCompiler) list(n *jsonNode, key string, member *jsonPlace) error {
	elements, ok := member.value.([]any)
	if !ok || len(elements) == 0 && key != "prefixItems" {
		return fmt.Errorf("%s must be a list of schemas", key)
	}
	nodes := make([]*jsonNode, len(elements))
	for i := range elements {
		nodes[i] = c.nodeAt(member.below[strconv.Itoa(i)])
	}
	put(&n.lists, key, nodes)
	return nil
}

// byName also splits the dependencies of the older drafts into their two kinds.
func (c *jsonCompiler) byName(n *jsonNode, key string, member *jsonPlace) error {
	members, ok := member.value.(object)
	if !ok {
		return fmt.Errorf("%s must be an object", key)
	}
	isDependency := strings.HasPrefix(key, "depend")
	if isDependency {
		key = "dependentSchemas"
	}
	nodes := n.named[key]
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if isDependency && isListOfTexts(members[name]) {
			required, _ := n.words["dependentRequired"].(object)
			put(&required, name, members[name])
			put(&n.words, "dependentRequired", any(required))
			continue
		}
		put(&nodes, name, c.nodeAt(member.below[name]))
	}
	if nodes != nil {
		put(&n.named, key, nodes)
	}
	return nil
}

// setWord checks and notes a keyword with a plain value. It passes over annotations and unknown keywords.
func (n *jsonNode) setWord(key string, value any) error {
	number, isNumber := numberOf(value)
	_, isText := value.(string)
	_, isBool := value.(bool)
	var valid bool
	switch key {
	case "type":
		if isText {
			value = []any{value}
		}
		names, isList := value.([]any)
		valid = isList && len(names) > 0 && !slices.ContainsFunc(names, func(name any) bool { return kindsNamed(name) == 0 })
	case "const":
		valid = true
	case "enum":
		_, valid = value.([]any)
	case "required":
		valid = isListOfTexts(value)
	case "pattern", "format":
		valid = isText
	case "uniqueItems":
		valid = isBool
	case "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum":
		if isBool && strings.HasPrefix(key, "exclusive") {
			return nil
		}
		valid = isNumber
	case "multipleOf":
		valid = isNumber && number > 0
	case "minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties", "minContains", "maxContains":
		valid = isNumber && number >= 0 && isWhole(number)
	default:
		return nil
	}
	if !valid {
		return fmt.Errorf("%s cannot be %s", key, shorten(encodeJSON(value)))
	}
	put(&n.words, key, value)
	return nil
}

func numberOf(value any) (float64, bool) {
	text, ok := value.(json.Number)
	if !ok {
		return 0, false
	}
	number, err := text.Float64()
	return number, err == nil
}

func isListOfTexts(value any) bool {
	list, ok := value.([]any)
	return ok && !slices.ContainsFunc(list, func(element any) bool {
		_, isText := element.(string)
		return !isText
	})
}

// appliedSize counts the schemas that n applies to the very value that it is applied to. It refuses a schema that gets
// back to itself in this way, because validating with it would never end.
func (n *jsonNode) appliedSize(sizes map[*jsonNode]int, depth int) (int, error) {
	size, seen := sizes[n]
	switch {
	case seen && size == 0:
		return 0, errors.New("a $ref leads back to itself without end")
	case seen:
		return size, nil
	case depth > MaxDepth:
		return 0, errTooDeep
	}
	sizes[n] = 0
	applied := slices.Concat(n.lists["allOf"], n.lists["anyOf"], n.lists["oneOf"])
	for _, name := range slices.Sorted(maps.Keys(n.named["dependentSchemas"])) {
		applied = append(applied, n.named["dependentSchemas"][name])
	}
	for _, key := range []string{"$ref", "not", "if", "then", "else"} {
		if n.one[key] != nil {
			applied = append(applied, n.one[key])
		}
	}
	size = 1
	for _, other := range applied {
		more, err := other.appliedSize(sizes, depth+1)
		if err != nil {
			return 0, err
		}
		size += more
	}
	if size > MaxSteps {
		return 0, fmt.Errorf("checking one value takes more than %d steps", MaxSteps)
	}
	sizes[n] = size
	return size, nil
}
