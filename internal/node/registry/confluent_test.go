package registry

import (
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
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
	wantCode(t, "the type of a plug-in", err, 0)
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

func (p *topic) configure(scope, body string) {
	p.t.Helper()
	update, err := ParseConfigUpdate([]byte(body))
	p.must(nil, err)
	p.must(p.SetConfig(scope, update))
}

// wantVersion registers the draft in a body twice, as a client does whose first answer is lost.
func (p *topic) wantVersion(subject, body string, want int32) (v *Version) {
	p.t.Helper()
	d, err := ParseDraft([]byte(body))
	p.must(nil, err)
	for range 2 {
		v, err = p.try(subject, *d)
		if err != nil || v.Number != want {
			p.t.Fatalf("%s gives %+v: %v, want version %d", body, v, err, want)
		}
	}
	return v
}

func TestTheSameTextBecomesANewVersionOnRequest(t *testing.T) {
	p := newTopic(t)
	p.configure("s", `{"compatibility":"NONE"}`)
	first := p.wantVersion("s", `{"schema":"\"int\""}`, 1)
	p.wantVersion("s", `{"schema":"\"int\"","version":-1}`, 1)
	second := p.wantVersion("s", `{"schema":"\"int\"","version":2}`, 2)
	if second.ID == first.ID || second.Metadata.property(versionProperty) != "2" {
		t.Errorf("the second version is %+v", second)
	}
	p.wantVersion("s", `{"schema":"\"int\""}`, 1)
	p.wantVersion("s", `{"schema":"\"int\"","metadata":{"properties":{"confluent:version":"1"}}}`, 1)
	p.wantVersion("s", `{"schema":"\"int\"","metadata":{"properties":{"confluent:version":"3"}}}`, 3)
	if next := p.wantVersion("s", `{"schema":"\"long\""}`, 4); next.Metadata.property(versionProperty) != "4" {
		t.Errorf("the next version inherits %+v", next.Metadata)
	}
	p.wantVersion("s", `{"schema":"\"int\"","version":-1}`, 5)
	if kept := p.wantVersion("s", `{"metadata":{"properties":{"owner":"shop"}}}`, 6); kept.Text != first.Text {
		t.Errorf("a draft without a text gives %+v", kept.Schema)
	}
	_, err := p.try("new", Draft{Schema: Schema{Metadata: &Metadata{}}})
	wantCode(t, "a first version without a text", err, InvalidSchema)
}

func TestAConfigAddsMetadataAndRulesToNewVersions(t *testing.T) {
	p := newTopic(t)
	p.configure("", `{"defaultMetadata":{"properties":{"a":"default","b":"default"}},"overrideMetadata":{"properties":{"c":"override"}},
		"overrideRuleSet":{"domainRules":[{"name":"pii","type":"ENCRYPT"}]}}`)
	const body = `{"schema":"\"int\"","metadata":{"properties":{"b":"own","c":"own"}},
		"ruleSet":{"domainRules":[{"name":"pii","type":"NONE"},{"name":"check","type":"CEL"}]}}`
	v := p.wantVersion("s", body, 1)
	const want = `{"metadata":{"properties":{"a":"default","b":"own","c":"override"}},"ruleSet":{"domainRules":[` +
		`{"name":"check","type":"CEL","disabled":false},{"name":"pii","type":"ENCRYPT","disabled":false}]},"schema":"\"int\""}`
	if got := string(encode(v.Schema)); got != want {
		t.Errorf("the version has %s", got)
	}
	d, _ := ParseDraft([]byte(body))
	if found, err := p.Lookup("s", d, Live); err != nil || found.ID != v.ID {
		t.Errorf("the look-up gives %+v: %v", found, err)
	}
	p.configure("own", `{"compatibility":"FULL"}`)
	if other := p.register("own", `"int"`); other.RuleSet != nil {
		t.Errorf("a subject with its own config gets %+v", other.RuleSet)
	}
	p.wantSameAfterCompaction()
}

func TestOnlyVersionsOfOneCompatibilityGroupAreCompared(t *testing.T) {
	p := newTopic(t)
	p.configure("s", `{"compatibilityGroup":"major"}`)
	p.wantVersion("s", `{"schema":"\"int\"","metadata":{"properties":{"major":"1"}}}`, 1)
	p.wantVersion("s", `{"schema":"\"string\"","metadata":{"properties":{"major":"2"}}}`, 2)
	p.wantVersion("s", `{"schema":"\"long\"","metadata":{"properties":{"major":"1"}}}`, 3)
	_, err := p.try("s", Draft{Schema: Schema{Text: `"bytes"`}})
	wantCode(t, "a draft that inherits its group", err, Incompatible)
}

func TestTagsAreNeverDroppedInSilence(t *testing.T) {
	p := newTopic(t)
	p.register("s", `{"type":"int","confluent:tags":["PII"]}`)
	_, err := p.try("s", Draft{Schema: Schema{Text: `"long"`}, PropagateTags: true})
	wantCode(t, "tags that are to be propagated", err, InvalidSchema)
}

func TestTheOptionsOfAConfigAreLimited(t *testing.T) {
	p := newTopic(t)
	p.register("t-value", `"int"`)
	_, err := p.SetConfig("t-value", ConfigUpdate{Options: Options{Group: strings.Repeat("g", maxOptionsBytes)}})
	wantCode(t, "a large config", err, TooLarge)
	_, before := p.Size()
	large := Options{Group: strings.Repeat("g", maxOptionsBytes/2)}
	p.must(p.SetConfig("t-value", ConfigUpdate{Options: large}))
	if _, after := p.Size(); after < before+large.SizeBytes() {
		t.Errorf("the registry has grown from %d to %d bytes", before, after)
	}
	p.version("t-value", 1).sizeBytes = shareBytes
	if p.SettingBeyondShare("t-value", large) == "" || p.SettingBeyondShare("t-value", Options{}) != "" {
		t.Error("a topic beyond its share must get a level, and no options")
	}
}

func TestARecordMayNameASchemaOfItsSubjectsAlias(t *testing.T) {
	p := newTopic(t)
	id := record.SchemaID{ID: p.register(":.c:new", `"int"`).ID}
	p.configure("orders-value", `{"alias":":.c:new"}`)
	if !p.Has(id, "orders-value", true) || p.Has(id, "other-value", true) {
		t.Error("the id must count for the alias, and only for it")
	}
}

func TestAStoredReferenceToTheLatestVersionParses(t *testing.T) {
	p := newTopic(t)
	p.register("inner", recordWith("x"))
	if _, err := p.Parse(DefaultContext, &Schema{Text: `"R"`, References: []Reference{{"R", "inner", Latest}}}); err != nil {
		t.Error(err)
	}
}
