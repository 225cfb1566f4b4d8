package registry

import (
	"crypto/md5"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

type fataler interface {
	Helper()
	Fatalf(string, ...any)
}

// topic is a log with the state that follows it.
type topic struct {
	*State
	t   fataler
	log []Record
}

func newTopic(t fataler) *topic { return &topic{State: NewState(), t: t} }

func (p *topic) write(records []Record) {
	p.t.Helper()
	for _, r := range records {
		if found := p.Replay(r); found != nil {
			p.t.Fatalf("our own record %s is not in force: %+v", r.Key, found)
		}
	}
	p.log = append(p.log, records...)
}

// foreign replays pairs of a key and a value that another registry has written, and returns their troubles.
func (p *topic) foreign(pairs ...string) (troubles []TroubleKind) {
	for pair := range slices.Chunk(pairs, 2) {
		r := Record{[]byte(pair[0]), []byte(pair[1])}
		p.log = append(p.log, r)
		if found := p.Replay(r); found != nil {
			troubles = append(troubles, found.Kind)
		}
	}
	return troubles
}

func anybody(bool) error { return nil }

func (p *topic) try(subject string, d Draft) (*Version, error) {
	p.t.Helper()
	v, records, err := p.Register(subject, &d, anybody)
	if err == nil {
		p.write(records)
	}
	return v, err
}

func (p *topic) register(subject, text string, references ...Reference) *Version {
	p.t.Helper()
	v, err := p.try(subject, Draft{Schema: Schema{Text: text, References: references}})
	if err != nil {
		p.t.Fatalf("register %s under %s: %v", text, subject, err)
	}
	return v
}

// must writes the records of a decision.
func (p *topic) must(records []Record, err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatalf("%v", err)
	}
	p.write(records)
}

func (p *topic) deleteSubject(subject string, permanent bool) {
	p.t.Helper()
	_, records, err := p.DeleteSubject(subject, permanent)
	p.must(records, err)
}

// compacted returns the log after a cleaning of its first upTo records. With forget, their tombstones go too.
func compacted(log []Record, upTo int, forget bool) (kept []Record) {
	last := map[string]int{}
	for i, r := range log[:upTo] {
		last[string(r.Key)] = i
	}
	for i, r := range log {
		if i >= upTo || last[string(r.Key)] == i && (len(r.Value) > 0 || !forget) {
			kept = append(kept, r)
		}
	}
	return kept
}

func replayed(log []Record) *State {
	s := NewState()
	for _, r := range log {
		s.Replay(r)
	}
	return s
}

// dump writes down all that a client can see of a state.
func dump(s *State) string {
	var b strings.Builder
	for v := range s.All() {
		fmt.Fprintln(&b, v.Subject, v.Number, v.ID, v.GUID, v.Deleted, string(encode(v.Schema)))
		for from := range s.Referrers(v.Subject, v.Number) {
			fmt.Fprintln(&b, "  used by", from.Subject, from.Number)
		}
	}
	for scope, c := range s.configs.Scan {
		fmt.Fprintln(&b, "config", scope, string(encode(c)))
	}
	for scope, m := range s.modes.Scan {
		fmt.Fprintln(&b, "mode", scope, m)
	}
	for context, id := range s.highest.Scan {
		fmt.Fprintln(&b, "highest", context, id)
	}
	fmt.Fprintln(&b, s.Contexts(), s.sizeBytes, s.history().EmptiedBy, slices.Collect(s.settings.Scan))
	return b.String()
}

func (p *topic) wantSameAfterCompaction() {
	p.t.Helper()
	if got, want := dump(replayed(compacted(p.log, len(p.log), true))), dump(p.State); got != want {
		p.t.Fatalf("after compaction the registry is\n%s\nand was\n%s", got, want)
	}
}

func codeOf(err error) Code {
	if refusal, ok := errors.AsType[*Error](err); ok {
		return refusal.Code
	}
	return 0
}

func wantCode(t *testing.T, what string, err error, want Code) {
	t.Helper()
	if codeOf(err) != want || (err == nil) != (want == 0) {
		t.Errorf("%s: code %d (%v), want %d", what, codeOf(err), err, want)
	}
}

