package config

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// backslashed matches what a backslash begins in a properties file: the next line, characters by their numbers, or one
// character.
var backslashed = regexp.MustCompile(`(?s)\\\r?\n[ \t\f]*|(\\u[[:xdigit:]]{4})+|\\.?`)

// pasted returns a value as Kafka reads it after an image has pasted it into a properties file.
//
// Two kinds of values stay as they are, unless they have a continued line. One is a text of several lines: Kafka would
// read only the first, so it was not written for a properties file. The other is the name of a data directory, since a
// node would start empty in another one.
func (l *loader) pasted(key string, g given) given {
	continued := strings.Contains(g.value, "\\\n") || strings.Contains(g.value, "\\\r\n")
	if !continued && (strings.Contains(trim(g.value), "\n") || slices.Contains(dirKeys, key)) {
		return g
	}
	lost := false
	g.value = backslashed.ReplaceAllStringFunc(g.value, func(match string) string {
		text, needless := unescape(match[1:])
		lost = lost || needless
		return text
	})
	if lost {
		l.warn("%s loses a backslash, as in Kafka's images; write it twice to keep it", strings.TrimPrefix(g.origin, "environment "))
	}
	return g
}

// unescape returns what the text after a backslash stands for. needless says that it is no escape that people write
// on purpose.
func unescape(after string) (text string, needless bool) {
	switch {
	case after == "" || after[0] == '\n' || after[0] == '\r':
		return "", false
	case after[0] == 'u' && len(after) > 1:
		var units []uint16
		for digits := range strings.SplitSeq(after[1:], `\u`) {
			unit, _ := strconv.ParseUint(digits, 16, 16) // backslashed has checked them
			units = append(units, uint16(unit))
		}
		return string(utf16.Decode(units)), false
	}
	if i := strings.Index("tnrf", after); i >= 0 {
		return "\t\n\r\f"[i : i+1], false
	}
	return after, !strings.Contains(` \"'=:#!`, after)
}
