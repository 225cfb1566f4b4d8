package registry

import (
	"slices"
	"testing"
)

func TestAnAvroSchemaWithItsReferencesWrittenOutFindsItsVersion(t *testing.T) {
	const inner = `{"type":"fixed","name":"F","size":1}`
	p := newTopic(t)
	p.register("inner", inner)
	stored := p.register("outer", `{"type":"array","items":"F"}`, Reference{"F", "inner", 1})
	const sent = `{"type":"array","items":` + inner + `}`
	found, err := p.Lookup("outer", &Draft{Schema: Schema{Text: sent}}, Live)
	if err != nil || found.ID != stored.ID || p.register("outer", sent).Number != 1 {
		t.Errorf("the look-up gives %+v: %v", found, err)
	}
	_, err = p.Lookup("outer", &Draft{Schema: Schema{Text: `{"type":"array","items":"int"}`}}, Live)
	wantCode(t, "another schema", err, SchemaNotFound)
}

func TestOnlyAnImportStoresASchemaThatDoesNotParse(t *testing.T) {
	p := newTopic(t)
	odd := Schema{Type: "PROTOBUF", Text: "message A { Missing m = 1; }"}
	_, err := p.try("s", Draft{Schema: odd})
	wantCode(t, "a new schema", err, InvalidSchema)
	p.must(p.SetMode("", Import, false))
	for range 2 { // as a copy that is run again
		if v, err := p.try("s", Draft{Schema: odd, ID: 7, Version: 3}); err != nil || v.ID != 7 || v.Text != odd.Text {
			t.Errorf("the import gives %+v: %v", v, err)
		}
	}
	_, err = p.try("other", Draft{Schema: Schema{Type: "PROTOBUF", Text: "message {"}, ID: 7})
	wantCode(t, "another text under its id", err, NotPermitted)
	_, err = p.try("other", Draft{Schema: Schema{Type: "XML", Text: "<a/>"}, ID: 8})
	wantCode(t, "an unknown type", err, InvalidSchema)
}

func TestASubjectWithoutAContextIsFoundInAnyContext(t *testing.T) {
	p := newTopic(t)
	p.register("clicks", `"int"`)
	p.register(":.linked:payments", `"long"`)
	for subject, want := range map[string]string{"clicks": ".", "payments": ".linked", "other": ".", ":.else:payments": ".else", "": "."} {
		if got, _ := p.ContextOfID(1, subject); got != want {
			t.Errorf("id 1 for subject %q is that of context %s, want %s", subject, got, want)
		}
	}
	if got := p.InAnyContext("payments"); !slices.Equal(got, []string{"payments", ":.linked:payments"}) {
		t.Errorf("a read tries %q", got)
	}
}
