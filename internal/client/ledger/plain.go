package ledger

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"
)

// Plain returns one spelling for JSON: without blanks, with sorted names and plain numbers. It
// returns anything else as it is.
func Plain(text []byte) []byte {
	if !json.Valid(text) || !utf8.Valid(text) {
		return text
	}
	in := json.NewDecoder(bytes.NewReader(text))
	in.UseNumber()
	var tree any
	if in.Decode(&tree) != nil {
		return text
	}
	out, err := json.Marshal(plainNumbers(tree))
	if err != nil {
		return text
	}
	return out
}

func plainNumbers(tree any) any {
	switch node := tree.(type) {
	case json.Number:
		return json.Number(Number(string(node)))
	case []any:
		for i := range node {
			node[i] = plainNumbers(node[i])
		}
	case map[string]any:
		for name := range node {
			node[name] = plainNumbers(node[name])
		}
	}
	return tree
}
