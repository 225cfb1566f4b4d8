package schemas

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/avro"
)

func compareAvro(reader, writer *avroSchema) *Refusal {
	if avroSteps(reader, writer) > MaxSteps || avroPathBytes(reader, writer) > maxAvroPathBytes {
		return tooManySteps()
	}
	err := avro.CheckCompatibility(writer.compared, reader.compared)
	if err == nil {
		return nil
	}
	found, ok := errors.AsType[*avro.CompatibilityError](err)
	if !ok {
		return &Refusal{Reason: err.Error(), Undecided: true}
	}
	refusal := explainAvro(found)
	if found.Path != "(root)" {
		refusal.Path = strings.TrimPrefix(found.Path, ".")
	}
	return refusal
}

// explainAvro adds the way out to what the library has found.
func explainAvro(found *avro.CompatibilityError) *Refusal {
	written := found.WriterType
	if _, branch, inUnion := strings.Cut(written, "]:"); inUnion {
		written = branch // its index is that of the reordered union
	}
	switch detail := found.Detail; {
	case strings.Contains(detail, "missing from writer"):
		return avroFieldMissing()
	case strings.Contains(detail, "names do not match"):
		return avroOtherName(found.ReaderType, written)
	case strings.Contains(detail, "enum symbol"):
		return &Refusal{Reason: detail, Remedy: avroEnumRemedy}
	case strings.Contains(detail, "decimal"):
		return &Refusal{
			Reason: "the reader's decimal has another scale than the writer's, and would shift the point of every value",
			Remedy: "keep the scale, or add a new field",
		}
	case strings.Contains(detail, "collision"):
		return &Refusal{Reason: detail}
	}
	return avroOtherType(found.ReaderType, written)
}

const avroEnumRemedy = "keep the symbol, or give the reader's enum a default"

func avroFieldMissing() *Refusal {
	return &Refusal{
		Reason: "the reader needs this field, and the writer lacks it",
		Remedy: "give the field a default that fits its type",
	}
}

func avroOtherName(read, written string) *Refusal {
	return &Refusal{
		Reason: fmt.Sprintf("the reader calls the type %s and the writer %s", shorten(read), shorten(written)),
		Remedy: "keep the name, or add the writer's to the reader's aliases",
	}
}

func avroOtherType(read, written string) *Refusal {
	return &Refusal{
		Reason: fmt.Sprintf("the reader's %s cannot hold the writer's %s", read, written),
		Remedy: "keep the type, or make the reader's a union that has it",
	}
}

// avroSteps bounds the work of the library, which has no limit of its own. It compares two named types once, and only
// if their short names or aliases match.
func avroSteps(reader, writer *avroSchema) int {
	count := map[string]int{}
	size := map[string]int{}
	for name, definition := range writer.named {
		count[avroShortName(name)]++
		size[avroShortName(name)] += avroSize(definition)
	}
	steps := 0
	for name, definition := range reader.named {
		own := avroSize(definition)
		for _, known := range append([]any{name}, listOf(definition, "aliases")...) {
			short := avroShortName(fmt.Sprint(known))
			steps += own*count[short] + size[short]
		}
	}
	return steps
}

// avroSize counts the parts of a definition, without those of the definitions in it.
func avroSize(tree any) int {
	o, _ := tree.(object)
	size := 1 + len(listOf(o, "symbols"))
	mapAvroTypes(tree, func(inner any) any {
		size++
		if o, _ := inner.(object); !isAvroNamed(textOf(o, "type")) {
			size += avroSize(inner)
		}
		return nil
	})
	return size
}

func avroShortName(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }
