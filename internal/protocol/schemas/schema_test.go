package schemas

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func mustParse(t interface{ Fatalf(string, ...any) }, kind Type, text string, references ...Reference) *Schema {
	s, err := Parse(Source{Type: kind, Text: text, References: references})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

// verdict is one row of a table of comparisons. want is a part of the refusal, or "" if the reader can read.
type verdict struct{ reader, writer, want string }

func checkVerdicts(t *testing.T, kind Type, policy Policy, wrap func(string) string, rows []verdict) {
	t.Helper()
	for _, row := range rows {
		refusal := CanRead(mustParse(t, kind, wrap(row.reader)), mustParse(t, kind, wrap(row.writer)), policy)
		if (refusal == nil) != (row.want == "") || refusal != nil && !strings.Contains(refusal.String(), row.want) {
			t.Errorf("reader %s\nwriter %s\ngot %v, want %q", row.reader, row.writer, refusal, row.want)
		}
	}
}

func asItIs(text string) string { return text }

var samples = map[Type]string{
	Avro: `{"type": "record", "name": "Order", "namespace": "shop", "doc": "see http://x/*",
"fields": [{"name": "id", "type": "long"}, {"name": "next", "type": ["null", "Order"], "default": null},
{"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW"]}, "default": "NEW"}]}`,
	Protobuf: `syntax = "proto3";
package shop; import "google/protobuf/timestamp.proto";
message Order { map<string, int32> tags = 1; message Line { string sku = 1; } repeated Line lines = 2;
oneof paid { google.protobuf.Timestamp at = 3; bool never = 4; } }`,
	JSON: `{"type": "object", "required": ["id"],
"properties": {"id": {"type": "integer", "minimum": 0}, "next": {"oneOf": [{"type": "null"}, {"$ref": "#"}]}}}`,
}

func TestTheWayOfSavingDoesNotCount(t *testing.T) {
	for kind, text := range samples {
		clean := mustParse(t, kind, text)
		windows := mustParse(t, kind, "\ufeff"+strings.ReplaceAll(text, "\n", "\r\n"))
		if windows.Text() != clean.Text() {
			t.Errorf("%s with a mark and CRLF is stored as %q", kind, windows.Text())
		}
		commented := mustParse(t, kind, "/* it's \" { */\n"+strings.ReplaceAll(text, "\n", " // [ \"\n"))
		if commented.Normal() != clean.Normal() || kind != Protobuf && commented.Text() != clean.Text() {
			t.Errorf("%s with comments is %q", kind, commented.Text())
		}
	}
}

func TestNormalForm(t *testing.T) {
	const record = `{"type":"record","name":"a.R","fields":[{"name":"f","type":"a.R"},{"name":"g","type":"int"%s}]}`
	const proto3 = `syntax = "proto3"; package p; `
	for _, c := range []struct {
		kind Type
		a, b string
		same bool
	}{
		{Avro, `"int"`, `{"type":"int"}`, true},
		{Avro, fmt.Sprintf(record, ""),
			`{"namespace":"a","name":"R","fields":[{"type":"R","name":"f"},{"name":"g","type":{"type":"int"}}],"type":"record"}`, true},
		{Avro, fmt.Sprintf(record, ""), fmt.Sprintf(record, `,"default":1`), false},
		{Avro, fmt.Sprintf(record, ""), fmt.Sprintf(record, `,"default":null`), false},
		{Avro, fmt.Sprintf(record, ""), fmt.Sprintf(record, `,"doc":"x"`), false},
		{Avro, `"int"`, `{"type":"int","owner":"x"}`, false},
		{Avro, `["null","int"]`, `["int","null"]`, false},
		{JSON, `{"type":"object","title":"a"}`, `{ "title":"\u0061", "type":"object" }`, true},
		{JSON, `{"title":"a"}`, `{"title":"b"}`, false},
		{Protobuf, proto3 + `message A { A a = 1; optional int32 b = 2; oneof o { bool c = 3; } }`,
			proto3 + `message A { oneof o { bool c = 3; } optional int32 b = 2; .p.A a = 1; }`, true},
		{Protobuf, proto3 + `message A {} message B {}`, proto3 + `message B {} message A {}`, false},
		{Protobuf, proto3 + `message A { bool a = 1; }`, proto3 + `message A { bool a = 1 [deprecated = true]; }`, false},
	} {
		if same := mustParse(t, c.kind, c.a).Normal() == mustParse(t, c.kind, c.b).Normal(); same != c.same {
			t.Errorf("%s\n%s\nare the same: %t", c.a, c.b, same)
		}
	}
}

func TestWhatIsNoSchemaIsRefusedWithTheCause(t *testing.T) {
	nested := func(open, middle, end string) string {
		return strings.Repeat(open, MaxDepth+1) + middle + strings.Repeat(end, MaxDepth+1)
	}
	var doubling strings.Builder
	for i := range 40 {
		fmt.Fprintf(&doubling, `"%d":{"allOf":[{"$ref":"#/d/%d"},{"$ref":"#/d/%[2]d"}]},`, i, i+1)
	}
	for _, c := range []struct {
		src  Source
		want string
	}{
		{Source{Text: " \n"}, "empty"},
		{Source{Text: "\xff\xfe{\x00"}, "UTF-8"},
		{Source{Type: "XML", Text: "<a/>"}, "none of"},
		{Source{Text: "{\n\"type\":\"int\",\n}"}, "line 3"},
		{Source{Text: `"int" /* `}, "has no end"},
		{Source{Text: `"Missing"`}, "Missing"},
		{Source{Text: `{"type":"record","name":"R"}`}, "fields"},
		{Source{Text: `"int"`, References: []Reference{{"other", "{"}}}, "reference other"},
		{Source{Text: `"int"`, References: make([]Reference, MaxReferences+1)}, "references"},
		{Source{Text: nested(`{"type":"array","items":`, `"int"`, "}")}, "nested"},
		{Source{Type: JSON, Text: nested(`{"not":`, "true", "}")}, "nested"},
		{Source{Type: JSON, Text: `[]`}, "an object"},
		{Source{Type: JSON, Text: `{"type":"text"}`}, `type cannot be ["text"]`},
		{Source{Type: JSON, Text: `{"$ref":"http://elsewhere.invalid/a.json"}`}, "nothing is fetched"},
		{Source{Type: JSON, Text: `{"$ref":"#/definitions/a"}`}, "points at nothing"},
		{Source{Type: JSON, Text: `{"anyOf":[{"$ref":"#"}]}`}, "without end"},
		{Source{Type: JSON, Text: `{"$ref":"#/d/0","d":{` + doubling.String() + `"40":true}}`}, "steps"},
		{Source{Type: Protobuf, Text: nested("message A {", "", "}")}, "nested"},
		{Source{Type: Protobuf, Text: "option (a)" + strings.Repeat(".a", MaxDepth+1) + " = 1;"}, "nested"},
		{Source{Type: Protobuf, Text: "message A {\n optional B b = 1; }"}, "line 2"},
		{Source{Type: Protobuf, Text: "word"}, "line 1"},
		{Source{Type: Protobuf, Text: `import "schema.go";`}, "no reference for the import schema.go"},
		{Source{Type: Protobuf, Text: `import "a";`, References: []Reference{{"a", `import "a";`}}}, "imports itself"},
	} {
		_, err := Parse(c.src)
		if err == nil || !strings.Contains(err.Error(), c.want) || errors.Is(err, ErrTooLarge) {
			t.Errorf("%.80s: %v, want %q", c.src.Text, err, c.want)
		}
	}
	if _, err := Parse(Source{Text: `"int"` + strings.Repeat(" ", MaxBytes)}); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a schema beyond the limit: %v", err)
	}
}

