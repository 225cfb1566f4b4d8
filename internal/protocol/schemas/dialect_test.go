package schemas

import (
	"fmt"
	"strings"
	"testing"
)

// TestConfluentsProtobufIsTheSchemaThatItStandsFor has each text as Confluent's tools write it, and as protoc takes it.
func TestConfluentsProtobufIsTheSchemaThatItStandsFor(t *testing.T) {
	const (
		proto3 = `syntax = "proto3"; package shop; `
		meta   = `message V { int32 n = 1 [(confluent.field_meta) = { params: [ { key: "connect.type", value: "int16" } ] }]; }`
		times  = `message V { google.protobuf.Timestamp at = 1; .google.type.Date on = 2; confluent.type.Decimal sum = 3; }`
	)
	for what, texts := range map[string][2]string{
		"a map between nested messages": {
			proto3 + `message P { repeated .shop.P.ByNameEntry by_name = 1; message A {}
				message ByNameEntry { option map_entry = true; string key = 1; .shop.P.A value = 2; } message Z {} }`,
			proto3 + `message P { message A {} map<string, A> by_name = 1; message Z {} }`,
		},
		"a map of proto2": {
			`message P { repeated MEntry m = 1;
				message MEntry { option map_entry = true; optional int32 key = 1; optional bool value = 2; } }`,
			`message P { map<int32, bool> m = 1; }`,
		},
		"an entry that no map could have": {
			proto3 + `message P { repeated Pair m = 1; message Pair { option map_entry = true; string key = 1; } }`,
			proto3 + `message P { repeated Pair m = 1; message Pair { string key = 1; } }`,
		},
		"infinite defaults of Go": {
			`message P { optional double a = 1 [default = +Inf]; optional float b = 2 [deprecated = true, default = -Inf]; }`,
			`message P { optional double a = 1 [default = inf]; optional float b = 2 [deprecated = true, default = -inf]; }`,
		},
		"a package that hides the built-in ones": {
			`syntax = "proto3"; package io.confluent.google; ` + meta + `message W { google.type.Date on = 1; }`,
			`syntax = "proto3"; package io.confluent.google; import "confluent/meta.proto"; import "google/type/date.proto"; ` +
				strings.Replace(meta, "(confluent", "(.confluent", 1) + `message W { .google.type.Date on = 1; }`,
		},
		"a column of Connect": {proto3 + meta, proto3 + `import "confluent/meta.proto";` + meta},
		"built-in types": {proto3 + times, proto3 + `import "google/protobuf/timestamp.proto"; import "google/type/date.proto";
			import "confluent/type/decimal.proto";` + times},
	} {
		written, usual := mustParse(t, Protobuf, texts[0]), mustParse(t, Protobuf, texts[1])
		descriptor, err := written.Serialized()
		if err != nil {
			t.Fatal(err)
		}
		if written.Normal() != usual.Normal() || mustParse(t, Protobuf, descriptor).Normal() != usual.Normal() {
			t.Errorf("%s: the text or its descriptor is another schema", what)
		}
		if written.Text() != texts[0] {
			t.Errorf("%s is stored as %s", what, written.Text())
		}
	}
}

