package messages

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/ops/messages/payload"
	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

// Filter chooses messages. One passes if it meets all that is set.
type Filter struct {
	// These are texts to find, in upper or lower case. Text may be in the value or in a header.
	KeyHas, ValueHas, HeaderHas, Text string
	Headers, Fields                   []Condition
}

// Empty reports whether every message passes.
func (f *Filter) Empty() bool {
	return f.KeyHas+f.ValueHas+f.HeaderHas+f.Text == "" && len(f.Headers)+len(f.Fields) == 0
}

// Match reports whether a message passes.
func (f *Filter) Match(m *Message) bool {
	return payload.Contains(m.Key, f.KeyHas) && payload.Contains(m.Value, f.ValueHas) && payload.HeadersContain(m.Headers, f.HeaderHas) &&
		(payload.Contains(m.Value, f.Text) || payload.HeadersContain(m.Headers, f.Text)) &&
		!slices.ContainsFunc(f.Headers, func(c Condition) bool { return !c.inHeaders(m.Headers) }) &&
		!slices.ContainsFunc(f.Fields, func(c Condition) bool { return !c.inFields(m) })
}

// Condition compares a header or a field of JSON with a text. Without an operator, it only has to be there.
type Condition struct{ name, operator, want string }

const maxConditions = 32

var (
	conditionForm = pattern.Lazy(`(?s)^([^=!<>~]+?)\s*(?:(==|!=|<=|>=|[=<>~])\s*(.*))?$`)
	// A longer number is compared as text.
	numberForm = pattern.Lazy(`^-?\d{1,40}(\.\d{1,40})?([eE][+-]?\d{1,3})?$`)
)

// ParseConditions reads conditions such as total>=100. Each text may have several, with " && " between them.
func ParseConditions(texts ...string) ([]Condition, error) {
	var out []Condition
	for text := range strings.SplitSeq(strings.Join(texts, " && "), " && ") {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		m := conditionForm().FindStringSubmatch(text)
		if m == nil || m[3] != "" && strings.ContainsAny(m[3][:1], "=<>~") {
			return nil, fmt.Errorf("%q is no condition; write NAME, NAME=VALUE, or one of != ~ < <= > >= in place of =", text)
		}
		c := Condition{m[1], m[2], m[3]}
		if n := len(c.want); n >= 2 && c.want[0] == c.want[n-1] && (c.want[0] == '"' || c.want[0] == '\'') {
			c.want = c.want[1 : n-1]
		}
		if out = append(out, c); len(out) > maxConditions {
			return nil, fmt.Errorf("there are more than %d conditions", maxConditions)
		}
	}
	return out, nil
}

func (c Condition) inHeaders(headers []kgo.RecordHeader) bool {
	return slices.ContainsFunc(headers, func(h kgo.RecordHeader) bool { return h.Key == c.name && c.holds(string(h.Value), false) })
}

func (c Condition) inFields(m *Message) bool {
	data := m.Value
	name, ofKey := strings.CutPrefix(c.name, "key:")
	if ofKey {
		data = m.Key
	}
	// JSONPath and jq write $.items[0].name and .items[].name.
	name = strings.NewReplacer("[*]", "", "[]", "", "[", ".", "]", "").Replace(strings.TrimPrefix(name, "$."))
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.UseNumber()
	var tree any
	return dec.Decode(&tree) == nil && c.below(tree, strings.TrimPrefix(name, "."))
}

// below follows a path. In an array, any element counts, unless the path has an index.
func (c Condition) below(tree any, path string) bool {
	switch node := tree.(type) {
	case []any:
		first, rest, _ := strings.Cut(path, ".")
		if i, err := strconv.Atoi(first); err == nil {
			return i >= 0 && i < len(node) && c.below(node[i], rest)
		}
		return path == "" && c.operator == "" || slices.ContainsFunc(node, func(element any) bool { return c.below(element, path) })
	case map[string]any:
		for name, field := range node { // a name may have dots itself
			if rest, ok := strings.CutPrefix(path+".", name+"."); ok && path != "" && c.below(field, strings.TrimSuffix(rest, ".")) {
				return true
			}
		}
		return path == "" && (c.operator == "" || c.operator == "!=")
	case nil:
		return path == "" && c.holds("null", false)
	}
	_, isNumber := tree.(json.Number)
	return path == "" && c.holds(fmt.Sprint(tree), isNumber)
}

// holds compares. A text of digits has an order like a number, because Protobuf writes its long
// numbers so. But it equals only the same text: 007 is not 7.
func (c Condition) holds(have string, isNumber bool) bool {
	switch c.operator {
	case "":
		return true
	case "~":
		return strings.Contains(strings.ToLower(have), strings.ToLower(c.want))
	}
	order, a, b := cmp.Compare(have, c.want), number(have), number(c.want)
	equal := order == 0
	if a != nil && b != nil {
		order = a.Cmp(b)
		equal = equal || isNumber && order == 0
	}
	switch {
	case c.operator == "=" || c.operator == "==":
		return equal
	case c.operator == "!=":
		return !equal
	case (a == nil) != (b == nil):
		return false
	case order == 0:
		return strings.HasSuffix(c.operator, "=")
	}
	return order < 0 == (c.operator[0] == '<')
}

func number(text string) *big.Rat {
	if !numberForm().MatchString(text) {
		return nil
	}
	n, _ := new(big.Rat).SetString(text)
	return n
}
