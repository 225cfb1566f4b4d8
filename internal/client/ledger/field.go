package ledger

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Field is a field of an entry. Its value is the name that it has by default.
type Field string

// The fields.
const (
	FieldID        Field = "id"
	FieldTopic     Field = "topic"
	FieldPartition Field = "partition"
	FieldOffset    Field = "offset"
	FieldEpoch     Field = "epoch"
	FieldOutcome   Field = "outcome"
	FieldAppend    Field = "append"
	FieldEntity    Field = "entity"
	FieldSeq       Field = "seq"
	FieldAtMs      Field = "at_ms"
	FieldError     Field = "error"
	FieldGroup     Field = "group"
	FieldLast      Field = "last"
	FieldEffect    Field = "effect"
	FieldValue     Field = "value"
)

// Fields returns all fields.
func Fields() []Field {
	return []Field{
		FieldID, FieldTopic, FieldPartition, FieldOffset, FieldEpoch, FieldOutcome, FieldAppend, FieldEntity, FieldSeq,
		FieldAtMs, FieldError, FieldGroup, FieldLast, FieldEffect, FieldValue,
	}
}

// text returns the place of a field that is a text, or nil.
func (e *Entry) text(f Field) *string {
	switch f {
	case FieldID:
		return &e.ID
	case FieldTopic:
		return &e.Topic
	case FieldOutcome:
		return &e.Outcome
	case FieldAppend:
		return &e.Append
	case FieldEntity:
		return &e.Entity
	case FieldError:
		return &e.Error
	case FieldGroup:
		return &e.Group
	case FieldValue:
		return &e.Value
	}
	return nil
}

// Set gives a field the value that is written in text. An empty text makes it absent.
func (e *Entry) Set(f Field, text string) error {
	if into := e.text(f); into != nil {
		*into = text
		return nil
	}
	n, err := number(f, strings.TrimSpace(text))
	if err != nil {
		return err
	}
	switch f {
	case FieldPartition, FieldEpoch:
		if n < math.MinInt32 || n > math.MaxInt32 {
			return fmt.Errorf("%s is %d, which is out of range", f, n)
		}
		if f == FieldPartition {
			e.Partition = int32(n)
		} else {
			e.Epoch = int32(n)
		}
	case FieldOffset:
		e.Offset = n
	case FieldSeq:
		e.Seq = n
	case FieldAtMs:
		e.AtMs = n
	case FieldLast:
		e.Last = n
	case FieldEffect:
		e.Effect = n
	}
	return nil
}

// timeLayouts are how exports write a time with its zone.
var timeLayouts = []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07"}

func number(f Field, text string) (int64, error) {
	if text == "" {
		return Absent, nil
	}
	whole, fraction, _ := strings.Cut(withoutExponent(text), ".")
	n, err := strconv.ParseInt(whole, 10, 64)
	switch {
	case err != nil:
	case f == FieldAtMs && strings.Trim(fraction, digits) == "":
		return n, nil
	case strings.Trim(fraction, "0") == "" && len(fraction) != 3: // 1.000 is a thousand in many countries
		return n, nil
	}
	if f != FieldAtMs {
		return 0, fmt.Errorf("%s is %.40q; it must be a whole number, without separators", f, text)
	}
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1)); err == nil {
			return t.UnixMilli(), nil
		}
	}
	return 0, fmt.Errorf("%s is %.40q; it must be Unix milliseconds with all digits, or a time with its zone such as 2026-01-31T12:00:00Z", f, text)
}

// withoutExponent spells out a number such as 1.422E+03, unless that would invent digits which
// a spreadsheet has rounded away. Spreadsheets show at least three.
func withoutExponent(text string) string {
	i := strings.IndexAny(text, "eE")
	if i < 0 {
		return text
	}
	if plain := Number(text); len(plain) <= max(3, len(strings.Replace(text[:i], ".", "", 1))) {
		return plain
	}
	return text
}

// Bounds of at_ms: the years 1971 and 3000.
const (
	firstMs = 31_536_000_000
	lastMs  = 32_503_680_000_000
)

// Clean gives the topic and the outcome of an entry that somebody else wrote their usual
// spelling. It refuses a time in another unit, with which the line would seem to be outside
// of every search.
func (e *Entry) Clean() error {
	e.Topic, e.Outcome = strings.TrimSpace(e.Topic), strings.ToLower(strings.TrimSpace(e.Outcome))
	switch {
	case e.AtMs <= 0: // 0 is what many programs write for "not known"
		e.AtMs = Absent
	case e.AtMs < firstMs:
		return fmt.Errorf("at_ms is %d, which lies in 1970; it must be in milliseconds, not in seconds", e.AtMs)
	case e.AtMs > lastMs:
		return fmt.Errorf("at_ms is %d, which lies after the year 3000; it must be in milliseconds", e.AtMs)
	}
	return nil
}

const digits = "0123456789"

// maxExponent bounds how many zeros an exponent may add to a number.
const maxExponent = 40

// Number returns one spelling for a number of JSON or of a database, so that 44, 44.0 and
// 4.4e1 are the same id. It never rounds.
func Number(text string) string {
	mantissa, power, scientific := strings.Cut(strings.ToLower(text), "e")
	unsigned, negative := strings.CutPrefix(mantissa, "-")
	whole, fraction, _ := strings.Cut(unsigned, ".")
	if whole == "" || strings.Trim(whole+fraction, digits) != "" {
		return text
	}
	if scientific {
		n, err := strconv.Atoi(power)
		if err != nil || n < 0 || n > maxExponent {
			return text
		}
		fraction += strings.Repeat("0", n)
		whole, fraction = strings.TrimLeft(whole+fraction[:n], "0"), fraction[n:]
		if whole == "" {
			whole = "0"
		}
	}
	if fraction = strings.TrimRight(fraction, "0"); fraction != "" {
		whole += "." + fraction
	}
	if negative {
		return "-" + whole
	}
	return whole
}
