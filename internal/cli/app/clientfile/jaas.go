package clientfile

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tidemark-io/tidemark/internal/ops/pattern"
)

const jaasKey = "sasl.jaas.config"

// module is a login module of JAAS.
type module struct {
	name    string // of its class, without the package
	options settings
}

var (
	jaasSpace   = pattern.Lazy(`^(\s|//.*|/\*(?s:.*?)\*/)*`)
	jaasSection = pattern.Lazy(`^\w+\s*\{(?s:(.*))\}\s*;?$`)
	jaasClass   = pattern.Lazy(`^[\w$.]+`)
	jaasFlag    = pattern.Lazy(`^(?i:required|requisite|sufficient|optional)\b`)
	jaasOption  = pattern.Lazy(`^[\w$.-]+\s*=`)
	jaasQuoted  = pattern.Lazy(`^("(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])*')`)
	jaasBare    = pattern.Lazy(`^[^\s;"']+`)
	jaasEscape  = pattern.Lazy(`\\([0-3][0-7]{2}|[0-7]{1,2}|.)`)
)

// jaasText is what is left to read of a login module.
type jaasText struct{ rest string }

// take returns the next token if it matches, and otherwise "".
func (t *jaasText) take(token *regexp.Regexp) string {
	t.rest = t.rest[len(jaasSpace().FindString(t.rest)):]
	found := token.FindString(t.rest)
	t.rest = t.rest[len(found):]
	return found
}

// parseJAAS reads `CLASS required name="value" ...;` as Kafka's JaasConfig does. It also
// takes what people leave when they copy one: quotes around it all, the section of a JAAS
// file, values without quotes, and no semicolon. Its errors quote nothing.
func parseJAAS(text string) (module, error) {
	if n := len(text); n > 1 && (text[0] == '"' || text[0] == '\'') && text[n-1] == text[0] {
		text = text[1 : n-1]
	}
	if section := jaasSection().FindStringSubmatch(text); section != nil {
		text = section[1]
	}
	t := &jaasText{text}
	class := t.take(jaasClass())
	if class == "" || t.take(jaasFlag()) == "" {
		return module{}, errors.New("it must begin with the class of a login module and the word required")
	}
	m := module{name: class[strings.LastIndexByte(class, '.')+1:], options: settings{}}
	for option := t.take(jaasOption()); option != ""; option = t.take(jaasOption()) {
		value, err := t.value()
		if err != nil {
			return module{}, fmt.Errorf("option %d %w", len(m.options)+1, err)
		}
		m.options[strings.TrimSpace(strings.TrimSuffix(option, "="))] = value
	}
	rest, ended := strings.CutPrefix(t.rest, ";")
	switch rest = rest[len(jaasSpace().FindString(rest)):]; {
	case rest == "":
		return m, nil
	case ended:
		return module{}, errors.New("something follows the semicolon; a client has one login module, and a comment needs a line of its own")
	}
	return module{}, fmt.Errorf(`what follows option %d is not name="value"; within a value, write a quote as \\"`, len(m.options))
}

func (t *jaasText) value() (string, error) {
	if quoted := t.take(jaasQuoted()); quoted != "" {
		return jaasEscape().ReplaceAllStringFunc(quoted[1:len(quoted)-1], unescape), nil
	}
	switch first, _ := utf8.DecodeRuneInString(t.rest); {
	case first == '"' || first == '\'':
		return "", errors.New("has a quote that is not closed")
	case strings.ContainsRune("“”„‘’", first):
		return "", errors.New(`has typographic quotes; write plain ones (")`)
	}
	if bare := t.take(jaasBare()); bare != "" {
		return bare, nil
	}
	return "", errors.New("has no value")
}

// unescape follows Java's StreamTokenizer.
func unescape(escape string) string {
	if code, err := strconv.ParseUint(escape[1:], 8, 8); err == nil {
		return string(rune(code))
	}
	if i := strings.Index("abfnrtv", escape[1:]); i >= 0 {
		return "\a\b\f\n\r\t\v"[i : i+1]
	}
	return escape[1:]
}