func TestWhatOnlyConfluentsParserTakesIsReadAndCompared(t *testing.T) {
	const form = `syntax = "proto3"; package p; option (build.flat) = %s; option made_up = 1;
		enum Colour { UNKNOWN = 0; } enum Size { UNKNOWN = 0; }
		message A { %s user_id = 1 [(rules).(is_id) = { least: 1 }, deprecated = true]; string userId = 2; Size size = 3; }`
	s := mustParse(t, Protobuf, fmt.Sprintf(form, "true", "int32"))
	size := s.ProtobufFile().Messages().Get(0).Fields().Get(2)
	if name := size.Enum().Values().Get(0).Name(); name != "UNKNOWN" {
		t.Errorf("the second enum has the value %s", name)
	}
	if s.Normal() == mustParse(t, Protobuf, fmt.Sprintf(form, "false", "int32")).Normal() {
		t.Error("another value of an unknown option is the same schema")
	}
	if CanRead(mustParse(t, Protobuf, fmt.Sprintf(form, "true", "double")), s, Strict) == nil {
		t.Error("a double reads an int32")
	}
	for fault, want := range map[string]string{"Missing": "Missing", "int32 twin = 1; int32": "same tag"} {
		if _, err := Parse(Source{Type: Protobuf, Text: fmt.Sprintf(form, "true", fault)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %q: %v", fault, err)
		}
	}
}

func TestADescriptorWithAnExtensionWithinAnOptionIsItsText(t *testing.T) {
	s := mustParse(t, Protobuf, `package shop; import "google/protobuf/descriptor.proto"; message Rules { extensions 1000 to max; }
		extend google.protobuf.FieldOptions { optional Rules rules = 50001; } extend Rules { optional string sku = 1001; }
		message Item { optional string id = 1 [(rules).(sku) = "[.a]"]; }`)
	descriptor, err := s.Serialized()
	if err != nil {
		t.Fatal(err)
	}
	if back := mustParse(t, Protobuf, descriptor); back.Normal() != s.Normal() {
		t.Errorf("it has become %s", back.Text())
	}
}

func TestDecimalsAsConnectorsWriteThem(t *testing.T) {
	decimal := func(rest string) string { return `{"type":"bytes","logicalType":"decimal",` + rest + `}` }
	for _, text := range []string{
		decimal(`"precision":64,"scale":127`), decimal(`"precision":10,"scale":-2`), decimal(`"scale":2`), decimal(`"precision":"10"`),
		`{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":5}`,
	} {
		s := mustParse(t, Avro, avroRecord(`{"name":"a","type":["null",`+text+`]}`))
		if _, err := s.AvroCodec(); err != nil || !strings.Contains(s.Normal(), "decimal") {
			t.Errorf("%s has the normal form %s: %v", text, s.Normal(), err)
		}
	}
	checkVerdicts(t, Avro, Strict, decimal, []verdict{
		{`"precision":12,"scale":2`, `"precision":10,"scale":2`, ""},
		{`"precision":10,"scale":2`, `"precision":12,"scale":2`, ""},
		{`"precision":12,"scale":4`, `"precision":10,"scale":2`, "another scale"},
	})
}

func TestAvroIsTheSameAsJavaPrintsIt(t *testing.T) {
	for inFile, printed := range map[string]string{
		`"type":"int","order":"ascending","aliases":[],"doc":null`: `"type":"int"`,
		`"type":"int","aliases":["b","a"]`:                         `"type":"int","aliases":["a","b"]`,
		`"type":{"type":"array","name":"lines","items":"int"}`:     `"type":{"type":"array","items":"int"}`,
		`"type":{"type":"string","doc":"free text"}`:               `"type":"string"`,
		`"type":"double","default":0.00`:                           `"type":"double","default":0.0`,
	} {
		a, b := mustParse(t, Avro, avroRecord(`{"name":"f",`+inFile+`}`)), mustParse(t, Avro, avroRecord(`{"name":"f",`+printed+`}`))
		if a.Normal() != b.Normal() {
			t.Errorf("%s is not %s", a.Normal(), b.Normal())
		}
	}
	const address = `{"type":"record","name":"Address","namespace":"geo","fields":[{"name":"city","type":"string"}]}`
	const order = `{"name":"from","type":%s},{"name":"to","type":"geo.Address"}`
	referring := mustParse(t, Avro, avroRecord(fmt.Sprintf(order, `"geo.Address"`)), Reference{"geo.Address", address})
	sent := mustParse(t, Avro, avroRecord(fmt.Sprintf(order, address)))
	if referring.ResolvedNormal() != sent.Normal() || mustParse(t, Avro, referring.Resolved()).Normal() != sent.Normal() {
		t.Errorf("with its reference written out it is %s", referring.Resolved())
	}
}

func TestAFileOfAnEditionIsReadAsJavaPrintsIt(t *testing.T) {
	printed := mustParse(t, Protobuf, `option features = { field_presence: IMPLICIT };
		message M { optional int32 n = 1 [features = { field_presence: EXPLICIT }]; }`)
	file := mustParse(t, Protobuf, `edition = "2023"; option features.field_presence = IMPLICIT;
		message M { int32 n = 1 [features.field_presence = EXPLICIT]; }`)
	if back, forth := CanRead(printed, file, Strict), CanRead(file, printed, Strict); back != nil || forth != nil {
		t.Errorf("the two forms do not read each other: %v, %v", back, forth)
	}
}

func TestARefusalTellsAGroupFromAMessage(t *testing.T) {
	group := mustParse(t, Protobuf, `message M { optional group Part = 1 {} }`)
	message := mustParse(t, Protobuf, `message M { optional Part part = 1; message Part {} }`)
	if refusal := CanRead(group, message, Strict); refusal == nil || !strings.Contains(refusal.Reason, "group M.Part") {
		t.Errorf("the refusal is %v", refusal)
	}
}
