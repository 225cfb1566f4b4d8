package schemas

import (
	"fmt"
	"strings"
	"testing"
)

func avroRecord(fields string) string {
	return `{"type":"record","name":"R","fields":[` + fields + `]}`
}

func TestAvroVerdicts(t *testing.T) {
	const enum = `{"name":"e","type":{"type":"enum","name":"E","symbols":%s}}`
	checkVerdicts(t, Avro, Strict, avroRecord, []verdict{
		{``, `{"name":"a","type":"int"}`, ""},
		{`{"name":"a","type":"long"}`, `{"name":"a","type":"int"}`, ""},
		{`{"name":"a","type":"int"}`, `{"name":"a","type":"long"}`, "at a: the reader's int cannot hold the writer's long"},
		{`{"name":"a","type":"int"}`, ``, "at a: the reader needs this field, and the writer lacks it; give the field a default"},
		{`{"name":"a","type":"int","default":1}`, ``, ""},
		{`{"name":"b","aliases":["a"],"type":"int"}`, `{"name":"a","type":"int"}`, ""},
		{`{"name":"a","type":["null","int"]}`, ``, "default"},
		{`{"name":"a","type":[{"type":"null","x":1},"int"]}`, ``, "default"},
		{`{"name":"a","type":["null","int"],"default":null}`, ``, ""},
		{`{"name":"a","type":["null","int"]}`, `{"name":"a","type":["null","string"]}`, "the writer's string"},
		{`{"name":"a","type":"string","default":null}`, `{"name":"a","type":"string"}`, ""},
		{`{"name":"a","type":"string","default":null}`, ``, "a default that fits"},
		{`{"name":"a","type":"R","default":{}}`, ``, "a default that fits"},
		{fmt.Sprintf(enum, `["A"]`), fmt.Sprintf(enum, `["A","B"]`), `"B"`},
		{fmt.Sprintf(enum, `["A"],"default":"A"`), fmt.Sprintf(enum, `["A","B"]`), ""},
		{fmt.Sprintf(enum, `["A"],"default":"Z"`), fmt.Sprintf(enum, `["A","B"]`), `"B"`},
	})
}

func TestAvroReferencesAreComparedAndEncoded(t *testing.T) {
	money := func(kind string) []Reference {
		return []Reference{
			{"price", `{"type":"record","name":"Price","namespace":"m","fields":[{"name":"in","type":"Cents"},
				{"name":"unit","type":{"type":"enum","name":"Unit","symbols":["EUR"]}}]}`},
			{"cents", `{"type":"record","name":"Cents","fields":[{"name":"n","type":["null","` + kind + `"]}]}`},
		}
	}
	text := avroRecord(`{"name":"u","type":"m.Unit"},{"name":"p","type":"m.Price"},{"name":"q","type":"m.Price"}`)
	narrow := mustParse(t, Avro, text, money("int")...)
	wide := mustParse(t, Avro, text, money("long")...)
	if refusal := CanRead(wide, narrow, Strict); refusal != nil {
		t.Error(refusal)
	}
	if refusal := CanRead(narrow, wide, Strict); refusal == nil || refusal.Path != "p.in.n" {
		t.Errorf("int reads long: %v", refusal)
	}
	codec, err := narrow.AvroCodec()
	if err != nil {
		t.Fatal(err)
	}
	price := object{"in": object{"n": 1}, "unit": "EUR"}
	data, err := codec.Encode(object{"u": "EUR", "p": price, "q": price})
	if string(data) != "\x00\x02\x02\x00\x02\x02\x00" {
		t.Errorf("the unions are not in the order of the text: %q, %v", data, err)
	}
}

func TestAvroComparisonHasALimit(t *testing.T) {
	var fields []string
	for i := range 1000 {
		fields = append(fields, fmt.Sprintf(`{"name":"f%d","type":{"type":"fixed","name":"n%[1]d.F","size":1}}`, i))
	}
	s := mustParse(t, Avro, avroRecord(strings.Join(fields, ",")))
	if refusal := CanRead(s, s, Strict); refusal == nil || !refusal.Undecided {
		t.Errorf("a million pairs of types: %v", refusal)
	}
}
