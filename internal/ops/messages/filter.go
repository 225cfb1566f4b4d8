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
	inHeaders := func(c comparison) bool { return c.inHeaders(m.Headers) }
	inFields := func(c comparison) bool { return c.inFields(m) }
	return payload.Contains(m.Key, f.KeyHas) && payload.Contains(m.Value, f.ValueHas) && payload.HeadersContain(m.Headers, f.HeaderHas) &&
		(payload.Contains(m.Value, f.Text) || payload.HeadersContain(m.Headers, f.Text)) &&
		!slices.ContainsFunc(f.Headers, func(c Condition) bool { return !c.met(inHeaders) }) &&
		!slices.ContainsFunc(f.Fields, func(c Condition) bool { return !c.met(inFields) })
}

// Condition is one or more comparisons, joined by " && " and " || ". As in most languages, && binds tighter.
type Condition struct {
	// alternatives are the parts between the ||. One of them must hold, with all of its comparisons.
	alternatives [][]comparison
}

// met reports whether all comparisons of some alternative hold.
func (c Condition) met(holds func(comparison) bool) bool {
	fails := func(one comparison) bool { return !holds(one) }
	return slices.ContainsFunc(c.alternatives, func(all []comparison) bool { return !slices.ContainsFunc(all, fails) })
}

// comparison compares a header or a field of JSON with a text. Without an operator, it only has to be there.
type comparison struct{ name, operator, want string }

const (
	maxComparisons = 32

	and = " && "
	or  = " || "
)

var (
	comparisonForm = pattern.Lazy(`(?s)^([^=!<>~]+?)\s*(?:(==|!=|<=|>=|[=<>~])\s*(.*))?$`)
	// quotedForm matches a comparison with a value in quotes at the start of a condition, and the joiner after it.
	quotedForm = pattern.Lazy(`^([^=!<>~&|]+[=!<>~]+\s*(?:"[^"]*"|'[^']*'))\s*?( && | \|\| |$)`)
	joinerForm = pattern.Lazy(` && | \|\| `)
	// A longer number is compared as text.
	numberForm = pattern.Lazy(`^-?\d{1,40}(\.\d{1,40})?([eE][+-]?\d{1,3})?$`)
)

// ParseConditions reads conditions such as "total>=100 && city=Bern || urgent", one from each text that is not empty.
func ParseConditions(texts ...string) ([]Condition, error) {
	var out []Condition
	count := 0
	for _, text := range texts {
		var condition Condition
		var all []comparison
		for joiner, rest := and, text; joiner != ""; {
			var part string
			part, joiner, rest = cutComparison(rest)
			if part != "" {
				one, err := parseComparison(part)
				if err != nil {
					return nil, err
				}
				all = append(all, one)
				count++
			}
			if count > maxComparisons {
				return nil, fmt.Errorf("there are more than %d conditions", maxComparisons)
			}
			if joiner == and {
				continue
			}
			// An alternative without a comparison would let every record pass.
			if len(all) == 0 && (joiner == or || len(condition.alternatives) > 0) {
				return nil, fmt.Errorf("%q needs a condition on both sides of ||", text)
			}
			condition.alternatives = append(condition.alternatives, all)
			all = nil
		}
		if len(condition.alternatives[0]) > 0 {
			out = append(out, condition)
		}
	}
	return out, nil
}

// ParseFlagConditions is ParseConditions for the command line. It knows only " && ", because scripts may rely on " || "
// being a part of a value.
func ParseFlagConditions(texts ...string) ([]Condition, error) {
	var all []comparison
	for text := range strings.SplitSeq(strings.Join(texts, and), and) {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		one, err := parseComparison(text)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
		if len(all) > maxComparisons {
			return nil, fmt.Errorf("there are more than %d conditions", maxComparisons)
		}
	}
	if len(all) == 0 {
		return nil, nil
	}
	return []Condition{{alternatives: [][]comparison{all}}}, nil
}

// cutComparison cuts a text at its first joiner, which is "" if there is none. A value in quotes may contain joiners.
func cutComparison(text string) (first, joiner, rest string) {
	if m := quotedForm().FindStringSubmatch(text); m != nil {
		return strings.TrimSpace(m[1]), m[2], text[len(m[0]):]
	}
	at := joinerForm().FindStringIndex(text)
	if at == nil {
		return strings.TrimSpace(text), "", ""
	}
	return strings.TrimSpace(text[:at[0]]), text[at[0]:at[1]], text[at[1]:]
}

func parseComparison(text string) (comparison, error) {
	m := comparisonForm().FindStringSubmatch(text)
	if m == nil || m[3] != "" && strings.ContainsAny(m[3][:1], "=<>~") {
		return comparison{}, fmt.Errorf("%q is no condition; write NAME, NAME=VALUE, or one of != ~ < <= > >= in place of =", text)
	}
	c := comparison{m[1], m[2], m[3]}
	if n := len(c.want); n >= 2 && c.want[0] == c.want[n-1] && (c.want[0] == '"' || c.want[0] == '\'') {
		c.want = c.want[1 : n-1]
	}
	return c, nil
}

func (c comparison) inHeaders(headers []kgo.RecordHeader) bool {
	return slices.ContainsFunc(headers, func(h kgo.RecordHeader) bool { return h.Key == c.name && c.holds(string(h.Value), false) })
}

func (c comparison) inFields(m *Message) bool {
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
func (c comparison) below(tree any, path string) bool {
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
func (c comparison) holds(have string, isNumber bool) bool {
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
