package schemas

import "fmt"

// The library builds the path of each field that it compares, and keeps it while it compares what lies below. So its
// memory grows with the square of the longest path. By way of names, a path can be much longer than the text is deep.
const (
	// maxAvroPathBytes keeps all paths together below 64 MiB.
	maxAvroPathBytes = 128 << 10
	// avroLevelBytes is what a field, an array or a map adds to a path, beside its name.
	avroLevelBytes = 32
)

// avroPath is the longest path from a type down. If the type leads into a cycle, it ends at the next record that does.
type avroPath struct {
	sizeBytes int
	cyclic    bool
}

// avroPaths bounds the longest path of a comparison. That passes a record of the reader once, or in a cycle once for
// each type of the writer that has its name.
type avroPaths struct {
	reader  *avroSchema
	written map[string]int // how many of the writer's types have a short name
	known   map[string]avroPath

	cycleBytes int // all records that lead into a cycle
	tailBytes  int // the longest path that leads into none
}

func avroPathBytes(reader, writer *avroSchema) int {
	p := avroPaths{reader: reader, written: map[string]int{}, known: map[string]avroPath{}}
	for name := range writer.named {
		p.written[avroShortName(name)]++
	}
	p.from(reader.root)
	return p.cycleBytes + p.tailBytes
}

func (p *avroPaths) from(tree any) (longest avroPath) {
	o, _ := tree.(object)
	if name, ok := tree.(string); ok && !isAvroPrimitive(name) {
		o = p.reader.named[name]
	}
	if isAvroNamed(textOf(o, "type")) {
		return p.fromNamed(o)
	}
	mapAvroTypes(tree, func(inner any) any {
		longest = p.longer(longest, p.from(inner))
		return nil
	})
	if kind := textOf(o, "type"); kind == "array" || kind == "map" {
		longest.sizeBytes += avroLevelBytes
	}
	return longest
}

func (p *avroPaths) fromNamed(definition object) (longest avroPath) {
	name := textOf(definition, "name")
	if path, seen := p.known[name]; seen {
		return path
	}
	p.known[name] = avroPath{cyclic: true} // for a field that leads back here
	for _, field := range avroFields(definition) {
		path := p.from(field["type"])
		path.sizeBytes += avroLevelBytes + len(textOf(field, "name"))
		longest = p.longer(longest, path)
	}
	if !longest.cyclic {
		p.known[name] = longest
		return longest
	}
	for _, known := range append([]any{name}, listOf(definition, "aliases")...) {
		p.cycleBytes += longest.sizeBytes * p.written[avroShortName(fmt.Sprint(known))]
	}
	return avroPath{cyclic: true}
}

// longer prefers a path that leads into a cycle. Any other has been counted in tailBytes.
func (p *avroPaths) longer(a, b avroPath) avroPath {
	if !b.cyclic {
		p.tailBytes = max(p.tailBytes, b.sizeBytes)
	}
	if a.cyclic == b.cyclic && a.sizeBytes < b.sizeBytes || b.cyclic && !a.cyclic {
		return b
	}
	return a
}
