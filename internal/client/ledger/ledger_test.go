package ledger

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

var usual = NewFormat(Fields(), nil)

func TestEveryEntryIsReadBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		number := rapid.OneOf(rapid.Just(int64(Absent)), rapid.Int64())
		short := rapid.OneOf(rapid.Just(int32(Absent)), rapid.Int32())
		text := rapid.OneOf(rapid.Just(""), rapid.StringMatching(`[a-z0-9/-]{1,20}`), rapid.StringOf(rapid.Rune()))
		e := Entry{
			ID: text.Draw(t, "id"), Topic: text.Draw(t, "topic"), Outcome: text.Draw(t, "outcome"), Append: text.Draw(t, "append"),
			Entity: text.Draw(t, "entity"), Error: text.Draw(t, "error"), Group: text.Draw(t, "group"), Last: Absent, Effect: Absent,
			Partition: short.Draw(t, "partition"), Offset: number.Draw(t, "offset"), Epoch: short.Draw(t, "epoch"),
			Seq: number.Draw(t, "seq"), AtMs: number.Draw(t, "at"),
		}
		line := e.AppendTo(nil)
		if !json.Valid(line) || line[len(line)-1] != '\n' {
			t.Fatalf("%q is not a line of JSON", line)
		}
		back, err := usual.Parse(line)
		if diff := cmp.Diff(e, back); err != nil || diff != "" {
			t.Fatalf("%s: %v\n%s", line, err, diff)
		}
	})
}

func TestTheUsualLineIsReadFast(t *testing.T) {
	e := Entry{ID: "order-0001/1", Topic: "orders", Partition: 2, Offset: 1422, Epoch: 7, Outcome: Acked, Append: "committed", Seq: Absent, AtMs: 1766000000000}
	if _, ok := scan(e.AppendTo(nil)); !ok {
		t.Errorf("%s was left to encoding/json", e.AppendTo(nil))
	}
}

// FuzzParse checks that the fast path agrees with encoding/json, whatever the line is.
func FuzzParse(f *testing.F) {
	for _, s := range []string{
		`{"id":"a","partition":1}`, `{}`, `{"id":"a",}`, ` { "id" : "a" , "offset" : -0 } `, `{"offset":01}`, `{"offset":1.5}`, `{"offset":1e3}`,
		`{"id":"\u0041","topic":null}`, `{"ID":"a"}`, `{"id":"a","id":"b"}`, `{"offset":12345678901234567890}`, `{"partition":2147483648}`, `{"id":"a"} x`, `{"x":[1]}`,
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		want, err := usual.decode(text)
		e, ok := scan(text)
		if !ok {
			return
		}
		if err != nil {
			t.Fatalf("%q was read, and encoding/json refuses it: %v", text, err)
		}
		if diff := cmp.Diff(want, e); diff != "" {
			t.Fatalf("%q:\n%s", text, diff)
		}
	})
}

func TestValuesAsPeopleWriteThem(t *testing.T) {
	nested := NewFormat(Fields(), map[Field]string{FieldID: "order.no", FieldGroup: ""})
	for _, c := range []struct {
		format     Format
		line, want string
	}{
		{usual, `{"id":1001,"offset":"4"}`, `{"id":"1001","offset":4}`},
		{usual, `{"ID":44.0,"offset":4.0,"outcome":"ACKED","topic":" t "}`, `{"id":"44","topic":"t","outcome":"acked","offset":4}`},
		{usual, `{"id":"44.0","at_ms":1766000000000.5}`, `{"id":"44.0","at_ms":1766000000000}`},
		{usual, `{"id":12345678901234567890123,"at_ms":1.766e12}`, `{"id":"12345678901234567890123","at_ms":1766000000000}`},
		{usual, `{"id":"a","at_ms":"2025-12-17 20:33:20.5+01","error":{"code":5}}`, `{"id":"a","at_ms":1766000000500}`},
		{usual, `{"id":"a","partition":"0E+00","offset":"1.422E+03"}`, `{"id":"a","partition":0,"offset":1422}`},
		{usual, `{"id":"a","at_ms":"1.766E+12"}`, "with all digits"},
		{usual, `{"id":"a","at_ms":0}`, `{"id":"a"}`},
		{nested, `{"id":1,"order":{"no":7},"group":"premium"}`, `{"id":"7"}`},
		{usual, `{"id":"a","at_ms":1798235652}`, "lies in 1970"},
		{usual, `{"id":"a","at_ms":1766000000000000}`, "after the year 3000"},
		{usual, `{"id":"a","at_ms":"2025-12-17 20:33:20"}`, "with its zone"},
		{usual, `{"id":"a","offset":"1.000"}`, "whole number"},
		{usual, `{"id":"a","offset":4.5}`, "whole number"},
		{usual, `{"id":{"no":7}}`, "#id=id.NAME"},
		{usual, `[1]`, "must be an object"},
	} {
		e, err := c.format.Parse([]byte(c.line))
		if err == nil {
			err = e.Clean()
		}
		got := string(e.AppendTo(nil))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", c.line, got, c.want)
		}
	}
}

func FuzzPlain(f *testing.F) {
	f.Add([]byte(`{"b": [1.50, 2e3, -0.0], "a": "\u00fc"}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if once := Plain(text); string(Plain(once)) != string(once) {
			t.Fatalf("%q becomes %q, and then %q", text, once, Plain(once))
		}
	})
}
