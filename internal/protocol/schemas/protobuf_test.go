package schemas

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestProtobufVerdicts(t *testing.T) {
	inMessage := func(body string) string {
		return `syntax = "proto3"; message B {} message C {} enum E { Z = 0; } message A { ` + body + ` }`
	}
	checkVerdicts(t, Protobuf, Strict, inMessage, []verdict{
		{`string b = 2;`, `int32 a = 1;`, ""},
		{`E renamed = 1; sint64 b = 2; bytes c = 3; sfixed32 d = 4;`, `bool a = 1; sint32 b = 2; string c = 3; fixed32 d = 4;`, ""},
		{`sint32 a = 1;`, `int32 a = 1;`, "at A.a: the reader's sint32 cannot hold the writer's int32"},
		{`double a = 1;`, `float a = 1;`, "cannot hold"},
		{`fixed64 a = 1;`, `fixed32 a = 1;`, "cannot hold"},
		{`B a = 1;`, `C a = 1;`, "cannot hold"},
		{`bytes a = 1;`, `C a = 1;`, "cannot hold"},
		{`repeated int32 a = 1;`, `int32 a = 1;`, "repeated"},
		{`E a = 1;`, `repeated E a = 1;`, "repeated"},
		{`repeated string a = 1; B b = 2;`, `string a = 1; repeated B b = 2;`, ""},
		{``, `message N {}`, "at A.N: the reader lacks this message"},
		{``, `map<string, int32> a = 1;`, ""},
		{`map<string, int64> renamed = 1;`, `map<string, int32> a = 1;`, ""},
		{`map<string, string> a = 1;`, `map<string, int32> a = 1;`, "cannot hold"},
		{`optional int32 a = 1; optional int32 b = 2;`, `int32 a = 1; int32 b = 2;`, ""},
		{`oneof o { int32 a = 1; }`, `oneof o { int32 a = 1; int32 b = 2; }`, "oneof lacks"},
		{`oneof o { int32 a = 1; int32 b = 2; }`, `oneof o { int32 a = 1; }`, ""},
		{`oneof o { int32 a = 1; } int32 b = 2;`, `oneof o { int32 a = 1; int32 b = 2; }`, ""},
		{`oneof o { int32 a = 1; int32 b = 2; }`, `oneof o { int32 a = 1; } int32 b = 2;`, "together"},
		{`oneof o { int32 a = 1; int32 b = 2; }`, `int32 a = 1;`, ""},
		{`oneof o { int32 a = 1; int32 b = 2; }`, `int32 a = 1; int32 b = 2;`, "together"},
		{`oneof p { int32 a = 1; }`, `oneof o { int32 a = 1; int32 b = 2; }`, "oneof lacks"},
		{`oneof p { int32 a = 1; int32 b = 2; }`, `oneof o { int32 a = 1; int32 b = 2; }`, ""},
	})
	checkVerdicts(t, Protobuf, Strict, asItIs, []verdict{
		{`package a;`, `package b;`, "package"},
		{`message A { required int32 a = 1; }`, `message A {}`, "the reader requires"},
		{`message A { required int32 a = 1; }`, `message A { optional int32 a = 1; }`, "the reader requires"},
		{`message A {}`, `message A { required int32 a = 1; }`, "the writer requires"},
	})
}

func TestProtobufComparesTheMessagesOfReferences(t *testing.T) {
	const text = `syntax = "proto3"; import "b.proto"; message A { B b = 1; }`
	with := func(kind string) *Schema {
		return mustParse(t, Protobuf, text, Reference{"b.proto", `syntax = "proto3"; message B { ` + kind + ` n = 1; }`})
	}
	if refusal := CanRead(with("string"), with("int32"), Strict); refusal == nil || refusal.Path != "B.n" {
		t.Errorf("got %v", refusal)
	}
	moved := mustParse(t, Protobuf, `syntax = "proto3"; import "b.proto"; message A { other.B b = 1; }`,
		Reference{"b.proto", `syntax = "proto3"; package other; message B { int32 n = 1; }`})
	if refusal := CanRead(moved, with("int32"), Strict); refusal != nil {
		t.Errorf("a message that has moved to another package: %v", refusal)
	}
}

func TestEveryKnownImportCompiles(t *testing.T) {
	var text strings.Builder
	for line := range strings.Lines(imports) {
		if name, ok := strings.CutPrefix(line, "-- "); ok {
			fmt.Fprintf(&text, "import %q;\n", strings.TrimSuffix(name, " --\n"))
		}
	}
	if n := mustParse(t, Protobuf, text.String()).ProtobufFile().Imports().Len(); n < 20 {
		t.Errorf("only %d imports", n)
	}
}

