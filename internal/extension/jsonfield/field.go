package jsonfield

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// Encode returns the JSON of a value that always has one: it consists of strings, flags and finite numbers.
func Encode(value any) []byte {
	b, _ := json.Marshal(value)
	return b
}

// Decode reads at most maxBytes of JSON. Its errors begin with what.
func Decode(what string, b []byte, maxBytes int, into any) error {
	if len(b) > maxBytes {
		return fmt.Errorf("%s has %d bytes, and the limit is %d", what, len(b), maxBytes)
	}
	if err := json.Unmarshal(b, into); err != nil {
		return fmt.Errorf("%s is malformed: %w", what, err)
	}
	return nil
}

// Read reports whether tags have a field that Decode can read.
func Read(tags *kmsg.Tags, tag uint32, maxBytes int, into any) bool {
	b, found := apis.FindTag(tags, tag)
	return found && Decode("the field", b, maxBytes, into) == nil
}

// Ask returns a request with a question for one node.
func Ask(tag uint32, question any) *kmsg.DescribeClusterRequest {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(tag, Encode(question))
	return req
}

// Answer reads the response to Ask. It returns ifUnknown for a node that does not know the question.
func Answer(resp *kmsg.DescribeClusterResponse, tag uint32, maxBytes int, into any, ifUnknown error) error {
	b, found := apis.FindTag(&resp.UnknownTags, tag)
	if !found {
		return ifUnknown
	}
	return Decode("its answer", b, maxBytes, into)
}
