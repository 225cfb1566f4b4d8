package schemas

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// avroSchema is a schema in which every name is a full name, and which has its references' types within it.
type avroSchema struct {
	// resolved is as it was written. root lacks the defaults and decimals that are not valid.
	resolved, root any
	named          map[string]object // the records, enums and fixed types
	// compared is the schema for comparisons. The order of its unions is not that of the data.
	compared *avro.Schema
	flat     avroFlatFields // without those of the references
}

func parseAvro(text string, references []Reference) (*Schema, error) {
	tree, compact, err := decodeJSON(text)
	if err != nil {
		return nil, err
	}
	var flat avroFlatFields
	tree = flat.unflatten(tree)
	known := avroNames{}
	trees := make([]any, len(references))
	for i, ref := range references {
		trees[i], _, err = decodeJSON(ref.Text)
		if err == nil {
			trees[i] = new(avroFlatFields).unflatten(trees[i])
			err = known.define(trees[i], "")
		}
		if err != nil {
			return nil, inReference(ref.Name, err)
		}
	}
	own := avroNames{}
	if err := own.define(tree, ""); err != nil {
		return nil, err
	}
	maps.Copy(known, own)
	for _, referred := range trees {
		known.qualify(referred, "")
	}
	tree = known.qualify(tree, "")
	normal := encodeJSON(normalAvro(tree))

	a := &avroSchema{named: map[string]object{}, flat: flat}
	in := avroInliner{known: known, own: own, done: map[string]object{}}
	a.resolved = in.inline(tree, false, 0)
	if in.tooDeep {
		return nil, errTooDeep
	}
	// The second pass finds no further reference. It makes the copy that the next steps change, and notes its names.
	in = avroInliner{done: a.named}
	a.root = in.inline(dropInvalidDecimals(a.resolved), false, 0)
	if err := a.dropUnfitDefaults(); err != nil {
		return nil, err
	}
	a.compared, err = compileAvro(withoutPrecisions(nullLast(a.root)))
	if err != nil {
		return nil, err
	}
	return &Schema{kind: Avro, text: compact, normal: normal, avro: a}, nil
}

// Resolved returns the text of an Avro schema with the types of its references written out, as the library for Java
// prints it. For the other types it returns the text.
func (s *Schema) Resolved() string {
	if s.avro == nil {
		return s.text
	}
	return encodeJSON(s.avro.resolved)
}

// ResolvedNormal returns the normal form of Resolved.
func (s *Schema) ResolvedNormal() string {
	if s.avro == nil {
		return s.normal
	}
	return encodeJSON(normalAvro(s.avro.resolved))
}

// AvroCodec compiles an Avro schema for encoding and decoding data.
func (s *Schema) AvroCodec() (*avro.Schema, error) {
	if s.avro == nil {
		return nil, fmt.Errorf("the schema is %s, not Avro", s.kind)
	}
	return compileAvro(s.avro.root)
}

// compileAvro allows any name, as the serializers of Python and JavaScript do.
func compileAvro(tree any) (*avro.Schema, error) {
	compiled, err := avro.Parse(encodeJSON(tree), avro.WithLaxNames(nil))
	if err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), "avro: "))
	}
	return compiled, nil
}

func isAvroPrimitive(name string) bool {
	return slices.Contains([]string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}, name)
}

func isAvroNamed(kind string) bool {
	return slices.Contains([]string{"record", "error", "enum", "fixed"}, kind)
}

// mapAvroTypes returns a copy of a union or an object, in which change has replaced each type that lies directly in it.
func mapAvroTypes(tree any, change func(any) any) any {
	switch tree := tree.(type) {
	case []any:
		out := make([]any, len(tree))
		for i, branch := range tree {
			out[i] = change(branch)
		}
		return out
	case object:
		out := maps.Clone(tree)
		switch kind := textOf(tree, "type"); kind {
		case "record", "error":
			if fields, ok := tree["fields"].([]any); ok {
				out["fields"] = mapAvroTypes(fields, func(field any) any { return mapMember(field, "type", change) })
			}
		case "array":
			return mapMember(tree, "items", change)
		case "map":
			return mapMember(tree, "values", change)
		case "enum", "fixed":
		default:
			return mapMember(tree, "type", change)
		}
		return out
	}
	return tree
}

// mapMember returns a copy of an object with one member changed. It leaves what is malformed to the library.
func mapMember(tree any, key string, change func(any) any) any {
	o, ok := tree.(object)
	if !ok || o[key] == nil {
		return tree
	}
	out := maps.Clone(o)
	out[key] = change(o[key])
	return out
}

// avroNames has the definitions of named types by their full names.
type avroNames map[string]object