// drawMessage mixes all that declares a nested message with fields that do not.
func drawMessage(t *rapid.T, depth int) string {
	var body strings.Builder
	for i, number := range rapid.Permutation([]int{1, 2, 3, 4, 5}).Draw(t, "numbers") {
		switch rapid.IntRange(0, 7).Draw(t, "member") {
		case 0:
			fmt.Fprintf(&body, "map<string, Ref> m%d = %d; ", i, number)
		case 1, 2:
			if depth > 0 {
				fmt.Fprintf(&body, "message N%d { %s} ", i, drawMessage(t, depth-1))
			}
		case 3:
			fmt.Fprintf(&body, "oneof o%d { int32 a%[1]d = %d; string b%[1]d = 1%[2]d; } ", i, number)
		case 4:
			fmt.Fprintf(&body, `optional string s_%d = %d [(confluent.field_meta) = {doc: "a\"b", tags: ["x"]}]; `, i, number)
		case 5:
			fmt.Fprintf(&body, `enum E%d { Z%[1]d = 0; } repeated E%[1]d e%[1]d = %d [json_name = "j%[1]d"]; `, i, number)
		case 6:
			fmt.Fprintf(&body, "reserved %d; ", number)
		}
	}
	return body.String()
}

func TestADescriptorIsTheSameSchemaAsItsText(t *testing.T) {
	asText := Reference{"ref.proto", `syntax = "proto3"; package p; message Ref {}`}
	serialized, err := mustParse(t, Protobuf, asText.Text).Serialized()
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		syntax := rapid.SampledFrom([]string{"proto2", "proto3"}).Draw(t, "syntax")
		text := fmt.Sprintf(`syntax = %q; package p; import "ref.proto"; import "confluent/meta.proto";
			option java_package = "x"; message Z { %s} message A { %s}`, syntax, drawMessage(t, 2), drawMessage(t, 1))
		s := mustParse(t, Protobuf, text, asText)
		descriptor, err := s.Serialized()
		if err != nil {
			t.Fatal(err)
		}
		back := mustParse(t, Protobuf, descriptor, Reference{"ref.proto", serialized})
		if back.Normal() != s.Normal() || !strings.Contains(back.Text(), "message Z {") {
			t.Fatalf("%s\nhas become\n%s", text, back.Text())
		}
	})
}

func TestADescriptorWithSeveralExtendBlocksIsTheSameSchemaAsItsText(t *testing.T) {
	const blocks = `extend google.protobuf.MessageOptions { string kind = 50003; }
		extend google.protobuf.FileOptions { string product = 50002; }
		extend google.protobuf.MessageOptions { repeated string names = 50001; }`
	for _, body := range []string{blocks + " message A {}", "message A { " + blocks + " }"} {
		s := mustParse(t, Protobuf, `syntax = "proto3"; import "google/protobuf/descriptor.proto"; `+body)
		descriptor, err := s.Serialized()
		if err != nil {
			t.Fatal(err)
		}
		if back := mustParse(t, Protobuf, descriptor); back.Normal() != s.Normal() {
			t.Errorf("%s\nhas become\n%s", s.Text(), back.Text())
		}
	}
}

func TestADescriptorIsTheSameSchemaAsItsTextHoweverThatIsWritten(t *testing.T) {
	for _, body := range []string{
		`service S { rpc Get(A) returns (A) {} }`,
		`service S { rpc Z(stream A) returns (stream A) { ; }; rpc Get(A) returns (A); } service Empty {}`,
		`service S { option deprecated = false; rpc Get(A) returns (A) { option deprecated = true; } }`,
		`service S { rpc Get(A) returns (A) {} } message B { optional google.protobuf.Timestamp not_imported = 1; }`,
		`message B { reserved 9, 2 to 3; reserved 4, 20 to max; reserved "z", "a"; }`,
		`message B { extensions 50 to max; extensions 9, 2 to 3; }`,
		`enum Z { option allow_alias = true; C = 2; B = 0; D = 2; reserved 9, -4 to -2; } enum E { F = 0; }`,
		`message B { optional int32 a_b = 1 [json_name = "aB"]; repeated int32 c = 2 [packed = false, json_name = "d"]; }`,
		`message B { optional float f = 1 [default = 1.10]; optional double d = 2 [default = 1e30]; }`,
		`message B { optional int32 i = 1 [default = 0x10]; optional bytes b = 2 [default = "\xff'"]; }`,
		`message B { optional string s = 1 [default = ""]; optional double d = 2 [default = -inf]; }`,
		`message B { oneof o { group G = 2 {} int32 i = 1; } enum Z { C = 0; } enum E { F = 0; } }`,
		`import public "google/protobuf/empty.proto"; import weak "google/protobuf/any.proto";`,
		`import "confluent/meta.proto"; message B { option (confluent.message_meta) = {}; }`,
	} {
		s := mustParse(t, Protobuf, `syntax = "proto2"; package shop; `+body+` message A {}`)
		descriptor, err := s.Serialized()
		if err != nil {
			t.Fatal(err)
		}
		if back := mustParse(t, Protobuf, descriptor); back.Normal() != s.Normal() {
			t.Errorf("%s\nhas become\n%s", s.Text(), back.Text())
		}
	}
}
