package source

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer"
	"github.com/tidemark-io/tidemark/internal/client/ledger"
)

// ID finds the id of the event that a record carries. The result is empty if it has none.
type ID func(*kgo.Record) []byte

// DefaultID is the place where consumer.Send and the outbox write the id.
const DefaultID = "header:" + consumer.HeaderEventID

// ParseID parses "header:NAME", "key" or "json:FIELD". The last one is a field of the JSON
// object in the value, and a dot in it leads into a nested object.
func ParseID(spec string) (ID, error) {
	kind, name, _ := strings.Cut(spec, ":")
	switch {
	case kind == "header" && name != "":
		return func(r *kgo.Record) []byte { return headerValue(r, name) }, nil
	case spec == "key":
		return func(r *kgo.Record) []byte { return r.Key }, nil
	case kind == "json" && name != "":
		return func(r *kgo.Record) []byte { return field(r.Value, name) }, nil
	}
	return nil, fmt.Errorf("%q is not a place in a record; write header:NAME, key or json:FIELD", spec)
}

func headerValue(r *kgo.Record, name string) []byte {
	for i := range r.Headers {
		if r.Headers[i].Key == name {
			return r.Headers[i].Value
		}
	}
	return nil
}

// field returns a text without its quotes, a number as ledger.Number writes it, and any other
// value as it is written.
func field(value []byte, path string) []byte {
	raw := ledger.Find(value, path)
	if text, ok := ledger.Scalar(raw); ok {
		return []byte(text)
	}
	return raw
}

// Value finds the part of a record that a cache keeps. The result is nil if the record lacks it.
type Value func(*kgo.Record) []byte

// ParseValue parses "whole", "header:NAME" or "json:FIELD". A field stays JSON, so that a text can be
// told from a number.
func ParseValue(spec string) (Value, error) {
	kind, name, _ := strings.Cut(spec, ":")
	switch {
	case spec == "whole":
		return func(r *kgo.Record) []byte { return r.Value }, nil
	case kind == "header" && name != "":
		return func(r *kgo.Record) []byte { return headerValue(r, name) }, nil
	case kind == "json" && name != "":
		return func(r *kgo.Record) []byte { return ledger.Find(r.Value, name) }, nil
	}
	return nil, fmt.Errorf("%q is not a part of a record; write whole, json:FIELD or header:NAME", spec)
}
