package moment

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

// Kind is the way in which a Place is named.
type Kind string

// The kinds of places.
const (
	Start  Kind = "start"
	End    Kind = "end"
	Offset Kind = "offset"
	// Shift is +N or -N. The command says from where it counts.
	Shift Kind = "shift"
	Time  Kind = "time"
)

// Place is a place in a partition.
type Place struct {
	Kind Kind
	// N is the offset, the shift, or the time in milliseconds since 1970.
	N int64
}

// wholeNumber allows the commas with which the tools write numbers.
var wholeNumber = pattern.Lazy(`^[+-]?(\d+|[1-9]\d{0,2}(,\d{3})+)$`)

// ParsePlace parses start, end, an offset, +N, -N, or a time that has passed. A number is
// an offset, and with @ before it a time.
func ParsePlace(text string, now time.Time) (Place, error) {
	s := strings.TrimSpace(text)
	switch strings.ToLower(s) {
	case "start", "earliest", "beginning":
		return Place{Kind: Start}, nil
	case "end", "latest":
		return Place{Kind: End}, nil
	}
	if !wholeNumber().MatchString(s) {
		t, err := Parse(s, now)
		switch {
		case err == nil:
			return Place{Time, t.UnixMilli()}, nil
		case strings.ContainsAny(s, "0123456789"):
			return Place{}, err
		}
		return Place{}, errors.New("write start, end, an offset, a distance such as -100, or a time: " + Forms)
	}
	n, err := strconv.ParseInt(strings.ReplaceAll(s, ",", ""), 10, 64)
	switch {
	case err != nil || n == math.MinInt64:
		return Place{}, fmt.Errorf("%s is too large for an offset", s)
	case s[0] == '+' || s[0] == '-':
		return Place{Shift, n}, nil
	}
	return Place{Offset, n}, nil
}

// CheckEnd returns an error for an offset that lies beyond the end of a log and reads like
// a time of recent years. Whoever typed it most likely meant the time.
func (p Place) CheckEnd(logEnd int64, now time.Time) error {
	if p.Kind != Offset || p.N <= logEnd {
		return nil
	}
	s := strconv.FormatInt(p.N, 10)
	spelling, isDate := compactDate(s)
	if !isDate {
		t, err := sinceEpoch(s, false)
		if err != nil || t.Before(now.AddDate(-20, 0, 0)) || t.After(now.AddDate(1, 0, 0)) {
			return nil //nolint:nilerr // it is no time, so it is meant as an offset
		}
		spelling = "@" + s
	}
	return fmt.Errorf("%s is an offset beyond the end, which is %d; for the time write %s, for the end write end", s, logEnd, spelling)
}

// Describe writes the place as it was understood.
func (p Place) Describe(now time.Time) string {
	switch p.Kind {
	case Offset:
		return fmt.Sprintf("offset %d", p.N)
	case Shift:
		return fmt.Sprintf("%+d", p.N)
	case Time:
		return Describe(time.UnixMilli(p.N), now)
	}
	return "the " + string(p.Kind)
}
