package moment

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/text/pattern"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Layout is the format for times: RFC 3339 with milliseconds, in UTC.
const Layout = "2006-01-02T15:04:05.000Z07:00"

// Forms names the spellings of a time, for help texts.
const Forms = "2026-12-25T21:00:00+01:00, @SECONDS or @MILLISECONDS since 1970, or an age such as 90m or 7d"

// clockSlack is how far ahead the clock may be from which a time was copied.
const clockSlack = time.Minute

// A number since 1970 tells its unit by its size. As seconds, these bounds are the years
// 2001 and 5138. As milliseconds, leastMillis is 1973.
const (
	leastSeconds = 1e9
	leastMillis  = 1e11
	tooLarge     = 1e14
)

var digits = pattern.Lazy(`^\d+$`)

// Parse parses a time that has passed, such as one to read from. The zone of now is that of the user.
func Parse(text string, now time.Time) (time.Time, error) {
	t, err := ParseAny(text, now)
	if err == nil && t.After(now.Add(clockSlack)) {
		return time.Time{}, fmt.Errorf("%q lies in the future: it means %s; a time without a zone is in UTC", text, Describe(t, now))
	}
	return t, err
}

// ParseAny is Parse for places where a time in the future makes sense.
func ParseAny(text string, now time.Time) (time.Time, error) {
	s, marked := strings.CutPrefix(strings.TrimSpace(text), "@")
	age := strings.TrimSuffix(s, " ago")
	switch {
	case strings.EqualFold(s, "now"):
		return now, nil
	case digits().MatchString(s):
		return sinceEpoch(s, marked)
	case calendar().MatchString(s):
		return parseCalendar(s, now)
	case !amounts().MatchString(strings.TrimLeft(age, "+-")) && !isoDuration().MatchString(age):
		return time.Time{}, fmt.Errorf("%q is not a time; write %s", text, Forms)
	}
	d, err := ParseDuration(age)
	switch {
	case err != nil:
		return time.Time{}, err
	case d < 0:
		return time.Time{}, fmt.Errorf("%q is a negative age; for a time that long ago, write %s", text, age[1:])
	case now.Add(-d).UnixMilli() < 0: // Kafka gives negative times other meanings
		return time.UnixMilli(0), nil
	}
	return now.Add(-d), nil
}

// sinceEpoch reads seconds or milliseconds since 1970. A number that would lie in that year
// is most likely an offset or lacks a unit. It counts if it is 0, which is how people ask
// for everything, or if it is marked with @ and too short for anything but milliseconds.
func sinceEpoch(s string, marked bool) (time.Time, error) {
	if date, ok := compactDate(s); ok {
		return time.Time{}, fmt.Errorf("%s looks like a date, but a number counts from 1970; write %s", s, date)
	}
	n, err := strconv.ParseInt(s, 10, 64)
	switch {
	case err != nil || n >= tooLarge:
		return time.Time{}, fmt.Errorf("%s is too large for a time; write seconds (10 digits) or milliseconds (13 digits) since 1970", s)
	case n >= leastMillis || n == 0 || marked && n < leastSeconds/10:
		return time.UnixMilli(n), nil
	case n >= leastSeconds:
		return time.Unix(n, 0), nil
	}
	return time.Time{}, fmt.Errorf("%s as milliseconds is %s, which is hardly meant; write %s", s, time.UnixMilli(n).UTC().Format(Layout), Forms)
}

// compactDate recognizes a date that was written without dashes, and returns the right spelling.
func compactDate(s string) (string, bool) {
	for compact, layout := range map[string]string{"20060102": time.DateOnly, "200601021504": time.RFC3339, "20060102150405": time.RFC3339} {
		if t, err := time.Parse(compact, s); err == nil && t.Year() >= 2000 && t.Year() < 2100 {
			return t.Format(layout), true
		}
	}
	return "", false
}

// Describe writes a time as it was understood: in UTC, in the zone of now if that is
// another, and with its distance from now.
//
//	2026-12-25T21:51:48.000Z (2026-12-26 06:51:48 +09:00, 5 min ago)
func Describe(t, now time.Time) string {
	distance := words.Time(now.Sub(t)) + " ago"
	if t.After(now) {
		distance = "in " + words.Time(t.Sub(now))
	}
	local := t.In(now.Location())
	if _, offset := local.Zone(); offset != 0 {
		distance = local.Format("2006-01-02 15:04:05 -07:00") + ", " + distance
	}
	return t.UTC().Format(Layout) + " (" + distance + ")"
}
