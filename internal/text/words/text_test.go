package words

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestNamesStayText(t *testing.T) {
	for in, want := range map[string]string{
		"Zürich 서울 👩‍💻":              "Zürich 서울 👩‍💻",
		"a\nLOST 99":                 `a\nLOST 99`,
		"\x1b]0;x\a\r\t\x7f":         `\x1b]0;x\x07\x0d\t\x7f`,
		"\u009b2J":                   `\x9b2J`,
		"\x9b2J":                     `\x9b2J`,
		"a\u202eb\u2066\u200f\u2028": `a\u202eb\u2066\u200f\u2028`,
		"\ufeffk1":                   `\ufeffk1`,
	} {
		if got := Name(in); got != want {
			t.Errorf("Name(%q) = %s, want %s", in, got, want)
		}
	}
	if got := Lines("a\tb\n\u202e"); got != "a\tb\n"+`\u202e` {
		t.Errorf("Lines gives %q", got)
	}
}

func FuzzEscapes(f *testing.F) {
	f.Add("a\n\u009b\u202e\xff\\")
	f.Fuzz(func(t *testing.T, text string) {
		name := Name(text)
		if !utf8.ValidString(name) || strings.ContainsFunc(name, obeyed) || Name(name) != name {
			t.Fatalf("Name(%q) = %q", text, name)
		}
		plain, _ := json.Marshal(text)
		safe := JSON(plain)
		var want, got string
		if json.Unmarshal(plain, &want) != nil || json.Unmarshal(safe, &got) != nil || got != want {
			t.Fatalf("%s does not mean %s", safe, plain)
		}
		if strings.ContainsFunc(string(safe), obeyed) {
			t.Fatalf("JSON gives %q", safe)
		}
	})
}