func TestAnotherTypeCannotRead(t *testing.T) {
	if CanRead(mustParse(t, JSON, "true"), mustParse(t, Avro, `"int"`), Strict) == nil {
		t.Error("JSON Schema reads Avro")
	}
}

// fuzzPair holds what must be true of any two texts: the stored text is the same schema, and a schema reads itself.
func fuzzPair(f *testing.F, kind Type, seeds ...string) {
	for _, seed := range seeds {
		f.Add(seed, samples[kind])
	}
	f.Add(samples[kind], samples[kind])
	f.Fuzz(func(t *testing.T, text, other string) {
		references := []Reference{{"other", other}}
		s, err := Parse(Source{Type: kind, Text: text, References: references})
		if err != nil {
			if strings.Contains(err.Error(), "runtime error") && kind != Protobuf {
				t.Fatal(err)
			}
			return
		}
		serialized, err := s.Serialized()
		if err != nil {
			t.Fatal(err)
		}
		again := mustParse(t, kind, s.Text(), references...)
		if again.Normal() != s.Normal() || again.Text() != s.Text() {
			t.Fatalf("the stored text %q is another schema", s.Text())
		}
		if refusal := CanRead(s, again, Strict); refusal != nil && !refusal.Undecided {
			t.Fatalf("it cannot read itself: %v", refusal)
		}
		_, _ = Parse(Source{Type: kind, Text: serialized, References: references})
		if writer, err := Parse(Source{Type: kind, Text: other}); err == nil {
			CanRead(s, writer, Lenient)
		}
	})
}

func FuzzAvro(f *testing.F) { fuzzPair(f, Avro, `["null",{"type":"map","values":"shop.State"}]`) }

func FuzzJSONSchema(f *testing.F) {
	fuzzPair(f, JSON, `{"items":[{"$ref":"other#/properties/id"}],"patternProperties":{"^a":false},"enum":[1,"a"]}`)
}

func FuzzProtobuf(f *testing.F) {
	descriptor, err := mustParse(f, Protobuf, samples[Protobuf]).Serialized()
	if err != nil {
		f.Fatal(err)
	}
	fuzzPair(f, Protobuf, descriptor, `import "other"; message A { required shop.Order o = 1; optional group G = 2 {} }`)
}
