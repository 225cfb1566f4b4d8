package memoryreport

import "testing"

const golden = `{"used_bytes":900,"max_bytes":1000,"uses":[{"use":"transactional_ids","bytes":890,"refusals":2,` +
	`"largest":[{"name":"sink-*","count":3,"bytes":800}]},{"use":"groups","bytes":10,"refusals":0}]}`

func TestTheBytesAndTheWordsOfAShortage(t *testing.T) {
	s, ok := Parse([]byte(golden))
	if !ok || string(Encode(s)) != golden {
		t.Errorf("got %+v, %v", s, ok)
	}
	const want = `is short of memory: what it must remember takes 900 B, and beyond 1000 B it refuses what is new (2 times since its start). ` +
		`Its transactional ids take 890 B (3 of "sink-*" with 800 B): let idle ones expire sooner ` +
		`(tidemark config set --cluster transactional.id.expiration.ms=...). Or give the node more memory`
	if s.String() != want {
		t.Errorf("got %s", s)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(golden))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, _ := Parse(b)
		if again, ok := Parse(Encode(s)); ok && again.String() != s.String() {
			t.Errorf("%q became %+v", b, again)
		}
	})
}
