package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// object is a decoded object of JSON. Its numbers are json.Number, so that they keep all their digits.
type object = map[string]any

// decodeJSON returns the value of a text that may have comments, and the text without comments and layout.
func decodeJSON(text string) (value any, compact string, err error) {
	plain, err := blankComments(text)
	if err != nil {
		return nil, "", err
	}
	if err := json.Unmarshal(plain, new(json.RawMessage)); err != nil {
		line := 1
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			line += bytes.Count(plain[:max(0, syntax.Offset-1)], []byte{'\n'})
		}
		return nil, "", fmt.Errorf("line %d is not valid JSON: %w", line, err)
	}
	var out bytes.Buffer
	if err := json.Compact(&out, plain); err != nil {
		return nil, "", err
	}
	compact = out.String()
	decoder := json.NewDecoder(&out)
	decoder.UseNumber()
	err = decoder.Decode(&value)
	return value, compact, err
}

// blankComments puts spaces in the place of comments, which Java's Avro allows. It also checks the depth.
func blankComments(text string) ([]byte, error) {
	out := []byte(text)
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = endOfString(text, i) - 1
		case '/':
			end, err := endOfComment(text, i)
			if err != nil {
				return nil, err
			}
			for j := i; j < end; j++ {
				if out[j] != '\n' {
					out[j] = ' '
				}
			}
			i = max(i, end-1)
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
		if depth > MaxDepth {
			return nil, errTooDeep
		}
	}
	return out, nil
}

// checkValues refuses texts with more than MaxValues, before any of them is decoded.
func checkValues(text string, references []Reference) error {
	values := countValues(text)
	for _, ref := range references {
		values += countValues(ref.Text)
	}
	if values > MaxValues {
		return fmt.Errorf("%w: with its references it has about %d JSON values, and the limit is %d",
			ErrTooLarge, values, MaxValues)
	}
	return nil
}

// countValues counts an empty object or array twice, and nothing in a text that decodeJSON refuses at once.
func countValues(text string) int {
	plain, err := blankComments(text)
	if err != nil {
		return 0
	}
	text = string(plain)
	values := 1
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = endOfString(text, i) - 1
		case '{', '[', ',':
			values++
		}
	}
	return values
}

// endOfString returns the index after the string whose quote is at start. A line break ends it too.
func endOfString(text string, start int) int {
	for i := start + 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case text[start], '\n':
			return i + 1
		}
	}
	return len(text)
}

// endOfComment returns the index after the comment at start, or start if none begins there.
func endOfComment(text string, start int) (int, error) {
	rest := text[start:]
	switch {
	case strings.HasPrefix(rest, "//"):
		line, _, _ := strings.Cut(rest, "\n")
		return start + len(line), nil
	case strings.HasPrefix(rest, "/*"):
		inside, _, closed := strings.Cut(rest[2:], "*/")
		if !closed {
			return 0, fmt.Errorf("the comment in line %d has no end", 1+strings.Count(text[:start], "\n"))
		}
		return start + len(inside) + len("/**/"), nil
	}
	return start, nil
}

// encodeJSON writes a decoded value again, with the keys of objects sorted.
func encodeJSON(value any) string {
	text, _ := json.Marshal(value) // what was decoded can be encoded
	return string(text)
}

// textOf and listOf return a member of an object, or nothing if it has another type.
func textOf(o object, key string) string {
	text, _ := o[key].(string)
	return text
}

func listOf(o object, key string) []any {
	list, _ := o[key].([]any)
	return list
}
