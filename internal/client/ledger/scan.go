package ledger

import (
	"math"
	"strings"
)

// scan reads the lines that AppendTo writes, several times faster than encoding/json,
// which takes most of the time when a ledger has millions of lines. It returns false for
// everything that is not as simple: escapes, letters beyond ASCII, null, fractions, nested
// values, unknown names, and wrong JSON. Format.Parse gives those to encoding/json.
func scan(text []byte) (Entry, bool) {
	e, s := Blank(), scanner{text: text}
	if !s.skip('{') {
		return e, false
	}
	if s.skip('}') {
		return e, s.done()
	}
	for {
		name, ok := s.word()
		if !ok || !s.skip(':') || !s.field(string(name), &e) {
			return e, false
		}
		if s.skip('}') {
			return e, s.done()
		}
		if !s.skip(',') {
			return e, false
		}
	}
}

type scanner struct {
	text []byte
	at   int
}

// field reads the value of a name into the entry.
func (s *scanner) field(name string, e *Entry) bool {
	switch name {
	case "id":
		return s.words(&e.ID)
	case "topic":
		return s.words(&e.Topic)
	case "outcome":
		return s.words(&e.Outcome)
	case "append":
		return s.words(&e.Append)
	case "entity":
		return s.words(&e.Entity)
	case "error":
		return s.words(&e.Error)
	case "group":
		return s.words(&e.Group)
	case "partition":
		return s.short(&e.Partition)
	case "offset":
		return s.long(&e.Offset)
	case "epoch":
		return s.short(&e.Epoch)
	case "seq":
		return s.long(&e.Seq)
	case "at_ms":
		return s.long(&e.AtMs)
	}
	return false
}

func (s *scanner) blanks() {
	for s.at < len(s.text) && blank[s.text[s.at]] {
		s.at++
	}
}

// skip moves past c and the blanks around it. It returns false if something else comes.
func (s *scanner) skip(c byte) bool {
	s.blanks()
	if s.at >= len(s.text) || s.text[s.at] != c {
		return false
	}
	s.at++
	s.blanks()
	return true
}

func (s *scanner) done() bool { return s.at == len(s.text) }

var blank = [256]bool{' ': true, '\t': true, '\r': true, '\n': true}

// plain says which bytes stand for themselves within a JSON string.
var plain = func() (is [256]bool) {
	for c := ' '; c <= '~'; c++ {
		is[c] = !strings.ContainsRune(`"\<>&`, c)
	}
	return is
}()

func (s *scanner) word() ([]byte, bool) {
	if s.at >= len(s.text) || s.text[s.at] != '"' {
		return nil, false
	}
	rest := s.text[s.at+1:]
	for i, c := range rest {
		if !plain[c] {
			s.at += i + 2
			return rest[:i], c == '"'
		}
	}
	return nil, false
}

func (s *scanner) words(into *string) bool {
	w, ok := s.word()
	if !ok {
		return false
	}
	// The words that every line repeats need no memory of their own.
	switch string(w) {
	case *into:
	case Acked:
		*into = Acked
	case Done:
		*into = Done
	case committed:
		*into = committed
	default:
		*into = string(w)
	}
	return true
}

const committed = "committed" // consumer.AppendCommitted

// maxDigits is how many digits always fit into an int64.
const maxDigits = 18

func (s *scanner) long(into *int64) bool {
	negative := s.at < len(s.text) && s.text[s.at] == '-'
	if negative {
		s.at++
	}
	var n int64
	from := s.at
	for s.at < len(s.text) && s.text[s.at] >= '0' && s.text[s.at] <= '9' && s.at-from < maxDigits {
		n = n*10 + int64(s.text[s.at]-'0')
		s.at++
	}
	if s.at == from || s.text[from] == '0' && s.at > from+1 {
		return false // JSON has no leading zeros
	}
	if *into = n; negative {
		*into = -n
	}
	return true // a fraction or another digit follows: then no comma does, and scan gives up
}

func (s *scanner) short(into *int32) bool {
	var n int64
	if !s.long(&n) || n < math.MinInt32 || n > math.MaxInt32 {
		return false
	}
	*into = int32(n)
	return true
}
