package schemas

import (
	"fmt"
	"maps"
)

// avroDefiningKeys has the key without which a type of each kind is not defined.
var avroDefiningKeys = map[string]string{
	"record": "fields", "error": "fields", "enum": "symbols", "fixed": "size", "array": "items", "map": "values",
}

// CheckPortable refuses a schema that parses here, but not in Apache's libraries. It does not cover the references.
func (s *Schema) CheckPortable() error {
	if s.avro == nil || len(s.avro.flat) == 0 {
		return nil
	}
	field := s.avro.flat[0]
	kind := textOf(field, "type")
	return fmt.Errorf(`the type of field %q must be an object: write "type":{"type":%q,%q:...}`,
		shorten(textOf(field, "name")), kind, avroDefiningKeys[kind])
}

// avroFlatFields has the fields that unflatten has rewritten, as they were.
type avroFlatFields []object

// unflatten rewrites each field of the form {"name":"f","type":"array","items":T}, so that its type is an object. The
// library accepts that form, and the limits of this package would not see the types in it.
func (found *avroFlatFields) unflatten(tree any) any {
	o, _ := tree.(object)
	if avroDefiningKeys[textOf(o, "type")] == "fields" {
		fields := listOf(o, "fields")
		for i := range fields {
			fields[i] = found.unflattenField(fields[i])
		}
	}
	return mapAvroTypes(tree, found.unflatten)
}

func (found *avroFlatFields) unflattenField(field any) any {
	flat, _ := field.(object)
	kind := textOf(flat, "type")
	key, isComplex := avroDefiningKeys[kind]
	if _, defined := flat[key]; !isComplex || !defined {
		return field
	}
	*found = append(*found, flat)
	definition := maps.Clone(flat)
	out := object{"name": flat["name"], "type": definition}
	for _, key := range []string{"default", "order", "aliases"} {
		if value, has := flat[key]; has {
			out[key] = value
			delete(definition, key)
		}
	}
	if !isAvroNamed(kind) {
		delete(definition, "name")
		delete(definition, "namespace")
	}
	return out
}
