package contract

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/tidemark-io/tidemark/consumer"
)

// Event is a record as a CloudEvent.
type Event struct {
	Attributes map[string]string
	// Data is the value of the record, and nil for a tombstone.
	Data []byte
}

// Names of attributes that more than one place needs.
const (
	contentType = "datacontenttype"
	// Delivery is the attribute by which a program says which event it answers.
	Delivery = "delivery"
)

// StructuredType is the content type of a request whose body is a whole event.
const StructuredType = "application/cloudevents+json"

// usualAttributes is room for those that every event has, and a few more.
const usualAttributes = 20

// EventOf returns the event for a record that a group has read. fallbackType is the content type
// of a record that names none.
func EventOf(r consumer.Record, group, fallbackType string) Event {
	partition, offset, timestamp := strconv.Itoa(int(r.Partition)), strconv.FormatInt(r.Offset, 10), strconv.FormatInt(r.Timestamp.UnixMilli(), 10)
	at := make(map[string]string, usualAttributes)
	at["id"] = r.Topic + "/" + partition + "/" + offset + "/" + timestamp
	at["source"] = "/topics/" + r.Topic
	at["type"] = "tidemark.record"
	at[contentType] = fallbackType
	if t := r.Timestamp.UTC(); t.UnixMilli() >= 0 && t.Year() <= 9999 { // RFC 3339 has four digits
		at["time"] = t.Format(time.RFC3339Nano)
	}
	if isText(r.Key) {
		at["partitionkey"] = string(r.Key)
	}
	adopt(at, r)
	at["specversion"] = "1.0"
	at["kafkagroup"] = group
	at["kafkatopic"] = r.Topic
	at["kafkapartition"] = partition
	at["kafkaoffset"] = offset
	at["kafkatimestamp"] = timestamp
	at["kafkageneration"] = strconv.Itoa(int(r.GroupGeneration))
	at["kafkaattempt"] = strconv.Itoa(r.Attempt)
	if r.Key != nil {
		at["kafkakey"] = base64.StdEncoding.EncodeToString(r.Key)
	}
	if len(r.Headers) > 0 {
		at["kafkaheaders"] = headersOf(r)
	}
	if r.Value == nil {
		at["kafkatombstone"] = "true"
	}
	return Event{Attributes: at, Data: r.Value}
}

// adopt takes what the headers of a record say about its event, as CloudEvents' binding for Kafka
// has them.
func adopt(at map[string]string, r consumer.Record) {
	for _, h := range r.Headers {
		name, isAttribute := strings.CutPrefix(h.Key, "ce_")
		switch {
		case !isText(h.Value):
		case isAttribute && mayBeAdopted(name), h.Key == "traceparent", h.Key == "tracestate":
			at[name] = string(h.Value)
		case h.Key == "content-type" && IsContentType(string(h.Value)):
			at[contentType] = string(h.Value)
		}
	}
	if id := r.Header(consumer.HeaderEventID); isText(id) {
		at["id"] = string(id)
	}
}

func mayBeAdopted(name string) bool {
	if name == "" || name == "data" || name == contentType || name == Delivery || strings.HasPrefix(name, "kafka") {
		return false
	}
	return strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789") == ""
}

// IsContentType reports whether text can be the content type of a value. That of a whole event
// cannot: the application would take its attributes from the value.
func IsContentType(text string) bool {
	return isPlain(text) && strings.Contains(text, "/") && !strings.Contains(strings.ToLower(text), "application/cloudevents")
}

// isPlain reports whether text arrives unchanged as the value of an HTTP header.
func isPlain(text string) bool {
	return text != "" && text == strings.TrimSpace(text) && !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' })
}

// isText reports whether b can be the value of an attribute.
func isText(b []byte) bool {
	return len(b) > 0 && utf8.Valid(b) && !strings.ContainsFunc(string(b), unicode.IsControl)
}

func headersOf(r consumer.Record) string {
	var out []byte
	for i, h := range r.Headers {
		if i > 0 {
			out = append(out, ',')
		}
		out = base64.StdEncoding.AppendEncode(out, []byte(h.Key))
		if h.Value != nil {
			out = base64.StdEncoding.AppendEncode(append(out, ':'), h.Value)
		}
	}
	return string(out)
}

// JSON returns the event in CloudEvents' JSON format, in one line.
func (e Event) JSON() []byte {
	out, _ := json.Marshal(e.Attributes) // strings cannot fail
	if e.Data == nil {
		return out
	}
	out = append(out[:len(out)-1], `,"data_base64":"`...)
	return append(base64.StdEncoding.AppendEncode(out, e.Data), `"}`...)
}

// Common servers refuse more than 8 KiB of headers, or more than 100. The rest is left for
// credentials and proxies.
const (
	maxHeaderBytes = 4096
	maxHeaders     = 50
)

// Request appends the header lines of the HTTP request for an event to head, and returns its body. It
// is in binary mode, unless structured is set or the attributes are too large for headers.
func (e Event) Request(head []byte, structured bool) (longer, body []byte) {
	if !structured && len(e.Attributes) <= maxHeaders {
		if longer = e.appendHeaders(head); len(longer)-len(head) <= maxHeaderBytes {
			return longer, e.Data
		}
	}
	return append(head, "Content-Type: "+StructuredType+"\r\n"...), e.JSON()
}

func (e Event) appendHeaders(b []byte) []byte {
	plain := func(name, value string) { b = append(append(append(append(b, name...), ": "...), value...), "\r\n"...) }
	for name, value := range e.Attributes {
		if name == contentType {
			plain("Content-Type", value)
			continue
		}
		b = append(append(append(b, "ce-"...), name...), ": "...)
		b = append(appendPercentEncoded(b, value), "\r\n"...)
		if (name == "traceparent" || name == "tracestate") && isPlain(value) { // where tracing libraries look
			plain(name, value)
		}
	}
	return b
}

// appendPercentEncoded follows section 3.1.3.2 of CloudEvents' binding for HTTP.
func appendPercentEncoded(b []byte, text string) []byte {
	const hex = "0123456789ABCDEF"
	for _, c := range []byte(text) {
		if c <= ' ' || c > '~' || c == '"' || c == '%' {
			b = append(b, '%', hex[c>>4], hex[c&15])
		} else {
			b = append(b, c)
		}
	}
	return b
}
