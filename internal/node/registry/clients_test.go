package registry

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// sentRequest is a line of testdata/clients.jsonl. That file has what Confluent's clients have sent to register our own
// small schemas: the serializers and Connect's converters of release 8.3.1 for Java, and the serializers for Python,
// JavaScript and Go. Several clients send the same message, so the order of the lines matters.
type sentRequest struct {
	Client, Subject string
	Body            json.RawMessage
	// Version is the one that the request gets, or 0 if Confluent's registry refuses it as incompatible too.
	Version int32
}

func TestWhatConfluentsClientsSendIsRegisteredAndFoundAgain(t *testing.T) {
	lines, err := os.ReadFile("testdata/clients.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	p := newTopic(t)
	for line := range strings.Lines(string(lines)) {
		var sent sentRequest
		p.must(nil, json.Unmarshal([]byte(line), &sent))
		what := sent.Subject + " of " + sent.Client
		d, err := ParseDraft(sent.Body)
		p.must(nil, err)
		v, err := p.try(sent.Subject, *d)
		if sent.Version == 0 {
			wantCode(t, what, err, Incompatible)
			continue
		}
		if err != nil || v.Number != sent.Version {
			t.Fatalf("%s gives %+v: %v, want version %d", what, v, err, sent.Version)
		}
		if found, err := p.Lookup(sent.Subject, d, Live); err != nil || found.ID != v.ID {
			t.Errorf("the look-up of %s gives %+v: %v", what, found, err)
		}
		if text, err := p.Serialized(v); err != nil || v.Type == "PROTOBUF" && strings.Contains(text, " ") {
			t.Errorf("%s is serialized as %.100s: %v", what, text, err)
		}
	}
}

// Earlier releases took these for two schemas.
func TestVersionsThatDifferInAnEmptyMethodBodyKeepTheirIDs(t *testing.T) {
	const start = `syntax = "proto3"; message A {} service S { rpc Get(A) returns (A)`
	texts := []string{start + " {} }", start + "; }"}
	p := newTopic(t)
	for i, text := range texts {
		p.must(p.store(newVersion("s", int32(i+1), int32(i+1), &Schema{Type: "PROTOBUF", Text: text})))
	}
	for i, text := range texts {
		v, err := replayed(p.log).Lookup("s", &Draft{Schema: Schema{Type: "PROTOBUF", Text: text}}, Live)
		if err != nil || v.ID != int32(i+1) {
			t.Errorf("%s is found as %+v: %v", text, v, err)
		}
	}
}
