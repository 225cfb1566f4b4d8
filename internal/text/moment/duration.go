package moment

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

const day = 24 * time.Hour

// units has the names of the units of durations. Months and years have no fixed length.
var units = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond,
	"ms": time.Millisecond, "millisecond": time.Millisecond, "milliseconds": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": day, "day": day, "days": day,
	"w": 7 * day, "week": 7 * day, "weeks": 7 * day,
}

const (
	number   = `(\d+\.?\d*|\.\d+)`
	withUnit = number + ` *(\pL+) *`
)

var (
	onlyNumber = pattern.Lazy(`^` + number + `$`)
	amount     = pattern.Lazy(withUnit)
	amounts    = pattern.Lazy(`^(` + withUnit + `)+$`)
	// isoDuration is ISO 8601's form, which kafka-consumer-groups takes: P1DT2H.
	isoDuration = pattern.Lazy(`^P(\d+W)?(\d+D)?(?:T(\d+H)?(\d+M)?([\d.]+S)?)?$`)
)

// ParseDuration parses a duration such as 500ms, 1h30m, 7d, "2 days" or PT5M. A day has 24 hours.
func ParseDuration(text string) (time.Duration, error) {
	s, negative := strings.CutPrefix(strings.TrimSpace(text), "-")
	if !negative {
		s = strings.TrimPrefix(s, "+")
	}
	if iso := isoDuration().FindStringSubmatch(s); iso != nil {
		s = strings.ToLower(strings.Join(iso[1:], ""))
	}
	switch {
	case s == "0":
		return 0, nil
	case onlyNumber().MatchString(s):
		return 0, fmt.Errorf("%q has no unit; write %[2]sms, %[2]ss, %[2]sm, %[2]sh or %[2]sd", text, s)
	case !amounts().MatchString(s):
		return 0, fmt.Errorf("%q is not a duration; write one such as 30s, 90m, 1h30m or 7d", text)
	}
	var sum time.Duration
	for _, m := range amount().FindAllStringSubmatch(s, -1) {
		unit, ok := units[strings.ToLower(m[2])]
		switch {
		case m[2] == "M":
			return 0, fmt.Errorf("%q may mean minutes or months; write m for minutes, or count the days as in 30d", text)
		case !ok:
			return 0, fmt.Errorf("%q has the unit %s; the units are ms, s, m, h, d and w", text, m[2])
		}
		d, ok := times(m[1], unit)
		if !ok || d > math.MaxInt64-sum {
			return 0, fmt.Errorf("%q is too long; the limit is 292 years", text)
		}
		sum += d
	}
	if negative {
		return -sum, nil
	}
	return sum, nil
}

// times multiplies a unit by a decimal number. It reports false if that overflows.
func times(decimal string, unit time.Duration) (time.Duration, bool) {
	base := min(unit, time.Hour) // the largest unit that package time reads
	d, err := time.ParseDuration(decimal + strings.TrimLeft(FormatDuration(base), "1"))
	factor := unit / base
	return d * factor, err == nil && d <= math.MaxInt64/factor
}

// FormatDuration writes a duration exactly, in a form that ParseDuration reads: 7d, 1h30m, 1.5s.
func FormatDuration(d time.Duration) string {
	days := ""
	if d >= day {
		days = fmt.Sprintf("%dd", d/day)
		if d %= day; d == 0 {
			return days
		}
	}
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return days + s
}
