package moment

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

var (
	// calendar has the groups date, separator, hours and minutes, seconds, fraction and zone.
	calendar = pattern.Lazy(`^(\d{4}-\d\d-\d\d)(?:([Tt ]) *(\d\d?:\d\d)(?:(:\d\d)([.,]\d+)?)?)? *([A-Za-z+-].*)?$`)
	// zoneOffset has the groups sign, hours and minutes. date(1) and Go add the zone's short name.
	zoneOffset = pattern.Lazy(`^(?:UTC|GMT)?([+-])(\d\d?)(?::?([0-5]\d))?(?: [A-Z]{3,5}| [+-]\d+)?$`)
	zoneName   = pattern.Lazy(`^[A-Z]\w*(/[\w+-]+){1,2}$`)
)

// parseCalendar parses text that matches calendar.
func parseCalendar(text string, now time.Time) (time.Time, error) {
	m := calendar().FindStringSubmatch(text)
	date, separator, clock, seconds, fraction, zone := m[1], m[2], m[3], m[4], m[5], m[6]
	wall, err := time.Parse(time.DateTime, date+" "+cmp.Or(clock, "00:00")+cmp.Or(seconds, ":00")+fraction)
	if err != nil {
		return time.Time{}, fmt.Errorf("%q is not in the calendar; the order is year, month, day, and hours go from 0 to 23", text)
	}
	// Web pages show this spelling in the zone of the browser, and logs in that of the machine.
	if local := wall.In(now.Location()); zone == "" && separator == " " && fraction != "" && offsetOf(local) != 0 {
		return time.Time{}, fmt.Errorf("%q names no zone, and may be in UTC or in yours; add Z or %s", text, local.Format("-07:00"))
	}
	t, err := inZone(wall, zone, now.Location())
	switch {
	case err != nil:
		return time.Time{}, fmt.Errorf("%q %w", text, err)
	case t.Unix() < 0:
		return time.Time{}, fmt.Errorf("%q lies before 1970, where Kafka's times begin", text)
	case t.UTC().Year() > 9999:
		return time.Time{}, fmt.Errorf("%q lies after the year 9999", text)
	}
	return t, nil
}

func offsetOf(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}

// inZone returns the time at which the clocks of a zone show what those of UTC show at wall.
func inZone(wall time.Time, zone string, local *time.Location) (time.Time, error) {
	if m := zoneOffset().FindStringSubmatch(zone); m != nil {
		hours, _ := strconv.Atoi(m[2])
		minutes, _ := strconv.Atoi(cmp.Or(m[3], "0"))
		offset := time.Duration(hours)*time.Hour + time.Duration(minutes)*time.Minute
		if m[1] == "-" {
			offset = -offset
		}
		if hours < 24 {
			return wall.Add(-offset), nil
		}
	}
	switch strings.ToUpper(zone) {
	case "", "Z", "UTC", "GMT":
		return wall, nil
	case "LOCAL":
		return inLocation(wall, local)
	}
	if zoneName().MatchString(zone) {
		if loc, err := time.LoadLocation(zone); err == nil {
			return inLocation(wall, loc)
		}
	}
	// A short name such as CST or IST stands for several zones, so only the user's own counts.
	for _, t := range readings(wall, local) {
		if name, _ := t.Zone(); name == zone {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("has the zone %q, which is unknown or stands for several; write Z, +01:00 or Europe/Berlin", zone)
}

func inLocation(wall time.Time, loc *time.Location) (time.Time, error) {
	switch found := readings(wall, loc); len(found) {
	case 0:
		return time.Time{}, fmt.Errorf("did not happen in %s, because the clocks were put forward", loc)
	case 1:
		return found[0], nil
	default:
		return time.Time{}, fmt.Errorf("happened twice, because the clocks were put back; write %s or %s as the zone",
			found[0].Format("-07:00"), found[1].Format("-07:00"))
	}
}

// readings returns the times at which the clocks of loc show wall. Around a change of the
// clocks there are none or two.
func readings(wall time.Time, loc *time.Location) []time.Time {
	var found []time.Time
	for _, near := range []time.Duration{-day, day} {
		offset := offsetOf(wall.Add(near).In(loc))
		t := wall.Add(-offset).In(loc)
		if offsetOf(t) == offset && (len(found) == 0 || !found[0].Equal(t)) {
			found = append(found, t)
		}
	}
	return found
}
