package schemas

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Apache's library for Java reads some Avro schemas that the specification calls invalid, and prints a schema otherwise
// than it was written. Serializers send what it prints, so this file follows it in both.

// avroKeysOfKind has the reserved keys that a kind of type uses. The library drops the other reserved keys.
var avroKeysOfKind = map[string][]string{
	"record": {"name", "namespace", "aliases", "doc", "fields"},
	"error":  {"name", "namespace", "aliases", "doc", "fields"},
	"enum":   {"name", "namespace", "aliases", "doc", "symbols"},
	"fixed":  {"name", "namespace", "aliases", "doc", "size"},
	"array":  {"items"},
	"map":    {"values"},
}

var avroReservedKeys = []string{"name", "namespace", "aliases", "doc", "fields", "symbols", "size", "items", "values"}

// normalAvro returns a copy of a schema without what the library for Java does not print.
func normalAvro(tree any) any {
	out := mapAvroTypes(tree, normalAvro)
	definition, isObject := out.(object)
	if !isObject {
		return out
	}
	kind := textOf(definition, "type")
	for _, key := range avroReservedKeys {
		if !slices.Contains(avroKeysOfKind[kind], key) {
			delete(definition, key)
		}
	}
	if len(definition) == 1 && definition["type"] != nil {
		return definition["type"]
	}
	normalAttributes(definition)
	for i, field := range listOf(definition, "fields") {
		if field, isObject := field.(object); isObject {
			field = maps.Clone(field)
			normalAttributes(field)
			if strings.EqualFold(textOf(field, "order"), "ascending") {
				delete(field, "order")
			}
			listOf(definition, "fields")[i] = field
		}
	}
	return definition
}

// normalAttributes changes the attributes that types and fields have in common.
func normalAttributes(o object) {
	if o["doc"] == nil {
		delete(o, "doc")
	}
	if value, has := o["default"]; has {
		o["default"] = normalNumbers(value)
	}
	aliases := slices.Compact(slices.Sorted(slices.Values(textsOf(o, "aliases"))))
	delete(o, "aliases")
	if len(aliases) > 0 {
		o["aliases"] = aliases
	}
}

// normalNumbers returns a copy of a value in which 0.00 and 0.0, or 1e2 and 100.0, are spelled alike.
func normalNumbers(value any) any {
	switch value := value.(type) {
	case json.Number:
		if number, err := value.Float64(); err == nil && strings.ContainsAny(value.String(), ".eE") {
			return json.Number(strconv.FormatFloat(number, 'f', -1, 64))
		}
	case []any:
		return mapAvroTypes(value, normalNumbers)
	case object:
		out := object{}
		for key, member := range value {
			out[key] = normalNumbers(member)
		}
		return out
	}
	return value
}

// maxDecimalDigits is the largest precision that the library for Go takes.
const maxDecimalDigits = 1 << 16

// dropInvalidDecimals returns a copy of a schema in which a decimal that is not valid has become the type below it, as
// the specification asks. Connectors write such decimals, for example with the scale 127 for Oracle's NUMBER.
func dropInvalidDecimals(tree any) any {
	out := mapAvroTypes(tree, dropInvalidDecimals)
	if definition, isObject := out.(object); isObject && !isValidDecimal(definition) {
		delete(definition, "precision")
		delete(definition, "scale")
		if textOf(definition, "logicalType") == "decimal" {
			delete(definition, "logicalType")
		}
	}
	return out
}

func isValidDecimal(definition object) bool {
	precision, hasPrecision := integerOf(definition["precision"])
	scale, hasScale := integerOf(definition["scale"])
	if _, stated := definition["scale"]; textOf(definition, "logicalType") != "decimal" || !hasPrecision || stated != hasScale {
		return false
	}
	mostDigits := maxDecimalDigits
	switch textOf(definition, "type") {
	case "bytes":
	case "fixed":
		sizeBytes, _ := integerOf(definition["size"])
		mostDigits = min(mostDigits, int(math.Log10(2)*(8*float64(sizeBytes)-1)))
	default:
		return false
	}
	return 0 < precision && precision <= mostDigits && 0 <= scale && scale <= precision
}

func integerOf(value any) (int, bool) {
	text, _ := value.(json.Number)
	number, err := strconv.ParseInt(text.String(), 10, 32)
	return int(number), err == nil
}

// withoutPrecisions returns a copy of a schema in which two decimals with the same scale have the same precision. The
// precision is not in the data, and no reader checks it, so a column may grow from NUMERIC(10,2) to NUMERIC(12,2).
func withoutPrecisions(tree any) any {
	out := mapAvroTypes(tree, withoutPrecisions)
	if definition, isObject := out.(object); isObject && textOf(definition, "logicalType") == "decimal" {
		scale, _ := integerOf(definition["scale"])
		definition["precision"] = max(1, scale)
	}
	return out
}
