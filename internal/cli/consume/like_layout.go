package consume

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

// appender appends a record, or one of its fields, to a buffer.
type appender func([]byte, *kgo.Record) []byte

// formatToken matches a verb, an escape, or literal text in a format string of kcat.
var formatToken = pattern.Lazy(`(?s)%.?|\\x[0-9][[:xdigit:]]*|\\0[0-7]*|\\[1-9][0-9]*|\\[^%]?|[^%\\]+`)

// parseFormat parses a format string of kcat. Its fields are printed as the tool of --like prints them.
func parseFormat(format string, like app.Like) (appender, error) {
	var parts []appender
	for _, token := range formatToken().FindAllString(format, -1) {
		if token[0] != '%' || token == "%%" {
			text := unescape(token)
			parts = append(parts, func(b []byte, _ *kgo.Record) []byte { return append(b, text...) })
			continue
		}
		field := fieldOf(token, like)
		if field == nil {
			return nil, fmt.Errorf("%q is not one of %s", token, "%t %p %o %T %h %k %K %s %S")
		}
		parts = append(parts, field)
	}
	return func(b []byte, r *kgo.Record) []byte {
		for _, part := range parts {
			b = part(b, r)
		}
		return b
	}, nil
}

// unescape returns the text of a token that is not a field.
func unescape(token string) string {
	code, isEscape := strings.CutPrefix(token, `\`)
	switch {
	case token == "%%":
		return "%"
	case !isEscape || code == "":
		return token
	case len(code) > 1 && code[0] == 'x':
		code = "0" + code
	}
	if n, err := strconv.ParseUint(code, 0, 64); err == nil {
		return string([]byte{byte(n)})
	}
	return strings.NewReplacer("n", "\n", "r", "\r", "t", "\t").Replace(code)
}

// fieldOf returns the appender of a verb, or nil.
func fieldOf(verb string, like app.Like) appender {
	text := func(b []byte) []byte { return b }
	if like == consoleConsumer {
		text = orNull
	}
	switch verb {
	case "%t":
		return func(b []byte, r *kgo.Record) []byte { return append(b, r.Topic...) }
	case "%p":
		return func(b []byte, r *kgo.Record) []byte { return strconv.AppendInt(b, int64(r.Partition), 10) }
	case "%o":
		return func(b []byte, r *kgo.Record) []byte { return strconv.AppendInt(b, r.Offset, 10) }
	case "%k":
		return func(b []byte, r *kgo.Record) []byte { return append(b, text(r.Key)...) }
	case "%s", "%v":
		return func(b []byte, r *kgo.Record) []byte { return append(b, text(r.Value)...) }
	case "%K":
		return func(b []byte, r *kgo.Record) []byte { return appendLength(b, r.Key) }
	case "%S", "%V":
		return func(b []byte, r *kgo.Record) []byte { return appendLength(b, r.Value) }
	case "%T":
		return func(b []byte, r *kgo.Record) []byte { return appendTimestampLike(like, b, r) }
	case "%h":
		return func(b []byte, r *kgo.Record) []byte { return appendHeadersLike(like, b, r.Headers) }
	}
	return nil
}

func appendLength(b, data []byte) []byte {
	if data == nil {
		return append(b, "-1"...)
	}
	return strconv.AppendInt(b, int64(len(data)), 10)
}

func appendTimestampLike(like app.Like, b []byte, r *kgo.Record) []byte {
	if like == consoleConsumer {
		switch r.Attrs.TimestampType() {
		case 0:
			b = append(b, "CreateTime:"...)
		case 1:
			b = append(b, "LogAppendTime:"...)
		default:
			return append(b, "NO_TIMESTAMP"...)
		}
	}
	return strconv.AppendInt(b, r.Timestamp.UnixMilli(), 10)
}

func appendHeadersLike(like app.Like, b []byte, headers []kgo.RecordHeader) []byte {
	separator, null := "=", "NULL"
	if like == consoleConsumer {
		separator, null = ":", "null"
		if len(headers) == 0 {
			return append(b, "NO_HEADERS"...)
		}
	}
	for i, h := range headers {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(append(append(b, h.Key...), separator...), h.Value...)
		if h.Value == nil {
			b = append(b, null...)
		}
	}
	return b
}
