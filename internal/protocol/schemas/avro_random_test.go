package schemas

import (
	"encoding/binary"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/testkit/avropairs"
)

// drawData appends a value of a type, as the specification encodes it.
func drawData(t *rapid.T, data []byte, of *avroType, depth int) []byte {
	switch of.kind {
	case "null":
		return data
	case "boolean", "float", "double", "fixed":
		size := map[string]int{"boolean": 1, "float": 4, "double": 8, "fixed": of.size}[of.kind]
		return append(data, make([]byte, size)...)
	case "string", "bytes":
		return append(data, 2, 'a')
	case "enum":
		return binary.AppendVarint(data, rapid.Int64Range(0, int64(len(of.symbols)-1)).Draw(t, "symbol"))
	case "union":
		branch := rapid.IntRange(0, len(of.branches)-1).Draw(t, "branch")
		return drawData(t, binary.AppendVarint(data, int64(branch)), of.branches[branch], depth+1)
	case "record":
		for _, field := range of.fields {
			data = drawData(t, data, field.of, depth+1)
		}
		return data
	case "array", "map":
		if depth < 6 && rapid.Bool().Draw(t, "filled") {
			data = append(data, 2)
			if of.kind == "map" {
				data = append(data, 2, 'k')
			}
			data = drawData(t, data, of.inner, depth+1)
		}
		return append(data, 0)
	}
	return binary.AppendVarint(data, 300)
}

func TestACompatibleAvroReaderReadsEveryRecord(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for _, pair := range avropairs.Generate(rapid.Uint64().Draw(t, "seed"), 5) {
			reader := mustParse(t, Avro, pair.Reader)
			writer := mustParse(t, Avro, pair.Writer)
			compatible := CanRead(reader, writer, Strict) == nil
			data := drawData(t, nil, writer.avro.typeOf(writer.avro.root, map[string]*avroType{}), 0)
			if refusal := CheckRecords(reader, writer)(data); compatible && refusal != nil {
				t.Fatalf("%v, data %q: %v", pair, data, refusal)
			}
			own := CheckRecords(writer, writer)
			if own(data) != nil || len(data) > 0 && own(data[:len(data)-1]) == nil {
				t.Fatalf("%s does not end where %q does", pair.Writer, data)
			}
		}
	})
}
