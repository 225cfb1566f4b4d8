package logical

import (
	"encoding/base64"
	"fmt"
	"strings"
	"unicode"

	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

// byteForm is how a JSON string holds bytes.
type byteForm int

const (
	asCharacters byteForm = iota // Avro: each byte is the character with its number
	asBase64                     // Protobuf and Kafka Connect
)

func (f byteForm) read(n *Node) ([]byte, bool) {
	if n == nil || n.Kind != String {
		return nil, false
	}
	if f == asBase64 {
		b, err := base64.StdEncoding.DecodeString(n.Text())
		return b, err == nil
	}
	var b []byte
	for _, r := range n.Text() {
		if r > 0xff {
			return nil, false
		}
		b = append(b, byte(r))
	}
	return b, true
}

func (f byteForm) write(b []byte) *Node {
	if f == asBase64 {
		return NewString(base64.StdEncoding.EncodeToString(b))
	}
	var text strings.Builder
	for _, one := range b {
		text.WriteRune(rune(one))
	}
	return &Node{Kind: String, raw: escapeAll(text.String())}
}

// escapeAll returns a JSON string that has each character of a text as an escape. None may be beyond U+FFFF.
func escapeAll(text string) string {
	out := []byte{'"'}
	for _, r := range text {
		out = fmt.Appendf(out, `\u%04x`, r)
	}
	return string(append(out, '"'))
}

var (
	allEscaped = pattern.Lazy(`^"(\\u00[[:xdigit:]]{2})+"$`)
	// wordInBase64 matches Base64 that reads as a word or a number, such as NULL, None and 9EUR.
	wordInBase64 = pattern.Lazy(`^[\d+/]*([A-Z]?[a-z/]*|[A-Z/]*)[\d+/]*$`)
)

// isMeant reports whether a string is spelled as only bytes are. Nearly any text is also valid bytes, so that proves
// nothing. Nor does a single escape, because many programs write the sign of a currency as one.
func (f byteForm) isMeant(n *Node) bool {
	if _, ok := f.read(n); !ok {
		return false
	}
	if allEscaped().MatchString(n.raw) {
		return true
	}
	if f == asBase64 {
		return !wordInBase64().MatchString(n.Text())
	}
	return strings.ContainsFunc(n.Text(), func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })
}

// stored returns bytes that were typed as their encoder needs them. JSON is stored as it stands, so it loses its escapes.
func (f byteForm) stored(n *Node) *Node {
	if f == asBase64 && allEscaped().MatchString(n.raw) {
		return NewString(n.Text())
	}
	return n
}

// marked notes in the value of some bytes whether they read as a text. v may be nil.
func (f byteForm) marked(v *Value, n *Node) *Value {
	if v != nil {
		v.looksLikeText = !f.isMeant(n)
	}
	return v
}

// Writable returns the stored form in a spelling that Shape.Write takes again, or nil if Stored has one. To a reader of
// JSON the two are the same.
func (n *Node) Writable() []byte {
	if escaped := n.withEscapes(); escaped != n {
		return escaped.Stored()
	}
	return nil
}

// withEscapes returns n itself if no bytes in it read as a text.
func (n *Node) withEscapes() *Node {
	if n.Value != nil && n.Value.looksLikeText {
		return &Node{Kind: String, raw: escapeAll(n.Text())}
	}
	out := n
	for i, item := range n.Items {
		out = out.with(n, i, item.withEscapes())
	}
	return out
}
