package payload

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"
)

// jsonChecker returns a function that passes JSON if it fits a JSON Schema. referred has the schemas
// that the registry names as its references. Nothing else is fetched.
func jsonChecker(text string, referred map[string]string) (func([]byte) ([]byte, error), error) {
	docs := documents{"": text}
	maps.Copy(docs, referred)
	root, err := parseJSONSchema(text)
	if err != nil {
		return nil, err
	}
	if err := docs.refuseLoops(); err != nil {
		return nil, err
	}
	resolved, err := root.Resolve(&jsonschema.ResolveOptions{BaseURI: "registry://schemas/", Loader: func(uri *url.URL) (*jsonschema.Schema, error) {
		name := docs.named(uri.String())
		if name == "" {
			return nil, fmt.Errorf("the registry has no reference for %s", uri)
		}
		return parseJSONSchema(docs[name])
	}})
	if err != nil {
		return nil, err
	}
	return func(data []byte) ([]byte, error) {
		var v any
		if err := json.Unmarshal(data, &v); err != nil {
			return nil, err
		}
		return data, resolved.Validate(v)
	}, nil
}

// parseJSONSchema takes a schema without a draft for draft 7, as registries do, and the two drafts before it too.
func parseJSONSchema(text string) (*jsonschema.Schema, error) {
	var s jsonschema.Schema
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return nil, errors.New("it is no JSON Schema of draft 7 or 2020-12")
	}
	if s.Schema == "" || strings.Contains(s.Schema, "json-schema.org/draft-0") {
		s.Schema = "http://json-schema.org/draft-07/schema#"
	}
	return &s, nil
}

// documents are the texts of schemas by the names of their references. The main one has the name "".
type documents map[string]string

// named returns the longest name that an address ends with.
func (d documents) named(address string) (found string) {
	for name := range d {
		if strings.HasSuffix("/"+address, "/"+strings.TrimLeft(name, "./")) && len(name) > len(found) {
			found = name
		}
	}
	return found
}

// spot is a place in a document.
type spot struct{ doc, pointer string }

// loops has, for each schema, those that apply to the same value.
type loops struct {
	docs  documents
	nodes map[spot]bool
	next  map[spot][]spot
	refs  int
	moved bool // an address may lead to another schema than its name says
}

// refuseLoops refuses a schema that applies itself to the same value again. The validator would
// overflow its stack, which ends the process. So are references that are not followed here.
func (d documents) refuseLoops() error {
	l := loops{docs: d, nodes: map[spot]bool{}, next: map[spot][]spot{}}
	for name, text := range d {
		var tree any
		if err := json.Unmarshal([]byte(text), &tree); err != nil {
			return fmt.Errorf("reference %s is not JSON", name)
		}
		l.add(spot{doc: name}, tree, false)
	}
	if l.moved && l.refs > 0 {
		return errors.New("its references depend on an $id, which is not supported")
	}
	ended := map[spot]bool{}
	var visit func(spot) error
	visit = func(at spot) (err error) {
		switch done, seen := ended[at]; {
		case !l.nodes[at]:
			return fmt.Errorf("its reference to #%s is not supported; only paths such as #/definitions/NAME are", at.pointer)
		case seen && !done:
			return fmt.Errorf("#%s refers to itself without end", at.pointer)
		case !seen:
			ended[at] = false
			_ = slices.ContainsFunc(l.next[at], func(to spot) bool { err = visit(to); return err != nil })
			ended[at] = true
		}
		return err
	}
	for at := range l.next {
		if err := visit(at); err != nil {
			return err
		}
	}
	return nil
}

// add notes a node and all below it. If group is true, its members apply to the value that it applies to.
func (l *loops) add(at spot, tree any, group bool) {
	l.nodes[at] = true
	members, _ := tree.(map[string]any)
	if list, ok := tree.([]any); ok {
		members = map[string]any{}
		for i, element := range list {
			members[strconv.Itoa(i)] = element
		}
	}
	for name, member := range members {
		below := spot{at.doc, at.pointer + "/" + strings.NewReplacer("~", "~0", "/", "~1").Replace(name)}
		several := slices.Contains([]string{"allOf", "anyOf", "oneOf", "dependencies", "dependentSchemas"}, name)
		text, isText := member.(string)
		switch {
		case isText && (name == "$ref" || name == "$dynamicRef"):
			address, fragment, _ := strings.Cut(text, "#")
			to := spot{at.doc, fragment}
			if plain, err := url.PathUnescape(fragment); err == nil {
				to.pointer = plain
			}
			if address != "" {
				to.doc = l.docs.named(address)
			}
			l.next[at], l.refs = append(l.next[at], to), l.refs+1
			l.moved = l.moved || to.doc == "" && at.doc != ""
		case isText && name == "$id":
			other := l.docs.named(text)
			l.moved = l.moved || !strings.HasPrefix(text, "#") && (at.pointer != "" || other != "" && other != at.doc)
		case group, several, slices.Contains([]string{"not", "if", "then", "else"}, name):
			l.next[at] = append(l.next[at], below)
		}
		l.add(below, member, several)
	}
}
