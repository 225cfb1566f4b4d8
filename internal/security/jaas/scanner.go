package jaas

import (
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"
)

// scanner splits text as Java's StreamTokenizer does. Each method first skips white space and comments.
type scanner struct{ rest string }

const blank = " \t\r\n\f\v"

func (s *scanner) space() {
	for {
		s.rest = strings.TrimLeft(s.rest, blank)
		switch {
		case strings.HasPrefix(s.rest, "//"):
			_, s.rest, _ = strings.Cut(s.rest, "\n")
		case strings.HasPrefix(s.rest, "/*"):
			_, after, closed := strings.Cut(s.rest[2:], "*/")
			if !closed {
				return
			}
			s.rest = after
		default:
			return
		}
	}
}

func (s *scanner) atEnd() bool {
	s.space()
	return s.rest == ""
}

// skip passes over c if it comes next.
func (s *scanner) skip(c byte) bool {
	if s.atEnd() || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

// while returns the longest run of characters that belong.
func (s *scanner) while(belongs func(rune) bool) string {
	s.space()
	before := s.rest
	s.rest = strings.TrimLeftFunc(before, belongs)
	return before[:len(before)-len(s.rest)]
}

// word returns the name of a section, class or option, or "" if none comes next.
func (s *scanner) word() string {
	return s.while(func(r rune) bool {
		return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("_$.-@*", r)
	})
}

func (s *scanner) value() (string, error) {
	if text, ok := s.quoted(); ok {
		return text, nil
	}
	switch first, _ := utf8.DecodeRuneInString(s.rest); {
	case first == '"' || first == '\'':
		return "", errors.New("has a quote that is not closed")
	case strings.ContainsRune("“”„‘’", first):
		return "", errors.New(`has typographic quotes; write plain ones (")`)
	}
	if bare := s.while(func(r rune) bool { return !strings.ContainsRune(blank+`;"'`, r) }); bare != "" {
		return bare, nil
	}
	return "", errors.New("has no value")
}

// quoted returns the text between two quotes on one line. If none comes next, it reads nothing.
func (s *scanner) quoted() (string, bool) {
	if s.atEnd() || s.rest[0] != '"' && s.rest[0] != '\'' {
		return "", false
	}
	var text strings.Builder
	for quote, rest := s.rest[0], s.rest[1:]; rest != "" && rest[0] != '\n'; {
		switch {
		case rest[0] == quote:
			s.rest = rest[1:]
			return text.String(), true
		case rest[0] == '\\' && len(rest) > 1:
			rest = unescape(&text, rest[1:])
		default:
			text.WriteByte(rest[0])
			rest = rest[1:]
		}
	}
	return "", false
}

// unescape writes what the text after a backslash stands for, and returns what follows it.
func unescape(to *strings.Builder, text string) string {
	most := 2 // octal digits
	if text[0] <= '3' {
		most = 3
	}
	code, n := rune(0), 0
	for ; n < min(most, len(text)) && '0' <= text[n] && text[n] <= '7'; n++ {
		code = code*8 + rune(text[n]-'0')
	}
	if n > 0 {
		to.WriteRune(code)
		return text[n:]
	}
	if i := strings.IndexByte("abfnrtv", text[0]); i >= 0 {
		to.WriteByte("\a\b\f\n\r\t\v"[i])
	} else {
		to.WriteByte(text[0])
	}
	return text[1:]
}
