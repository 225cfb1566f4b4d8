package suggest

import (
	"slices"
	"strings"
)

// consoleFields are the properties of Kafka's DefaultMessageFormatter that print a field, in the order of its output.
var consoleFields = []struct{ property, format string }{
	{"print.timestamp", "%T"}, {"print.partition", "Partition:%p"}, {"print.offset", "Offset:%o"},
	{"print.headers", "%h"}, {"print.key", "%k"}, {"print.value", "%s"},
}

// takeProperty removes a --property from args, and returns its last value, or fallback if it is not there.
func takeProperty(args []string, name, fallback string) (rest []string, value string) {
	value = fallback
	for i := 0; i < len(args); i++ {
		property, end := strings.TrimPrefix(args[i], "--property="), i+1
		if args[i] == "--property" && end < len(args) {
			property, end = args[end], end+1
		}
		if text, ok := strings.CutPrefix(property, name+"="); ok && strings.HasPrefix(args[i], "--property") {
			value, i = text, end-1
			continue
		}
		rest = append(rest, args[i])
	}
	return rest, value
}

// prepareConsoleConsumer replaces the formatter's properties by a layout.
func prepareConsoleConsumer(args []string) (rest []string, differs string) {
	rest, separator := takeProperty(args, "key.separator", "\t")
	var fields []string
	for _, field := range consoleFields {
		prints := "false"
		if field.property == "print.value" {
			prints = "true"
		}
		if rest, prints = takeProperty(rest, field.property, prints); strings.EqualFold(strings.TrimSpace(prints), "true") {
			fields = append(fields, field.format)
		}
	}
	if !slices.Equal(fields, []string{"%s"}) {
		separator = strings.ReplaceAll(escapeSeparator(separator), "%", "%%")
		rest = append(rest, "--layout", strings.Join(fields, separator)+`\n`)
	}
	if start, end, _ := find(rest, "--max-messages=0"); start < end {
		differs = "--max-messages 0 reads nothing, but --count 0 means no limit"
	}
	return rest, differs
}

// prepareConsoleProducer replaces the reader's properties by --key-separator.
func prepareConsoleProducer(args []string) (rest []string, differs string) {
	rest, separator := takeProperty(args, "key.separator", "\t")
	rest, parses := takeProperty(rest, "parse.key", "false")
	if strings.EqualFold(strings.TrimSpace(parses), "true") {
		rest = append(rest, "--key-separator", escapeSeparator(separator))
	}
	return rest, ""
}
