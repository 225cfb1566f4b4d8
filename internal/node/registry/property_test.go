package registry

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// model makes random requests, and remembers every id that was given.
type model struct {
	*topic
	given map[string]string // the schema by context and id
	// dangling has the references to nothing that an import has stored.
	dangling map[Reference]bool
}

var (
	anySubject = rapid.SampledFrom([]string{"a", "b", "c", ":.x:a", ":.x:b"})
	anyScope   = rapid.SampledFrom([]string{"", "a", "b", ":.x:", ":.x:a"})
	anyNumber  = rapid.SampledFrom([]int32{Latest, 1, 2, 3})
	anyText    = rapid.SampledFrom([]string{
		`"int"`, `{"type":"int"}`, `"long"`, `"string"`, recordWith("a"), recordWith("a", "b?"), `{"type":"array","items":"R"}`,
	})
)

func (m *model) register(t *rapid.T) {
	subject := anySubject.Draw(t, "subject")
	d := Draft{Schema: Schema{Text: anyText.Draw(t, "text")}}
	if d.Text[len(d.Text)-4:] == `"R"}` {
		d.References = []Reference{{"R", anySubject.Draw(t, "to"), anyNumber.Draw(t, "version")}}
	}
	imports := m.Mode(subject) == Import
	if imports {
		d.ID = rapid.Int32Range(1, 12).Draw(t, "id")
		d.Version = rapid.Int32Range(0, 4).Draw(t, "number")
	}
	before := m.Snapshot()
	shown := dump(before)
	v, err := m.try(subject, d)
	if dump(before) != shown {
		t.Fatal("a snapshot has changed")
	}
	if err != nil {
		return
	}
	for _, r := range v.QualifiedReferences() {
		if imports && m.version(r.Subject, r.Version) == nil {
			m.dangling[r] = true
		}
	}
	id := fmt.Sprint(v.context, v.ID)
	normal := v.Text
	parsed, err := m.Parse(v.context, v.Schema)
	switch {
	case err == nil:
		normal = parsed.Normal()
	case !imports && First(before.WithID(v.context, v.ID)) == nil:
		t.Fatalf("%+v is not imported, and does not parse: %v", v, err)
	}
	free := First(before.WithID(v.context, v.ID)) == nil
	if was, ok := m.given[id]; ok && (free && !imports || !free && was != normal) {
		t.Fatalf("id %s is given twice: to %s, and to %+v", id, was, v)
	}
	m.given[id] = normal
	if again, records, err := m.Register(subject, &d, anybody); d.References == nil && (err != nil || len(records) > 0 || again.ID != v.ID) {
		t.Fatalf("the same request gives %+v after %+v: %v", again, v, err)
	}
}

func (m *model) maybe(records []Record, err error) {
	if err == nil {
		m.write(records)
	}
}

// check holds after every step.
func (m *model) check(t *rapid.T) {
	if got, want := dump(replayed(m.log)), dump(m.State); got != want {
		t.Fatalf("a replay gives\n%s\nand the state is\n%s", got, want)
	}
	for v := range m.All() {
		for _, r := range qualified(v.context, v.References) {
			if m.version(r.Subject, r.Version) == nil && !m.dangling[r] {
				t.Fatalf("%+v has lost its reference %+v", v, r)
			}
		}
	}
}

