package record

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestCheckRefusesJustTheRecordsWithoutAnAllowedSchema compares the fast loop and the scanner with a plain reading of
// the rule. The large fields let ids lie across the edge of the scanner's window.
func TestCheckRefusesJustTheRecordsWithoutAnAllowedSchema(t *testing.T) {
	guid := append([]byte{1}, bytes.Repeat([]byte{7}, 16)...)
	good := [][]byte{{0, 0, 0, 0, 1}, {0, 0, 0, 0, 2}, guid}
	heads := rapid.SampledFrom(slices.Concat(good, good, good, [][]byte{nil, {}, {0, 0, 0, 0}, {0, 0, 0, 0, 3}, guid[:16], {9, 0, 0, 0, 1}}))
	field := rapid.Custom(func(t *rapid.T) []byte {
		head := heads.Draw(t, "head")
		if len(head) != idBytes && len(head) != guidBytes {
			return head
		}
		return append(slices.Clone(head), make([]byte, rapid.SampledFrom([]int{0, 30, 30, scanWindowBytes - 20}).Draw(t, "rest"))...)
	})
	allows := func(id SchemaID) bool {
		return id == SchemaID{ID: 1} || id == SchemaID{ID: 2} || id == SchemaID{ByGUID: true, GUID: [16]byte(guid[1:])}
	}
	rapid.Check(t, func(t *rapid.T) {
		o := ValidateOptions{TargetCodec: CodecProducer, ProduceVersion: 13, Schemas: SchemaRules{Value: allows}}
		if rapid.Bool().Draw(t, "keys") {
			o.Schemas.Key = allows
		}
		b := NewBuilder(BuilderOptions{Codec: rapid.SampledFrom([]Codec{None, None, Snappy, Gzip}).Draw(t, "codec"), Level: LevelDefault})
		var want, got []int32
		for i := range rapid.Int32Range(1, 12).Draw(t, "records") {
			key, value := field.Draw(t, "key"), field.Draw(t, "value")
			named := map[string][]byte{keyIDHeader: key, valueIDHeader: value}
			var headers []Header
			if name := rapid.SampledFrom([]string{"", "", "", "other", keyIDHeader, valueIDHeader}).Draw(t, "header"); name != "" {
				headers = []Header{{Key: name, Value: heads.Draw(t, "its value")}}
				if headers[0].Value != nil && named[name] != nil {
					named[name] = headers[0].Value
				}
			}
			fine := func(f []byte) bool {
				return f == nil || slices.ContainsFunc(good, func(head []byte) bool { return bytes.HasPrefix(f, head) })
			}
			if !fine(named[valueIDHeader]) || o.Schemas.Key != nil && !fine(named[keyIDHeader]) {
				want = append(want, i)
			}
			b.Append(0, key, value, headers...)
		}
		batch, err := b.Build()
		if err == nil {
			_, err = Check(batch, o)
		}
		if refusal, ok := errors.AsType[*InvalidError](err); ok {
			for _, e := range refusal.RecordErrors {
				got = append(got, e.BatchIndex)
			}
		}
		if !slices.Equal(got, want) || (err == nil) != (want == nil) {
			t.Fatalf("the records %v are refused, want %v: %v", got, want, err)
		}
	})
}
