package schemas

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// dropUnfitDefaults removes each default that is no value of its type, such as null for a string. Registries accept
// such schemas, and the library does not. No reader can use such a default, so it does not count in a comparison.
func (a *avroSchema) dropUnfitDefaults() error {
	check := avroDefaults{schema: a}
	for _, name := range slices.Sorted(maps.Keys(a.named)) {
		definition := a.named[name]
		if textOf(definition, "type") == "enum" && !check.fits(definition, definition["default"], 0) {
			delete(definition, "default")
		}
		for _, field := range avroFields(definition) {
			if value, has := field["default"]; has && !check.fits(field["type"], value, 0) {
				delete(field, "default")
			}
		}
	}
	if check.steps > MaxSteps {
		return fmt.Errorf("checking the defaults takes more than %d steps", MaxSteps)
	}
	return nil
}

type avroDefaults struct {
	schema *avroSchema
	steps  int
}

func (d *avroDefaults) fits(tree, value any, depth int) bool {
	d.steps++
	if d.steps > MaxSteps || depth > MaxDepth {
		return false
	}
	kind, definition := d.schema.resolve(tree)
	if kind == "union" {
		branches, _ := tree.([]any)
		return slices.ContainsFunc(branches, func(branch any) bool { return d.fits(branch, value, depth+1) })
	}
	switch value := value.(type) {
	case nil:
		return kind == "null"
	case bool:
		return kind == "boolean"
	case json.Number:
		return numberFits(kind, value)
	case string:
		d.steps += len(listOf(definition, "symbols")) / 16
		return textFits(kind, definition, value)
	case []any:
		return kind == "array" && d.allFit(definition["items"], value, depth)
	case object:
		if kind == "map" {
			return d.allFit(definition["values"], slices.Collect(maps.Values(value)), depth)
		}
		return kind == "record" && d.recordFits(definition, value, depth)
	}
	return false
}

func (d *avroDefaults) allFit(tree any, values []any, depth int) bool {
	fit := true
	for _, value := range values { // all of them, so that the steps do not depend on the order of a map
		fit = d.fits(tree, value, depth+1) && fit
	}
	return fit
}

func (d *avroDefaults) recordFits(record, value object, depth int) bool {
	d.steps += len(listOf(record, "fields"))
	for _, field := range avroFields(record) {
		member, has := value[textOf(field, "name")]
		if !has {
			member, has = field["default"]
		}
		if !has || !d.fits(field["type"], member, depth+1) {
			return false
		}
	}
	return true
}

func numberFits(kind string, number json.Number) bool {
	whole := strings.TrimSuffix(number.String(), ".0")
	var err error
	switch kind {
	case "int":
		_, err = strconv.ParseInt(whole, 10, 32)
	case "long":
		_, err = strconv.ParseInt(whole, 10, 64)
	case "float", "double":
		_, err = number.Float64()
	default:
		return false
	}
	return err == nil
}

func textFits(kind string, definition object, text string) bool {
	isBytes := !strings.ContainsFunc(text, func(r rune) bool { return r > 0xff })
	switch kind {
	case "string":
		return true
	case "bytes":
		return isBytes
	case "fixed":
		return isBytes && fmt.Sprint(definition["size"]) == strconv.Itoa(utf8.RuneCountInString(text))
	case "enum":
		return slices.Contains(listOf(definition, "symbols"), any(text))
	case "float", "double":
		return text == "NaN" || text == "Infinity" || text == "-Infinity"
	}
	return false
}
