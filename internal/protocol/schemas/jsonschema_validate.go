package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"
)

// Validator checks values against a JSON Schema.
type Validator struct{ resolved *jsonschema.Resolved }

// Validator compiles a JSON Schema for checking data. That fails for a pattern that Go's regular expressions lack.
func (s *Schema) Validator() (*Validator, error) {
	if s.json == nil {
		return nil, fmt.Errorf("the schema is %s, not JSON Schema", s.kind)
	}
	// The library knows two drafts, and would look for references by itself. So it gets one document of draft 2020-12.
	w := jsonWriter{queued: map[*jsonNode]bool{}}
	document := object{"$ref": w.refer(s.json)}
	definitions := object{}
	for i := 0; i < len(w.targets); i++ { //nolint:intrange // writing a target adds those that it refers to
		definitions[strconv.Itoa(w.targets[i].id)] = w.write(w.targets[i])
	}
	document["$defs"] = definitions
	var root jsonschema.Schema
	if err := json.Unmarshal([]byte(encodeJSON(document)), &root); err != nil {
		return nil, err
	}
	resolved, err := root.Resolve(nil)
	if err != nil {
		return nil, err
	}
	return &Validator{resolved}, nil
}

// Validate returns why a text is no JSON that fits the schema.
func (v *Validator) Validate(text []byte) error {
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		return errors.New("the data is not JSON")
	}
	err := v.resolved.Validate(value)
	if err == nil {
		return nil
	}
	// The library names each schema on its way. The last one says enough.
	const step = "validating /$defs/"
	message := err.Error()
	if last := strings.LastIndex(message, step); last >= 0 {
		message = strings.TrimLeft(message[last+len(step):], "0123456789")
		message = strings.TrimLeft(strings.ReplaceAll(message, "/properties/", "/"), "/: ")
	}
	return errors.New(shorten(message))
}

// jsonWriter turns nodes into JSON again.
type jsonWriter struct {
	targets []*jsonNode // of $ref
	queued  map[*jsonNode]bool
}

func (w *jsonWriter) refer(target *jsonNode) string {
	if !w.queued[target] {
		w.queued[target] = true
		w.targets = append(w.targets, target)
	}
	return "#/$defs/" + strconv.Itoa(target.id)
}

func (w *jsonWriter) write(n *jsonNode) any {
	if enum, has := n.words["enum"].([]any); n.never || has && len(enum) == 0 {
		return false
	}
	out := object{}
	maps.Copy(out, n.words)
	for _, key := range []string{"maxLength", "maxItems", "maxProperties"} {
		if limit, _ := numberOf(out[key]); limit > math.MaxInt32 {
			delete(out, key) // the library has no room for it, and no record reaches it
		}
	}
	for _, key := range sortedKeys(n.one) {
		if key == "$ref" {
			out[key] = w.refer(n.one[key])
		} else {
			out[key] = w.write(n.one[key])
		}
	}
	for _, key := range sortedKeys(n.lists) {
		list := []any{}
		for _, element := range n.lists[key] {
			list = append(list, w.write(element))
		}
		out[key] = list
	}
	for _, key := range sortedKeys(n.named) {
		members := object{}
		for _, name := range sortedKeys(n.named[key]) {
			members[name] = w.write(n.named[key][name])
		}
		out[key] = members
	}
	return out
}
