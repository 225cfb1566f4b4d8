package schemas

import "maps"

// avroDefiningKeys has the key without which a type of each kind is not defined.
var avroDefiningKeys = map[string]string{
	"record": "fields", "error": "fields", "enum": "symbols", "fixed": "size", "array": "items", "map": "values",
}

// unflatten rewrites each field of the form {"name":"f","type":"array","items":T}, so that its type is an object. The
// library accepts that form, and the limits of this package would not see the types in it.
func unflatten(tree any) any {
	o, _ := tree.(object)
	if avroDefiningKeys[textOf(o, "type")] == "fields" {
		fields := listOf(o, "fields")
		for i := range fields {
			fields[i] = unflattenField(fields[i])
		}
	}
	return mapAvroTypes(tree, unflatten)
}

func unflattenField(field any) any {
	flat, _ := field.(object)
	kind := textOf(flat, "type")
	key, isComplex := avroDefiningKeys[kind]
	if _, defined := flat[key]; !isComplex || !defined {
		return field
	}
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
