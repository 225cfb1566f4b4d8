package avropairs

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
)

// Pair is the texts of two schemas.
type Pair struct {
	Reader string `json:"reader"`
	Writer string `json:"writer"`
}

type object = map[string]any

// Generate returns n pairs.
func Generate(seed uint64, n int) []Pair {
	g := generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	pairs := make([]Pair, n)
	for i := range pairs {
		first := g.record(3)
		texts := []string{encode(first), encode(g.change(first))}
		at := g.IntN(2)
		pairs[i] = Pair{Reader: texts[at], Writer: texts[1-at]}
	}
	return pairs
}

func encode(schema any) string {
	text, _ := json.Marshal(schema) // it is made of maps, lists and strings
	return string(text)
}

type generator struct {
	*rand.Rand
	names int
}

var primitives = []any{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) name() string {
	g.names++
	return fmt.Sprint("n", g.names)
}

func (g *generator) symbols() []any { return []any{"A", "B", "C", "D"}[:1+g.IntN(4)] }

// anyType returns a type that is no union.
func (g *generator) anyType(depth int) any {
	switch choice := g.IntN(10); {
	case choice == 0:
		return object{"type": "enum", "name": "a." + g.name(), "symbols": g.symbols()}
	case choice == 1:
		return object{"type": "fixed", "name": "a." + g.name(), "size": 1 + g.IntN(2)}
	case depth == 0 || choice > 4:
		return primitives[g.IntN(len(primitives))]
	case choice == 2:
		return object{"type": "array", "items": g.typeOrUnion(depth - 1)}
	case choice == 3:
		return object{"type": "map", "values": g.typeOrUnion(depth - 1)}
	}
	return g.record(depth - 1)
}

func (g *generator) typeOrUnion(depth int) any {
	if !g.oneIn(3) {
		return g.anyType(depth)
	}
	return union("null", g.anyType(depth), g.anyType(depth))
}

// union drops the branches that would be there twice.
func union(branches ...any) []any {
	seen := map[any]bool{}
	return slices.DeleteFunc(branches, func(branch any) bool {
		if o, ok := branch.(object); ok {
			branch = fmt.Sprint(o["type"], o["name"])
		}
		twice := seen[branch]
		seen[branch] = true
		return twice
	})
}

func (g *generator) record(depth int) object {
	name := "a." + g.name()
	fields := []any{}
	for range 1 + g.IntN(3) {
		fields = append(fields, g.field(g.name(), g.typeOrUnion(depth)))
	}
	if g.oneIn(6) {
		fields = append(fields, object{"name": "self", "type": object{"type": "array", "items": name}})
	}
	return object{"type": "record", "name": name, "fields": fields}
}

// field gives some fields a default that fits.
func (g *generator) field(name string, of any) object {
	field := object{"name": name, "type": of}
	if branches, ok := of.([]any); ok {
		of = branches[0]
	}
	if o, ok := of.(object); ok {
		of = o["type"]
	}
	defaults := map[any]any{
		"null": nil, "boolean": true, "int": 1, "long": 1, "float": 1.5, "double": 1.5, "bytes": "b", "string": "s",
		"enum": "A", "array": []any{}, "map": object{},
	}
	if value, ok := defaults[of]; ok && g.oneIn(2) {
		field["default"] = value
	}
	return field
}

// change returns a copy of a type, perhaps with changes at any depth. Only a union becomes a union.
func (g *generator) change(of any) any {
	switch of := of.(type) {
	case []any:
		var branches []any
		for _, branch := range of {
			if !g.oneIn(12) {
				branches = append(branches, g.change(branch))
			}
		}
		if len(branches) == 0 || g.oneIn(8) {
			branches = append(branches, g.anyType(0))
		}
		g.Shuffle(len(branches), func(i, j int) { branches[i], branches[j] = branches[j], branches[i] })
		return union(branches...)
	case object:
		return g.changeObject(maps.Clone(of))
	}
	if slices.Contains(primitives, of) && g.oneIn(8) {
		return primitives[g.IntN(len(primitives))]
	}
	return of
}

func (g *generator) changeObject(o object) object {
	switch o["type"] {
	case "array":
		o["items"] = g.change(o["items"])
		return o
	case "map":
		o["values"] = g.change(o["values"])
		return o
	case "enum":
		o["symbols"] = g.symbols()
		if g.oneIn(3) {
			o["default"] = "A"
		}
	case "fixed":
		if g.oneIn(4) {
			o["size"] = 3
		}
	default:
		fields, _ := o["fields"].([]any)
		o["fields"] = g.changeFields(fields)
		if last, _ := fields[len(fields)-1].(object); last["name"] == "self" {
			return o // it uses its name
		}
	}
	switch g.IntN(16) {
	case 0:
		o["aliases"] = []any{o["name"]}
		o["name"] = "a." + g.name()
	case 1:
		o["name"] = fmt.Sprint("b.", o["name"]) // only the namespace
	}
	return o
}

func (g *generator) changeFields(fields []any) []any {
	out := []any{}
	for _, element := range fields {
		old, _ := element.(object)
		if old["name"] == "self" {
			out = append(out, old)
			continue
		}
		of := g.change(old["type"])
		if _, isUnion := of.([]any); !isUnion && g.oneIn(12) {
			of = union("null", of)
		}
		field := g.field(fmt.Sprint(old["name"]), of)
		switch g.IntN(16) {
		case 0:
			continue
		case 1:
			field["aliases"] = []any{old["name"]}
			field["name"] = g.name()
		}
		out = append(out, field)
	}
	if g.oneIn(4) {
		out = append(out, g.field(g.name(), g.typeOrUnion(1)))
	}
	return out
}