func TestNoIDIsGivenTwiceAndCompactionChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &model{topic: newTopic(t), given: map[string]string{}, dangling: map[Reference]bool{}}
		t.Repeat(map[string]func(*rapid.T){
			"":               m.check,
			"register":       m.register,
			"register again": m.register,
			"delete a version": func(t *rapid.T) {
				_, records, err := m.DeleteVersion(anySubject.Draw(t, "subject"), anyNumber.Draw(t, "number"), rapid.Bool().Draw(t, "hard"))
				m.maybe(records, err)
			},
			"delete a subject": func(t *rapid.T) {
				subject := anySubject.Draw(t, "subject")
				for _, permanent := range []bool{false, true}[:rapid.IntRange(1, 2).Draw(t, "steps")] {
					_, records, err := m.DeleteSubject(subject, permanent)
					m.maybe(records, err)
				}
			},
			"set something": func(t *rapid.T) {
				m.maybe(m.SetConfig(anyScope.Draw(t, "scope"), ConfigUpdate{Level: rapid.SampledFrom(levels).Draw(t, "level")}))
				options := Options{DefaultMetadata: &Metadata{Sensitive: []string{"a"}}}
				if rapid.Bool().Draw(t, "options") {
					m.maybe(m.SetConfig(anyScope.Draw(t, "scope"), ConfigUpdate{Options: options}))
				}
				mode := rapid.SampledFrom([]Mode{ReadWrite, ReadWrite, Import, ReadOnly}).Draw(t, "mode")
				m.maybe(m.SetMode(anyScope.Draw(t, "scope"), mode, true))
				m.maybe(m.DeleteContext(".x"))
			},
			"compact and restart": func(t *rapid.T) {
				want := dump(m.State)
				m.log = compacted(m.log, rapid.IntRange(0, len(m.log)).Draw(t, "up to"), rapid.Bool().Draw(t, "forget"))
				m.State = replayed(m.log)
				if got := dump(m.State); got != want {
					t.Fatalf("after compaction the registry is\n%s\nand was\n%s", got, want)
				}
			},
		})
	})
}

// FuzzRecord: whatever another registry has written, the subject can be deleted for good.
func FuzzRecord(f *testing.F) {
	for pair := range slices.Chunk(otherRegistries, 2) {
		f.Add(pair[0], pair[1])
	}
	f.Fuzz(func(t *testing.T, key, value string) {
		p := newTopic(t)
		p.register("old", `"int"`)
		p.foreign(key, value)
		for _, subject := range p.Subjects(AllContexts, WithDeleted) {
			for _, permanent := range []bool{false, true} {
				if _, records, err := p.DeleteSubject(subject, permanent); err == nil {
					p.write(records)
				} else if permanent && codeOf(err) != NotPermitted && codeOf(err) != ReferenceExists && codeOf(err) != SubjectNotSoftDeleted {
					t.Fatalf("subject %q stays: %v", subject, err)
				}
			}
		}
		for v := range replayed(compacted(p.log, len(p.log), true)).All() {
			// A tombstone in a spelling of its own is the other registry's mistake.
			if p.version(v.Subject, v.Number) == nil && value != "" && v.Subject != "old" {
				t.Fatalf("%+v returns after compaction", v)
			}
		}
	})
}

// FuzzBody: a request is refused with a code, or its records give what it was answered.
func FuzzBody(f *testing.F) {
	f.Add("s", `{"schema":"\"long\"","metadata":{"tags":{"a":["b"]}},"ruleSet":{"domainRules":[{"name":"r"}]}}`)
	f.Add(":.c:t", `{"schema":"\"R\"","references":[{"name":"R","subject":":.:s","version":-1}],"version":1}`)
	f.Add("p", `{"schemaType":"PROTOBUF","schema":"message A {}","compatibility":"NONE","mode":"IMPORT"}`)
	f.Add("", `{"compatibility":"FULL","normalize":true}`)
	f.Add("s", `{"alias":"t","compatibility":null,"overrideMetadata":{"sensitive":["a"]},"mode":null}`)
	f.Fuzz(func(t *testing.T, subject, body string) {
		subject = Qualify(DefaultContext, subject)
		p := newTopic(t)
		p.register("s", recordWith("a"))
		settled := func(records []Record, err error) {
			if err != nil && codeOf(err) == 0 {
				t.Fatalf("an error without a code: %v", err)
			} else if err == nil {
				p.write(records)
			}
		}
		if d, err := ParseDraft([]byte(body)); err == nil {
			v, records, err := p.Register(subject, d, anybody)
			settled(records, err)
			if err == nil && d.Text == "" { // a registration keeps the newest text, but a lookup must name it
				d.Type, d.Text, d.References = v.Type, v.Text, v.References
			}
			if stored, _ := p.Lookup(subject, d, Live); err == nil && (stored == nil || stored.ID != v.ID || stored.GUID != v.GUID) {
				t.Fatalf("%+v is stored as %+v", v, stored)
			}
		}
		if u, err := ParseConfigUpdate([]byte(body)); err == nil {
			settled(p.SetConfig(subject, u))
		}
		if mode, err := ParseMode([]byte(body)); err == nil {
			settled(p.SetMode(subject, mode, true))
		}
		p.wantSameAfterCompaction()
	})
}
