package ledger

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func TestEveryEntryIsReadBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		number := rapid.OneOf(rapid.Just(int64(Absent)), rapid.Int64())
		short := rapid.OneOf(rapid.Just(int32(Absent)), rapid.Int32())
		text := rapid.OneOf(rapid.Just(""), rapid.StringMatching(`[a-z0-9/-]{1,20}`), rapid.StringOf(rapid.Rune()))
		e := Entry{
			ID: text.Draw(t, "id"), Topic: text.Draw(t, "topic"), Outcome: text.Draw(t, "outcome"), Append: text.Draw(t, "append"),
			Entity: text.Draw(t, "entity"), Error: text.Draw(t, "error"),
			Partition: short.Draw(t, "partition"), Offset: number.Draw(t, "offset"), Epoch: short.Draw(t, "epoch"),
			Seq: number.Draw(t, "seq"), AtMs: number.Draw(t, "at"),
		}
		line := e.AppendTo(nil)
		if !json.Valid(line) || line[len(line)-1] != '\n' {
			t.Fatalf("%q is not a line of JSON", line)
		}
		back, err := Parse(line)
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
		e, ok := scan(text)
		if !ok {
			return
		}
		var l line
		if err := json.Unmarshal(text, &l); err != nil {
			t.Fatalf("%q was read, and encoding/json refuses it: %v", text, err)
		}
		want := Entry{
			ID: l.ID, Topic: l.Topic, Outcome: l.Outcome, Append: l.Append, Entity: l.Entity, Error: l.Error,
			Partition: or(l.Partition), Offset: or(l.Offset), Epoch: or(l.Epoch), Seq: or(l.Seq), AtMs: or(l.AtMs),
		}
		if diff := cmp.Diff(want, e); diff != "" {
			t.Fatalf("%q:\n%s", text, diff)
		}
	})
}