// recordWith returns an Avro record with an int for each name. A name that ends with ? has a default.
func recordWith(fields ...string) string {
	var all []string
	for _, f := range fields {
		name, optional := strings.CutSuffix(f, "?")
		all = append(all, `{"name":"`+name+`","type":"int"`+map[bool]string{true: `,"default":0`}[optional]+`}`)
	}
	return `{"type":"record","name":"R","fields":[` + strings.Join(all, ",") + `]}`
}

func TestRecordsAreSpelledAsConfluentsAre(t *testing.T) {
	p := newTopic(t)
	p.register(":.c:a<b", `"int"`)
	p.must(p.SetConfig("", ConfigUpdate{Level: "FULL"}))
	p.must(p.SetMode("s", ReadOnly, false))
	p.deleteSubject(":.c:a<b", false)
	p.deleteSubject(":.c:a<b", true)
	var got []string
	for _, r := range p.log {
		got = append(got, string(r.Key)+" "+string(r.Value))
	}
	want := []string{
		`{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0} {"tenant":"default","context":".c"}`,
		`{"keytype":"SCHEMA","subject":":.c:a<b","version":1,"magic":1} ` +
			`{"subject":":.c:a<b","version":1,"id":1,"schema":"\"int\"","deleted":false}`,
		`{"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"FULL"}`,
		`{"keytype":"MODE","subject":"s","magic":0} {"subject":"s","mode":"READONLY"}`,
		`{"keytype":"DELETE_SUBJECT","subject":":.c:a<b","magic":0} {"subject":":.c:a<b","version":1}`,
		`{"keytype":"NOOP","magic":0} {"highestIds":{".c":1},"emptiedBy":{".c":"a<b"}}`,
		`{"keytype":"SCHEMA","subject":":.c:a<b","version":1,"magic":1} `,
	}
	if !slices.Equal(got, want) {
		t.Errorf("the log has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// otherRegistries has every kind of record, in the spellings of Confluent's old releases and of Karapace.
var otherRegistries = []string{
	`{"subject":"old","version":1,"magic":0,"keytype":"SCHEMA"}`, `{"subject":"old","version":1,"id":1,"schema":"\"int\""}`,
	`{"keytype":"SCHEMA","subject":"old","version":1,"magic":1}`, `{"subject":"old","version":1,"id":1,"schema":"\"int\"","deleted":false}`,
	`{"keytype": "SCHEMA", "subject": "odd", "version": 1, "magic": 1}`,
	`{"id":2,"schemaType":"AVRO","md5":"AAECAwQFBgcICQoLDA0ODw==","schema":"no schema"}`,
	`{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1}`, `{"id":9,"schema":"\"long\""}`,
	`{"magic":1,"keytype":"SCHEMA","subject":"gone","version":1}`, ``,
	`{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1}`, ``,
	`{"keytype":"SCHEMA","subject":"cleared","version":1,"magic":1}`, `{"id":3,"schema":"\"float\""}`,
	`{"keytype":"SCHEMA","subject":"cleared","version":2,"magic":1}`, `{"id":4,"schema":"\"double\""}`,
	`{"keytype":"DELETE_SUBJECT","subject":"cleared","magic":0}`, `{"subject":"cleared","version":2}`,
	`{"keytype":"CLEAR_SUBJECT","subject":"cleared","magic":0}`, `{"subject":"cleared"}`,
	`{"keytype":"SCHEMA","subject":"thief","version":1,"magic":1}`, `{"id":1,"schema":"\"string\""}`,
	`{"keytype":"SCHEMA","subject":"layout","version":1,"magic":1}`, `{"id":1,"schema":"{ \"type\": \"int\" }"}`,
	`{"subject":null,"magic":0,"keytype":"CONFIG"}`, `{"compatibilityLevel":"NONE"}`,
	`{"keytype":"CONFIG","subject":"old","magic":0}`, `{"compatibilityLevel":"FULL","aliasForDeks":"other","validateFields":false}`,
	`{"keytype":"MODE","subject":":.c:","magic":0}`, `{"mode":"FORWARD"}`,
	`{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0}`, `{"tenant":"default","context":".c"}`,
	`{"keytype":"NOOP","magic":0}`, ``,
	`{"keytype":"ASSOC","magic":0}`, `{}`,
	`not JSON`, `x`,
}

func TestTheTopicOfAnotherRegistryIsServed(t *testing.T) {
	p := newTopic(t)
	troubles := p.foreign(otherRegistries...)
	if want := []TroubleKind{IDConflict, IgnoredSetting, IgnoredSetting, UnknownRecord, UnknownRecord}; !slices.Equal(troubles, want) {
		t.Errorf("the troubles are %v, want %v", troubles, want)
	}
	if got := p.Subjects(AllContexts, WithDeleted); !slices.Equal(got, []string{"layout", "odd", "old"}) {
		t.Errorf("the subjects are %q", got)
	}
	odd, err := p.Lookup("odd", &Draft{Schema: Schema{Text: "no schema"}}, Live)
	if err != nil || odd.GUID.String() != "00010203-0405-0607-0809-0a0b0c0d0e0f" {
		t.Errorf("a schema that does not parse is %+v: %v", odd, err)
	}
	if p.Config("new").Level != "NONE" || p.Config("old").Level != "FULL" || p.Mode(":.c:s") != ReadOnly || p.Mode("s") != ReadWrite {
		t.Errorf("the settings are\n%s", dump(p.State))
	}
	if v := p.register("cleared", `"bytes"`); v.ID != 10 || v.Number != 1 {
		t.Errorf("the next schema is %+v, want id 10", v)
	}
	records, _ := p.SetConfig("old", ConfigUpdate{Level: "NONE"})
	if !strings.Contains(string(records[0].Value), `"aliasForDeks":"other"`) {
		t.Errorf("a change drops the settings of the other registry: %s", records[0].Value)
	}
}

func TestNothingReturnsAfterCompaction(t *testing.T) {
	p := newTopic(t)
	p.foreign(otherRegistries...)
	for _, subject := range []string{"old", "layout", "odd"} { // of which the first two have the id that "thief" wants
		p.deleteSubject(subject, false)
		p.deleteSubject(subject, true)
	}
	p.register("cleared", `"bytes"`)
	p.deleteSubject("cleared", false) // which replaces the deletion that the clearing rests on
	_, records, err := p.DeleteConfig("")
	p.must(records, err)
	p.wantSameAfterCompaction()
}

func TestIDs(t *testing.T) {
	p := newTopic(t)
	first := p.register("a", recordWith("x"))
	if first.GUID != md5.Sum([]byte(first.Text)) {
		t.Errorf("the GUID is %v", first.GUID)
	}
	spaced := strings.ReplaceAll(recordWith("x"), ",", ",\r\n ")
	reordered := `{"fields":[{"type":{"type":"int"},"name":"x"}],"name":"R","type":"record"}`
	for what, v := range map[string]*Version{"another subject": p.register("b", spaced), "another layout": p.register("a", reordered)} {
		if v.ID != first.ID || v.Number != 1 {
			t.Errorf("the same schema in %s is %+v", what, v)
		}
	}
	if v := p.register(":.c:a", `"int"`); v.ID != 1 {
		t.Errorf("the first id of a context is %d", v.ID)
	}
	p.deleteSubject("a", false)
	if v := p.register("a", reordered); v.ID != first.ID || v.Number != 2 {
		t.Errorf("after a soft deletion it is %+v", v)
	}
	avro := p.register("avro", `{"type":"string"}`)
	json, err := p.try("json", Draft{Schema: Schema{Type: "JSON", Text: avro.Text}})
	if err != nil || json.ID == avro.ID || json.GUID == avro.GUID {
		t.Errorf("one text of two types is %+v and %+v: %v", avro, json, err)
	}
	p.wantSameAfterCompaction()
}

func TestLevels(t *testing.T) {
	// Version 1 has a, and version 2 has a and b, both with defaults.
	for level, want := range map[Level]string{
		"NONE": "+++++", "BACKWARD": "+-+++", "BACKWARD_TRANSITIVE": "+--++", "FORWARD": "+++++",
		"FORWARD_TRANSITIVE": "+++-+", "FULL": "+-+++", "FULL_TRANSITIVE": "+---+",
	} {
		p := newTopic(t)
		p.register("s", recordWith("a"))
		p.register("s", recordWith("a?", "b?"))
		p.must(p.SetConfig("", ConfigUpdate{Level: level}))
		got := ""
		for _, fields := range [][]string{{"a", "c?"}, {"a", "c"}, {"a", "b"}, {"b?"}, {"a?"}} {
			_, _, err := p.Register("s", &Draft{Schema: Schema{Text: recordWith(fields...)}}, anybody)
			got += map[Code]string{0: "+", Incompatible: "-"}[codeOf(err)]
		}
		if got != want {
			t.Errorf("%s: %s, want %s", level, got, want)
		}
	}
}

func TestReferencesKeepWhatTheyNeed(t *testing.T) {
	p := newTopic(t)
	p.register("inner", recordWith("x"))
	const outer = `{"type":"array","items":"R"}`
	if v := p.register("outer", outer, Reference{"R", "inner", Latest}); v.References[0].Version != 1 {
		t.Errorf("the reference is stored as %+v", v.References)
	}
	_, err := p.try("other", Draft{Schema: Schema{Text: outer, References: []Reference{{"R", "inner", 2}}}})
	wantCode(t, "a reference to nothing", err, InvalidSchema)
	_, _, err = p.DeleteSubject("inner", false)
	wantCode(t, "deleting what a live version needs", err, ReferenceExists)
	if got := slices.Collect(p.Dependents(p.version("inner", 1))); !slices.Equal(got, []*Version{p.version("outer", 1)}) {
		t.Errorf("its dependents are %v", got)
	}
	p.deleteSubject("outer", false)
	p.deleteSubject("inner", false)
	_, _, err = p.DeleteVersion("inner", 1, true)
	wantCode(t, "removing what an id that answers needs", err, ReferenceExists)
	_, err = p.try("other", Draft{Schema: Schema{Text: outer, References: []Reference{{"R", "inner", 1}}}})
	wantCode(t, "a new reference to a deleted version", err, InvalidSchema)
}

func TestModes(t *testing.T) {
	p := newTopic(t)
	p.register("s", `"int"`)
	with := func(id, version int32, text string) error {
		_, err := p.try("s", Draft{Schema: Schema{Text: text}, ID: id, Version: version})
		return err
	}
	wantCode(t, "an id outside an import", with(5, 0, `"long"`), NotPermitted)
	_, err := p.SetMode("", Import, false)
	wantCode(t, "an import into a registry with schemas", err, NotPermitted)
	p.must(p.SetMode("", Import, true))
	wantCode(t, "an import without an id", with(0, 0, `"long"`), NotPermitted)
	wantCode(t, "an id with another schema", with(1, 2, `"long"`), NotPermitted)
	wantCode(t, "a version with another id", with(7, 1, `"long"`), NotPermitted)
	wantCode(t, "an incompatible import", with(7, 5, `{ "type": "string" }`), 0)
	wantCode(t, "the same again", with(7, 5, `{ "type": "string" }`), 0)
	if v := p.version("s", 5); v.Text != `{ "type": "string" }` {
		t.Errorf("an import changes the text to %s", v.Text)
	}
	p.must(p.SetMode("", ReadOnly, false))
	wantCode(t, "what exists, while read-only", with(0, 0, `"int"`), 0)
	wantCode(t, "a new schema, while read-only", with(0, 0, `"bytes"`), NotPermitted)
	_, _, err = p.DeleteSubject("s", false)
	wantCode(t, "a deletion, while read-only", err, NotPermitted)
	p.must(p.SetMode("s", ReadWrite, false))
	if v := p.register("s", `"bytes"`); v.ID != 8 || v.Number != 6 {
		t.Errorf("after the import comes %+v", v)
	}
}

func TestMetadataIsInherited(t *testing.T) {
	p := newTopic(t)
	owned := &Metadata{Properties: map[string]string{"owner": "billing"}}
	if _, err := p.try("s", Draft{Schema: Schema{Text: `"int"`, Metadata: owned}}); err != nil {
		t.Fatal(err)
	}
	if again, next := p.register("s", `"int"`), p.register("s", `"long"`); again.Number != 1 || next.Metadata == nil {
		t.Errorf("without metadata, the same schema is %+v and the next %+v", again, next)
	}
	if v, err := p.LatestWith("s", owned.Properties, Live); err != nil || v.Number != 2 {
		t.Errorf("the latest with the property is %+v: %v", v, err)
	}
}

func TestAFullRegistryTakesNothingButCanBeEmptied(t *testing.T) {
	p := newTopic(t)
	p.register("s", `"int"`)
	p.sizeBytes += MaxBytes
	_, err := p.try("s", Draft{Schema: Schema{Text: `"long"`}})
	wantCode(t, "a schema", err, TooLarge)
	_, err = p.SetConfig("new", ConfigUpdate{Level: "NONE"})
	wantCode(t, "the config of a new subject", err, TooLarge)
	p.must(p.SetMode("s", ReadWrite, false))
	p.deleteSubject("s", false)
	p.deleteSubject("s", true)
}

func TestWhichSubjectsARecordMayName(t *testing.T) {
	p := newTopic(t)
	v := p.register("orders-shop.Order", `"int"`)
	p.register(":.c:orders-value", `"long"`) // which has the same id in its context
	for _, id := range []record.SchemaID{{ID: v.ID}, {ByGUID: true, GUID: v.GUID}} {
		got := fmt.Sprint(p.Has(id, v.Subject, true), p.Has(id, "orders-value", true), p.Has(id, "orders-", true),
			p.Has(id, "orders-", false), p.Has(id, "order-", false), p.Has(id, "", false))
		if want := "true false false true false true"; got != want {
			t.Errorf("%v: %s, want %s", id, got, want)
		}
	}
}

func TestBadNamesAndBodies(t *testing.T) {
	for _, subject := range []string{"", ":.c:", "a\nb", "\xff", "__GLOBAL", ":.a b:s", ":*:s", strings.Repeat("s", 1001)} {
		_, err := newTopic(t).try(subject, Draft{Schema: Schema{Text: `"int"`}})
		wantCode(t, fmt.Sprintf("subject %.20q", subject), err, InvalidSubject)
	}
	for body, want := range map[string]Code{
		"\ufeff{\"schema\":\"1\",\"new\":1}\r\n": 0, ``: BadRequest, `[]`: BadRequest, `{"schema":{}}`: BadRequest,
		`{}`: InvalidSchema, "{\"schema\":\"\xff\"}": BadRequest, `{"schema":"` + strings.Repeat("x", 1<<20+1) + `"}`: TooLarge,
	} {
		_, err := ParseDraft([]byte(body))
		wantCode(t, fmt.Sprintf("the body %.20q", body), err, want)
	}
	for body, want := range map[string]Code{
		`{"compatibility":"full","alias":null}`: 0, `{}`: InvalidConfig, `{"compatibility":"SOME"}`: InvalidConfig,
		`{"compatibility":"NONE","aliasForDeks":"x"}`: InvalidConfig, `{"compatibilityPolicy":"LOOSE"}`: InvalidConfig,
	} {
		_, err := ParseConfigUpdate([]byte(body))
		wantCode(t, body, err, want)
	}
}

func TestASettingThatCanOnlyBeOffIsNotCalledUnknown(t *testing.T) {
	for _, name := range []string{"validateFields", "validateNewSchemas", "validateRules"} {
		_, err := ParseConfigUpdate([]byte(`{"` + name + `":true}`))
		if wantCode(t, name, err, InvalidConfig); !strings.Contains(fmt.Sprint(err), "can only be false") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