// avroFullName returns the name of a definition, and the namespace of what lies in it.
func avroFullName(definition object, enclosing string) (name, namespace string) {
	name = textOf(definition, "name")
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		return strings.TrimPrefix(name, "."), name[:dot]
	}
	namespace, stated := definition["namespace"].(string)
	if !stated {
		namespace = enclosing
	}
	return inNamespace(namespace, name), namespace
}

func inNamespace(namespace, name string) string {
	if namespace == "" || name == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

// maxAvroNamespaceBytes bounds how much a schema grows when its names are written in full.
const maxAvroNamespaceBytes = 255

// define notes the names that a schema defines.
func (n avroNames) define(tree any, namespace string) (err error) {
	if o, ok := tree.(object); ok && isAvroNamed(textOf(o, "type")) {
		var name string
		name, namespace = avroFullName(o, namespace)
		n[name] = o
	}
	if len(namespace) > maxAvroNamespaceBytes {
		return fmt.Errorf("the namespace %s has more than %d bytes", shorten(namespace), maxAvroNamespaceBytes)
	}
	mapAvroTypes(tree, func(inner any) any {
		if err == nil {
			err = n.define(inner, namespace)
		}
		return nil
	})
	return err
}

// qualify returns a schema with full names, and with {"type":T} written as T. It notes the new form of each definition.
func (n avroNames) qualify(tree any, namespace string) any {
	if name, ok := tree.(string); ok {
		full := inNamespace(namespace, name)
		if isAvroPrimitive(name) || n[full] == nil {
			return name
		}
		return full
	}
	o, _ := tree.(object)
	if !isAvroNamed(textOf(o, "type")) {
		out := mapAvroTypes(tree, func(inner any) any { return n.qualify(inner, namespace) })
		if wrapper, ok := out.(object); ok && len(wrapper) == 1 && wrapper["type"] != nil {
			return wrapper["type"]
		}
		return out
	}
	name, namespace := avroFullName(o, namespace)
	out, _ := mapAvroTypes(o, func(inner any) any { return n.qualify(inner, namespace) }).(object)
	out["name"] = name
	out["namespace"] = namespace // so that a type without a namespace can lie within one that has one
	if aliases, ok := o["aliases"].([]any); ok {
		out["aliases"] = mapAvroTypes(aliases, func(alias any) any {
			if text, ok := alias.(string); ok {
				return inNamespace(namespace, text)
			}
			return alias
		})
	}
	n[name] = out
	return out
}

// avroInliner puts the definition of a reference's type where the type is first used.
type avroInliner struct {
	known   avroNames
	own     avroNames // what the schema defines itself
	done    map[string]object
	tooDeep bool
}

func (in *avroInliner) inline(tree any, referred bool, depth int) any {
	if depth > MaxDepth {
		in.tooDeep = true
		return tree
	}
	if name, ok := tree.(string); ok {
		if isAvroPrimitive(name) || in.known[name] == nil || in.own[name] != nil {
			return name
		}
		return in.inline(in.known[name], true, depth)
	}
	o, _ := tree.(object)
	name := textOf(o, "name")
	named := isAvroNamed(textOf(o, "type"))
	if named && referred && (in.done[name] != nil || in.own[name] != nil) {
		return name
	}
	if named {
		in.done[name] = o // a type may contain itself
	}
	out := mapAvroTypes(tree, func(inner any) any { return in.inline(inner, referred, depth+1) })
	if named {
		in.done[name], _ = out.(object)
	}
	return out
}

// nullLast moves null to the end of each union. The library gives a field whose union begins with null a default,
// which the specification does not, and would call a reader compatible that other libraries cannot use.
func nullLast(tree any) any {
	out := mapAvroTypes(tree, nullLast)
	if union, ok := out.([]any); ok && len(union) > 1 {
		first, _ := union[0].(object)
		if union[0] == "null" || textOf(first, "type") == "null" {
			return append(union[1:], union[0])
		}
	}
	return out
}

// resolve returns the kind of a type, such as int, union or record, and its definition if it is an object.
func (a *avroSchema) resolve(tree any) (kind string, definition object) {
	switch tree := tree.(type) {
	case []any:
		return "union", nil
	case string:
		if isAvroPrimitive(tree) || a.named[tree] == nil {
			return tree, nil
		}
		return a.resolve(a.named[tree])
	case object:
		switch kind := textOf(tree, "type"); {
		case kind == "error":
			return "record", tree
		case isAvroNamed(kind), isAvroPrimitive(kind), kind == "array", kind == "map":
			return kind, tree
		}
		return a.resolve(tree["type"])
	}
	return "", nil
}

// avroFields returns the fields of a record.
func avroFields(record object) []object {
	var out []object
	for _, field := range listOf(record, "fields") {
		if o, ok := field.(object); ok {
			out = append(out, o)
		}
	}
	return out
}
